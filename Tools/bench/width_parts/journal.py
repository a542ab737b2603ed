"""History, undo, backup and restarts, by the number of journal entries."""

from pathlib import Path

from .bench import Bench, RunningHub
from .costs import prepared
from .programs import run
from .report import Job
from .samples import records, unique
from .yardsticks import Table, json_both_ways, sqlite_table

# The entries overwrite this many keys, so that only the journal grows.
KEYS = 500


def measure(bench: Bench, count: int) -> None:
    values, data = records(count), bench.folder()
    table = sqlite_table(bench.folder(), [(value["id"], value) for value in values])
    with bench.hub(data) as hub:
        hub.bob.state.merge("old", {"first": 1})
        hub.flood(("PUT", f"state/k{n % KEYS}", {"agent_id": "ann", "value": value}) for n, value in enumerate(values))
        history(bench, hub, count)
        hub.rows.once(
            "journal: backup over HTTP", lambda: hub.client.backup(bench.folder() / "backup"), table.copy, Job.LINEAR)
    without_hub(bench, data, table)
    with bench.hub(data) as hub:
        hub.rows.once("journal: first read after a start", lambda: hub.ann.state.read("k1"), bench.read)


def history(bench: Bench, hub: RunningHub, count: int) -> None:
    add, state, page = hub.rows.add, hub.ann.state, json_both_ways(records(100)) + bench.read
    hub.rows.once("journal: first history of a key", lambda: state.history("old"), bench.read)
    add("journal: history of a key", lambda: state.history("old"), bench.read)
    add("journal: read at the middle", lambda: state.read("k1", at=count // 2 + unique() % 99), bench.read)
    add("journal: 100 newest entries", lambda: hub.swarm.log(before="head"), page)
    add("journal: 100 entries from the middle", lambda: hub.swarm.log(count // 2), page)
    add("journal: CLI log --key", lambda: hub.cli("log", "--key", "old"), bench.start, most=3, warm=False)
    add("journal: undo an old write", lambda: state.undo("old", agent="bob", dry_run=True), bench.read, warm=False)
    add("journal: undo a new write",
        prepared(lambda: hub.bob.state.set("k1", unique()), lambda _: state.undo("k1", agent="bob")), bench.write,
        warm=False)
    add("journal: rewind an agent's one write", lambda: state.rewind(agent="bob", since=0, keys=["old"], dry_run=True),
        bench.read, warm=False)


def without_hub(bench: Bench, data: Path, table: Table) -> None:
    def cli(*arguments: str | Path, data: Path = data) -> None:
        run(bench.program, *arguments, "--data", data)

    once, backup, export = bench.rows.once, bench.folder() / "backup", bench.folder() / "export"
    once("journal: CLI state get, no hub", lambda: cli("state", "get", "k1"), bench.start)
    once("journal: CLI state set, no hub", lambda: cli("state", "set", "k1", "1"), bench.start)
    once("journal: CLI backup", lambda: cli("backup", backup), table.copy + bench.start, Job.LINEAR)
    once("journal: CLI export", lambda: cli("export", export), table.values, Job.LINEAR)
    once("journal: CLI check", lambda: cli("check"), table.values, Job.LINEAR)
    once("journal: CLI import", lambda: cli("import", export, "--swarm", "copy", data=bench.folder()), table.load,
         Job.LINEAR)
