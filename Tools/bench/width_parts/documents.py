"""Documents and Markdown texts, by their size in bytes."""

import contextlib
import json

from moaiflow import Edit, Reading

from .bench import Bench, RunningHub
from .costs import prepared
from .programs import has_typescript
from .report import Job
from .samples import change_first_item, document, prose, unique
from .yardsticks import json_both_ways

ITEM_SCHEMA = {
    "type": "object",
    "required": ["id"],
    "properties": {
        "id": {"type": "string", "pattern": "^[a-z][0-9]+$"},
        "title": {"type": "string", "maxLength": 200},
        "score": {"type": "integer"},
    },
}


def measure(bench: Bench, size: int) -> None:
    with bench.hub() as hub:
        rows = DocumentRows(bench, hub, size)
        rows.reads_and_edits()
        rows.merges()
        rows.history()
        rows.copies()
        rows.other_clients()
        rows.schema()
        markdown(bench, hub, size)


class DocumentRows:
    """The rows for the document in the key `doc`."""

    def __init__(self, bench: Bench, hub: RunningHub, size: int) -> None:
        self.bench, self.hub, self.state, self.add = bench, hub, hub.ann.state, hub.rows.add
        self.value = document(size)
        self.path = f"/items/id=r{len(self.value['items']) // 2}/score"
        self.increment = Edit.increment(self.path, 1)
        self.whole = json_both_ways(self.value)
        self.whole_read, self.whole_write = self.whole + bench.read, self.whole + bench.write
        self.state.merge("doc", self.value)

    def read(self) -> Reading:
        reading = self.state.read("doc")
        assert reading, "the document is missing"
        return reading

    def edit_as_bob(self) -> None:
        self.hub.bob.state.edit("doc", self.increment)

    def overtaken_read(self) -> Reading:
        reading = self.read()
        self.edit_as_bob()
        return reading

    def reads_and_edits(self) -> None:
        add, state, value, write = self.add, self.state, self.value, self.bench.write
        add("document: create by merge", lambda: state.merge(f"new{unique()}", value), self.whole_write, Job.LINEAR,
            most=9)
        add("document: set", lambda: state.set("plain", change_first_item(value)), self.whole_write, Job.LINEAR)
        add("document: read", self.read, self.whole_read, Job.LINEAR)
        add("document: read a path", lambda: state.read("doc", path=self.path), self.bench.read)
        add("document: edit a top field", lambda: state.edit("doc", Edit.increment("/count", 1)), write)
        add("document: edit an item by id", lambda: state.edit("doc", self.increment), write, Job.FLAT_WITH_COPY)
        add("document: append an item",
            lambda: state.edit("doc", Edit.append("/items", {"id": f"n{unique()}", "score": 1})), write,
            Job.FLAT_WITH_COPY, most=3)

    def merges(self) -> None:
        def merge(reading: Reading) -> None:
            self.state.merge("doc", change_first_item(reading.value), base=reading)

        def transact() -> None:
            self.state.transact(lambda tx: change_first_item(tx.edit("doc")))

        add, whole = self.add, self.whole_write
        add("document: merge, alone", prepared(self.read, merge), whole, Job.LINEAR, warm=False)
        add("document: merge, overtaken", prepared(self.overtaken_read, merge), whole, Job.LINEAR, warm=False)
        add("document: transact on the whole", transact, whole, Job.LINEAR)

    def history(self) -> None:
        add, state, read, write = self.add, self.state, self.bench.read, self.bench.write
        for _ in range(5):
            state.edit("doc", self.increment)
        add("document: history, 5 patches", lambda: state.history("doc", 5, as_patch=True), read)
        add("document: history, 5, default", lambda: state.history("doc", 5), read)
        add("document: explain a path", lambda: state.explain("doc", path="/title"), read)
        add("document: read an earlier revision",
            prepared(lambda: self.overtaken_read().revision, lambda revision: state.read("doc", at=revision)),
            self.whole_read, Job.LINEAR, warm=False)
        add("document: changes after one edit",
            prepared(lambda: self.overtaken_read().cursor, lambda cursor: state.changes(cursor, "doc")), read,
            warm=False)
        with contextlib.closing(state.follow(self.hub.swarm.status()["cursor"], "doc")) as changes:
            add("document: an edit and its follower", lambda: (state.edit("doc", self.increment), next(changes)), write,
                Job.FLAT_WITH_COPY)
        add("document: undo one edit", prepared(self.edit_as_bob, lambda _: state.undo("doc", agent="bob")), write,
            Job.FLAT_WITH_COPY, warm=False)

    def copies(self) -> None:
        self.add("copy: open and close", lambda: self.state.copy("doc").close(), self.whole_write, Job.LINEAR, most=9)
        with self.state.copy("doc") as copy:
            def edit() -> None:
                with copy.edit() as draft:
                    change_first_item(draft.value)
                copy.flush()

            self.add("copy: edit an item", edit, self.bench.write, Job.FLAT_WITH_COPY)

    def other_clients(self) -> None:
        hub, command, text = self.hub, self.whole + self.bench.start, json.dumps(self.value).encode()
        self.add("CLI state get", lambda: hub.cli("state", "get", "doc"), command, Job.LINEAR, most=3)
        self.add("CLI state set", lambda: hub.cli("state", "set", f"c{unique()}", "-", stdin=text), command, Job.LINEAR,
                 most=3, warm=False)
        model = hub.mcp()
        add = hub.rows.through(model.pid).add
        add("MCP state_get", lambda: model.tool("state_get", state_key="doc"), self.bench.read, most=30)
        add("MCP state_update", lambda: model.tool("state_update", state_key="doc", ops=[self.increment]),
            self.bench.write, Job.FLAT_WITH_COPY, most=30)
        if has_typescript():
            node = hub.node()
            add = hub.rows.through(node.pid).add
            add("TypeScript get", lambda: node.ask("kept.value = await state.get('doc')"), self.whole_read, Job.LINEAR,
                most=30)
            add("TypeScript set", lambda: node.ask("kept.value.count++; await state.set('plain', kept.value)"),
                self.whole_write, Job.LINEAR, most=30)

    def schema(self) -> None:
        add, state = self.add, self.state
        schema = {"properties": {"items": {"type": "array", "items": ITEM_SCHEMA}}}
        self.hub.swarm.set_policy({"pattern": "typed*", "schema": schema})
        add("schema: create", lambda: state.merge(f"typed{unique()}", self.value), self.whole_write, Job.LINEAR, most=9,
            warm=False)
        state.merge("typed", self.value)
        add("schema: edit an item by id", lambda: state.edit("typed", self.increment), self.bench.write,
            Job.FLAT_WITH_COPY)


def markdown(bench: Bench, hub: RunningHub, size: int) -> None:
    add, state = hub.rows.add, hub.ann.state

    def append(section: str | None) -> None:
        state.edit("notes.md", Edit.append("", f"line {unique()}\n", section=section))

    state.merge("notes.md", prose(size))
    add("Markdown: append a line", lambda: append(None), bench.write, Job.FLAT_WITH_COPY, most=20)
    add("Markdown: append to a section", lambda: append("Part 0"), bench.write, Job.FLAT_WITH_COPY, most=20)
    add("Markdown: read a section", lambda: state.read("notes.md", section="Part 0"), bench.read)
