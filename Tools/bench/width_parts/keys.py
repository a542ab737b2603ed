"""Large sets, maps and counters, and swarms with many keys."""

import time

from moaiflow import Edit
from moaiflow.types import Write

from .bench import Bench, RunningHub
from .costs import prepared
from .report import Job
from .samples import batches, records, unique
from .yardsticks import Table, json_both_ways, sqlite_table

PREFIX_OF_TEN = "t/00001"
CHANGED_KEYS = 100
DELIVERY_TIMEOUT_SECONDS = 30


def plain_keys(bench: Bench, count: int) -> None:
    with bench.hub() as hub:
        add, state = hub.rows.add, hub.ann.state
        for numbers in batches(range(count)):
            state.perform("set", [{"op": "add", "element": f"element {n}"} for n in numbers])
            state.perform("map", [{"op": "put", "field": f"field {n}", "value": n} for n in numbers])
        add("set: add one element", lambda: state.add("set", unique()), bench.write)
        add("map: put one field", lambda: state.put("map", "field 1", unique()), bench.write)
        add("map: edit one field", lambda: state.edit("map", Edit.increment("/field 2", 1)), bench.write)
        add("map: read one field", lambda: state.read("map", path="/field 2"), bench.read)
        agents, increment = count // 10, [{"op": "increment", "by": 1}]
        hub.flood(("POST", "state/counter/ops", {"agent_id": f"a{n}", "ops": increment}) for n in range(agents))
        hub.rows.sized(agents).add("counter: increment, by agents", lambda: state.increment("counter"), bench.write)


def many_keys(bench: Bench, count: int) -> None:
    values = [(f"t/{n:06}", record) for n, record in enumerate(records(count))]
    writes: list[Write] = [{"state_key": key, "value": value} for key, value in values]
    table = sqlite_table(bench.folder(), values)
    with bench.hub() as hub:
        add, once, state, model = hub.rows.add, hub.rows.once, hub.ann.state, hub.mcp()
        once("keys: load in batches", lambda: [state.batch(batch) for batch in batches(writes)], table.load, Job.LINEAR)
        once("keys: list names", lambda: list(state.keys()), table.keys, Job.LINEAR)
        once("keys: list values", lambda: list(state.items()), table.values, Job.LINEAR)
        add("keys: list a prefix of 10", lambda: list(state.items(PREFIX_OF_TEN)), bench.read)
        add("keys: add one, list a prefix", lambda: (state.set(f"n{unique()}", 1), list(state.keys(PREFIX_OF_TEN))),
            bench.write)
        once("changes: from the beginning", state.changes, table.values, Job.LINEAR)
        add("changes: a prefix of 10, from the beginning", lambda: state.changes(None, PREFIX_OF_TEN), bench.read)
        cursor, changed = hub.swarm.status()["cursor"], values[:CHANGED_KEYS]
        state.batch([{"state_key": key, "value": value | {"done": True}} for key, value in changed])
        add(f"changes: the last {CHANGED_KEYS}", lambda: state.changes(cursor), json_both_ways(changed) + bench.read)
        add("undo a new write, by keys",
            prepared(lambda: hub.bob.state.set("k", unique()), lambda _: state.undo("k", agent="bob")), bench.write,
            warm=False)
        add("search: no match", lambda: hub.swarm.search("zebra"), table.scan, Job.LINEAR)
        collections(bench, hub, table)
        hub.rows.through(model.pid).add("MCP state_list", lambda: model.tool("state_list"), bench.read)
        hub.rows.through(model.pid).add("MCP catch_up, by keys", lambda: model.tool("catch_up"), bench.read)


def collections(bench: Bench, hub: RunningHub, table: Table) -> None:
    rows, state = hub.rows, hub.ann.state
    rows.once("collection: open, one field", lambda: state.collection("t/", fields=["score"]).close(), table.values,
              Job.LINEAR)
    rows.add(f"collection: open, {CHANGED_KEYS} rows match",
             lambda: state.collection("t/", where={"done": [True]}).close(), table.scan, Job.LINEAR, most=5)
    with state.collection("t/", fields=["score"]) as collection:
        def change_row() -> None:
            score, deadline = 1_000 + unique(), time.monotonic() + DELIVERY_TIMEOUT_SECONDS
            state.set("t/000200", {"score": score})
            while collection.rows["t/000200"]["score"] != score:
                assert time.monotonic() < deadline, "the change did not reach the collection"
                time.sleep(0.002)

        rows.add("collection: one row changes", change_row, bench.write, most=30)
