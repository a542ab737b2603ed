"""Generates requests just below, at and just above each limit of the journal's decoders.

A kind of request is a function of a caller and a size. It sends what the request needs first, and then the request.
"""

import contextlib
import dataclasses
import functools
import http.client
import itertools
import json
import random
import time
import uuid
from collections.abc import Callable

DEPTH = 64
DAY_MS = 86_400_000
VALUE_BYTES = 512 * 1024
# The hub's last defence. A request that gets this far lacks a check with a useful message.
LAST_DEFENCE = "exceeds a limit of the journal"


class Refused(Exception):
    def __init__(self, problem):
        super().__init__(json.dumps(problem)[:300])
        self.problem = problem


class Caller:
    """Sends the requests of one case, which has its own key, agent and random numbers."""

    def __init__(self, port, swarm, name, chance):
        self.port = port
        self.swarm = swarm
        self.name = name
        self.chance = chance

    def send(self, method, path, body=None, **headers):
        target = f"/v1/swarms/{self.swarm}/{path}".rstrip("/")
        content = None if body is None else json.dumps(body, ensure_ascii=False).encode()
        headers |= {"Content-Type": "application/json", "Idempotency-Key": uuid.uuid4().hex}
        # On a busy machine, a hub in a cluster may be briefly unable to confirm that it is current.
        for _ in range(60):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=300)) as connection:
                connection.request(method, target, content, headers)
                response = connection.getresponse()
                text = response.read().decode()
            if response.status != 503:
                break
            time.sleep(1)
        assert response.status < 500 and LAST_DEFENCE not in text, f"status {response.status}: {text[:400]}"
        if response.status >= 400:
            raise Refused(json.loads(text))
        return json.loads(text)

    def post(self, path, /, **body):
        return self.send("POST", path, {"agent_id": self.name, **body})

    def put(self, path, /, **body):
        return self.send("PUT", path, {"agent_id": self.name, **body})

    def merge(self, **body):
        return self.post(f"state/{self.name}/merge", **body)

    def read(self):
        return self.send("GET", f"state/{self.name}")

    def register(self, name=None, **profile):
        name = name or self.name
        self.put(f"agents/{name}", **{"agent_id": name, "heartbeat_interval_ms": DAY_MS, **profile})
        return name

    def add_task(self, **fields):
        return self.post("tasks", **{"payload": 1, **fields})["id"]

    def finish_task(self, action, **body):
        self.register()
        task = self.add_task()
        token = self.post(f"tasks/{task}/claim", lease_ms=DAY_MS)["lease"]["token"]
        return self.post(f"tasks/{task}/{action}", token=token, **body)

    def propose(self, **fields):
        fields = {"body": 1, "electorate": [self.register()], "timeout_ms": DAY_MS, **fields}
        return self.post("proposals", **fields)["id"]

    def vote(self, proposal, **fields):
        return self.post(f"proposals/{proposal}/votes", **(fields or {"vote": "for"}))

    def ask(self, **fields):
        return self.post("questions", **{"question": "Which?", **fields})["id"]

    def edit_copy(self, edit, **body):
        """A rejected edit has status 200, so only the key shows its outcome."""
        copy, stream = (f"{self.chance.getrandbits(64):016x}" for _ in range(2))
        before = self.read()["revision"]
        self.post("copies/open", stream=stream, copies=[{"copy_id": copy, "state_key": self.name}])
        self.post(f"copies/{copy}/edits", edits=[{"n": 1, **edit}], **body)
        if self.read()["revision"] == before:
            raise Refused({"code": "rejected edit"})

    def nested(self, depth):
        """A value of `depth` levels of lists and objects. The innermost level may be empty."""
        value = self.chance.choice([1, "text", True])
        for level in range(depth):
            shapes = [[value], {"v": value}]
            value = self.chance.choice(shapes if level else [*shapes, [], {}])
        return value

    def text(self, size):
        """A text of `size` bytes, which has fewer characters than that."""
        wide = self.chance.choice("é€🐝")
        return "x" * (size - len(wide.encode())) + wide

    def word(self, size):
        return self.name.ljust(size, "x")

    def words(self, count):
        return [f"{self.name}-{number}" for number in range(count)]


@dataclasses.dataclass(frozen=True)
class Kind:
    group: str
    name: str
    limit: int
    send: Callable


@dataclasses.dataclass(frozen=True)
class Case:
    kind: Kind
    size: int
    number: int
    seed: int

    def __str__(self):
        return f"{self.kind.name}, size {self.size}, seed {self.seed}"

    def run(self, port, swarm):
        """Returns the refusal, or None if the hub accepted the request."""
        caller = Caller(port, swarm, f"c{self.number:04}", random.Random(f"{self}"))
        if self.kind.limit == VALUE_BYTES:
            # The default of 8 MiB would make these cases slow, and exceed what a cluster can write at once.
            caller.send("PUT", "", {"limits": {"value_bytes": VALUE_BYTES}})
        try:
            self.kind.send(caller, self.size)
        except Refused as refusal:
            return refusal
        return None

    def fault(self, port, swarm):
        """Runs the case. Returns what was wrong with the response, or None."""
        try:
            refusal = self.run(port, swarm)
        except AssertionError as error:
            return f"{self}: {error}"
        return None if (refusal is None) == (self.size <= self.kind.limit) else f"{self}: {refusal or 'accepted'}"


def under(levels, value):
    """The value at the path `"/a" * levels`."""
    return functools.reduce(lambda inner, _: {"a": inner}, range(levels), value)


def edit(op, levels, **fields):
    return {"op": op, "path": "/a" * levels, **fields}


# Each function returns the key's first value, and edits that leave a value of `depth` levels.
EDITS = {
    "set at a new path": lambda c, depth: ({}, [edit("set", depth, value=1)]),
    "set of a deep value": lambda c, depth: ({}, [edit("set", 1, value=c.nested(depth - 1))]),
    "set of a nested value at a long path": lambda c, depth: (
        {}, [edit("set", levels := c.chance.randrange(2, DEPTH - 1), value=c.nested(depth - levels))]),
    "append of a number at a new path": lambda c, depth: ({}, [edit("append", depth - 1, value=1)]),
    "append of a string at a new path": lambda c, depth: ({}, [edit("append", depth - 1, value="line\n")]),
    "append of a number below existing parents": lambda c, depth: (
        under(depth - 2, {}), [edit("append", depth - 1, value=1)]),
    "append of a nested value at a new path": lambda c, depth: (
        {}, [edit("append", levels := c.chance.randrange(1, DEPTH - 2), value=c.nested(depth - levels - 1))]),
    "append to a deep list": lambda c, depth: (under(depth - 2, []), [edit("append", depth - 2, value=[])]),
    "insert into a deep list": lambda c, depth: (
        under(depth - 2, [0]), [{"op": "insert", "path": "/a" * (depth - 2) + "/0", "value": {}}]),
    "increment at a new path": lambda c, depth: ({}, [edit("increment", depth, by=1)]),
    "move to a long path": lambda c, depth: (
        under(31, {}) | {"b": c.nested(depth - 32)}, [edit("move", 32, **{"from": "/b"})]),
    "move of a number to a new path": lambda c, depth: ({"b": 1}, [edit("move", depth, **{"from": "/b"})]),
    "move into a deep list": lambda c, depth: (
        under(31, [0]) | {"b": c.nested(depth - 32)}, [{"op": "move", "from": "/b", "path": "/a" * 31 + "/0"}]),
    "replace_text and remove at a long path": lambda c, depth: (
        under(min(depth, DEPTH), "old"),
        [edit("replace_text", depth, old="old", new="new"), edit("remove", depth, old="new")]),
    "two edits that add up": lambda c, depth: (
        {}, [edit("set", 1, value=under(40, {})), edit("set", 42, value=c.nested(depth - 42))]),
}

# Each function returns a write of `depth` levels to a new key.
WRITES = {
    "a register": lambda c, depth: {"value": [c.nested(depth - 1)]},
    "a map": lambda c, depth: {"value": {"f": c.nested(depth - 1)}, "crdt_type": "map"},
    "assign": lambda c, depth: {"ops": [{"op": "assign", "value": c.nested(depth)}]},
    "put": lambda c, depth: {"ops": [{"op": "put", "field": "f", "value": c.nested(depth - 1)}]},
    "add": lambda c, depth: {"ops": [{"op": "add", "element": c.nested(depth - 1)}]},
    "a merge": lambda c, depth: {"merge": {"f": c.nested(depth - 1)}},
    "an append": lambda c, depth: {"edits": [edit("append", depth - 1, value=1)]},
}


def write_alone(c, writes):
    body = dict(writes[0])
    key = body.pop("state_key")
    if "value" in body:
        return c.put(f"state/{key}", **body)
    return c.post(f"state/{key}/{'ops' if 'ops' in body else 'merge'}", **body)


def complete_several(c, writes):
    c.register()
    token = c.post(f"tasks/{c.add_task()}/claim", lease_ms=DAY_MS)["lease"]["token"]
    [result] = c.post("tasks/complete", completions=[{"token": token, "writes": writes}])["results"]
    if "code" in result or "error" in result:
        raise Refused(result)


# The requests that carry writes.
CARRIERS = {
    "a single write": write_alone,
    "a batch": lambda c, writes: c.post("batch", writes=writes),
    "a completion": lambda c, writes: c.finish_task("complete", writes=writes),
    "a list of completions": complete_several,
    "a proposal": lambda c, writes: c.vote(c.propose(on_approval=writes)),
    "a question": lambda c, writes: c.post(
        f"questions/{c.ask(choices=['yes'], on_answer={'yes': writes})}/answer", agent_id="pat", answer="yes"),
}


def send_edits(make, crdt_type, c, depth):
    first, edits = make(c, depth)
    c.merge(merge=first, crdt_type=crdt_type)
    c.merge(edits=edits)


def send_write(make, carrier, c, depth):
    carrier(c, [{"state_key": c.name, **make(c, depth)}])


def keep_conflict(c, crdt_type, write):
    """Returns the ID of a kept write. `write` must change the title."""
    base = c.merge(merge={"title": "old"}, crdt_type=crdt_type)["base"]
    c.merge(merge={"title": "bob's"}, base=base, agent_id="bob")
    try:
        c.merge(base=base, **write)
    except Refused as refusal:
        if "conflict_id" not in refusal.problem:
            raise
        c.send("GET", f"conflicts/{refusal.problem['conflict_id']}")
        return refusal.problem["conflict_id"]
    raise AssertionError("the write had no conflict")


def deep_title(c, depth):
    return {"merge": {"title": c.nested(depth - 1)}}


def title_and_append(c, depth):
    return {"edits": [{"op": "set", "path": "/title", "value": "ann's"}, edit("append", depth - 1, value=1)]}


def settle(make, crdt_type, prefer, c, depth):
    conflict = keep_conflict(c, crdt_type, make(c, depth))
    c.post(f"conflicts/{conflict}/settle", prefer=prefer)


def rewind(write, crdt_type, c, depth):
    """Undoes the removal of a deep part."""
    base = c.merge(**WRITES[write](c, depth), crdt_type=crdt_type)["revision"]
    removal = c.merge(merge={"g": 1}, base=base, agent_id="bob")
    c.merge(edits=[{"op": "increment", "path": "/g", "by": 1}])
    c.send("POST", "rewind", {"author": c.name, "revision": removal["revision"], "partial": True})


def merge_concurrently(crdt_type, c, depth):
    base = c.merge(merge=under(30, {}), crdt_type=crdt_type)["base"]
    c.merge(merge=under(30, {"b": c.nested(DEPTH - 31)}), base=base, agent_id="bob")
    c.merge(merge=under(30, {"c": c.nested(depth - 31)}), base=base)


def copy_step(make, crdt_type, c, depth):
    first, step = make(c, depth)
    c.edit_copy({"patch": [step]}, base=c.merge(merge=first, crdt_type=crdt_type)["cursor"])


def copy_operation(write, c, depth):
    cursor = c.post(f"state/{c.name}/ops", **WRITES[write](c, 2))["cursor"]
    c.edit_copy({"base": cursor, "age_ms": 0, **WRITES[write](c, depth)})


COPY_STEPS = {
    "a deep value": lambda c, depth: ({}, {"path": "/f", "new": c.nested(depth - 1)}),
    "a long path": lambda c, depth: (under(depth - 2, {}), {"path": "/a" * (depth - 1), "new": []}),
    "a list item": lambda c, depth: (
        under(40, []), {"path": "/a" * 40, "index": 0, "old": [], "new": [c.nested(depth - 41)]}),
    "the whole value": lambda c, depth: ({}, {"path": "", "old": {}, "new": {"f": c.nested(depth - 1)}}),
}


def depth_kinds():
    def kind(group, name, function, *arguments):
        return Kind(group, name, DEPTH, functools.partial(function, *arguments))

    for crdt_type in ("map", "register"):
        for name, make in EDITS.items():
            yield kind("edits", f"{name} in a {crdt_type}", send_edits, make, crdt_type)
        for name, make in COPY_STEPS.items():
            yield kind("documents", f"a copy's step with {name} in a {crdt_type}", copy_step, make, crdt_type)
        for make, prefer in ((deep_title, "written"), (title_and_append, "written"), (title_and_append, "stored")):
            name = f"a conflict of {make.__name__} in a {crdt_type}, settled as {prefer}"
            yield kind("documents", name, settle, make, crdt_type, prefer)
        for write in ("a merge", "an append"):
            yield kind("documents", f"a rewind to {write} in a {crdt_type}", rewind, write, crdt_type)
        yield kind("documents", f"concurrent merges in a {crdt_type}", merge_concurrently, crdt_type)
    for write in ("assign", "put", "add"):
        yield kind("documents", f"a copy's {write}", copy_operation, write)
    for (write, make), (name, carrier) in itertools.product(WRITES.items(), CARRIERS.items()):
        if name not in ("a proposal", "a question") or write not in ("a merge", "an append"):
            yield kind("writes", f"{write} in {name}", send_write, make, carrier)


def send_message(c, **fields):
    c.post("messages", **{"to": c.register(), "body": 1, **fields})
    c.post(f"agents/{c.name}/inbox/receive")


def configure(c, **policy):
    c.send("PUT", "", {"policies": [{"pattern": "configured", **policy}]})


def reserve(c, **fields):
    c.register()
    c.post("reservations", lease_ms=DAY_MS, **({"names": [c.name]} if "files" not in fields else {}) | fields)


def rewind_keys(c, patterns):
    c.merge(merge=1)
    c.post("rewind", author=c.name, since=0, keys=[c.name, *patterns])


def plan_with_needs(c, count):
    needed = [{"name": name, "payload": 1} for name in c.words(count)]
    return c.post("tasks/plan", tasks=[*needed, {"payload": 1, "depends_on": c.words(count)}])


def depend(c, count):
    planned = c.post("tasks/plan", tasks=[{"payload": 1}] * count)["tasks"]
    c.add_task(depends_on=[task["id"] for task in planned])


def increments(count):
    return [{"op": "increment", "by": 1}] * count


def schema_of(depth):
    return {"const": functools.reduce(lambda inner, _: [inner], range(depth - 1), 1)}


# The name, limit and sender of each other kind, by group.
OTHERS = {
    "values": [
        ("depth of a payload", DEPTH, lambda c, n: c.add_task(payload=c.nested(n))),
        ("depth of a planned payload", DEPTH, lambda c, n: c.post("tasks/plan", tasks=[{"payload": c.nested(n)}])),
        ("depth of a changed payload", DEPTH, lambda c, n: c.send(
            "PATCH", f"tasks/{c.add_task()}", {"agent_id": c.name, "payload": c.nested(n)})),
        ("depth of a result", DEPTH, lambda c, n: c.finish_task("complete", result=c.nested(n))),
        ("depth of a message", DEPTH, lambda c, n: send_message(c, body=c.nested(n))),
        ("depth of a completion's message", DEPTH, lambda c, n: c.finish_task(
            "complete", messages=[{"to": c.name, "body": c.nested(n)}])),
        ("depth of a proposal", DEPTH, lambda c, n: c.propose(body=c.nested(n))),
        ("depth of metadata", DEPTH, lambda c, n: c.register(metadata={"m": c.nested(n - 1)})),
        ("depth of a memory", DEPTH, lambda c, n: c.put(f"memory/notes/{c.name}", value=c.nested(n))),
        ("depth of a base value", DEPTH, lambda c, n: (
            c.merge(merge=(first := {"f": c.nested(min(n, DEPTH) - 1)})),
            c.merge(merge=first | {"g": 1}, base_value=first | {"h": c.nested(n - 1)}))),
        ("depth of a schema", DEPTH, lambda c, n: configure(c, schema=schema_of(n))),
    ],
    "lengths": [
        ("key", 512, lambda c, n: c.put(f"state/{c.word(n)}", value=1)),
        ("key of a document", 512, lambda c, n: c.post(f"state/{c.word(n)}/merge", merge={})),
        ("author", 128, lambda c, n: c.merge(merge=1, agent_id=c.word(n))),
        ("agent", 128, lambda c, n: c.register(c.word(n))),
        ("capability", 128, lambda c, n: c.register(capabilities=[c.word(n)])),
        ("metadata", 16_384, lambda c, n: c.register(metadata={"m": c.text(n - 8)})),
        ("task title", 200, lambda c, n: c.add_task(title=c.text(n))),
        ("changed title", 200, lambda c, n: c.send(
            "PATCH", f"tasks/{c.add_task()}", {"agent_id": c.name, "title": c.text(n)})),
        ("task name", 100, lambda c, n: c.add_task(name=c.word(n))),
        ("plan name", 100, lambda c, n: c.post("tasks/plan", plan=c.word(n), tasks=[{"payload": 1}])),
        ("assignee", 128, lambda c, n: c.add_task(assigned_to=c.register(c.word(n)))),
        ("required capability", 128, lambda c, n: c.add_task(required_capabilities=[c.word(n)])),
        ("task file", 512, lambda c, n: c.add_task(files=[c.word(n)])),
        ("trace state", 512, lambda c, n: c.add_task(
            trace_context={"traceparent": f"00-{'1' * 32}-{'2' * 16}-01", "tracestate": "a=".ljust(n, "x")})),
        ("task note", 2_000, lambda c, n: c.post(f"tasks/{c.add_task()}/notes", text=c.text(n))),
        ("failure reason", 1_024, lambda c, n: c.finish_task("fail", reason=c.text(n), retry=False)),
        ("recipient", 128, lambda c, n: c.post("messages", to=c.register(c.word(n)), body=1)),
        ("reserved name", 512, lambda c, n: reserve(c, names=[c.word(n)])),
        ("reserved file", 512, lambda c, n: reserve(c, files=[c.word(n)])),
        ("purpose", 1_024, lambda c, n: reserve(c, purpose=c.text(n))),
        ("scope element", 128, lambda c, n: reserve(c, files=[c.name], scope=[c.word(n)])),
        ("question", 4_096, lambda c, n: c.ask(question=c.text(n))),
        ("choice", 200, lambda c, n: c.ask(choices=[c.text(n), "no"])),
        ("default answer", 4_096, lambda c, n: c.ask(default=c.text(n))),
        ("answer", 4_096, lambda c, n: c.post(f"questions/{c.ask()}/answer", agent_id="pat", answer=c.text(n))),
        ("person", 128, lambda c, n: c.ask(person=c.word(n))),
        ("role", 128, lambda c, n: c.ask(role=c.text(n))),
        ("option", 200, lambda c, n: c.vote(c.propose(options=[c.word(n), "no"]), option=c.word(n))),
        ("vote reason", 1_000, lambda c, n: c.vote(c.propose(), vote="for", reason=c.text(n))),
        ("rewind pattern", 512, lambda c, n: rewind_keys(c, [c.text(n)])),
        ("policy pattern", 512, lambda c, n: configure(c, pattern=c.word(n))),
        ("writer pattern", 512, lambda c, n: configure(c, writers=[c.word(n)])),
        ("topology center", 128, lambda c, n: c.send("PUT", "", {"topology": {"kind": "star", "center": c.word(n)}})),
    ],
    "counts": [
        ("capabilities", 64, lambda c, n: c.register(capabilities=c.words(n))),
        ("required capabilities", 64, lambda c, n: c.add_task(required_capabilities=c.words(n))),
        ("task files", 64, lambda c, n: c.add_task(files=c.words(n))),
        ("attempts", 1_000, lambda c, n: c.add_task(max_attempts=n)),
        ("dependencies", 64, depend),
        ("dependencies in a plan", 64, plan_with_needs),
        ("reserved names", 64, lambda c, n: reserve(c, names=c.words(n))),
        ("reserved files", 64, lambda c, n: reserve(c, files=c.words(n))),
        ("wildcards", 16, lambda c, n: reserve(c, files=[c.name + "/" + "x*" * n])),
        ("scope elements", 32, lambda c, n: reserve(c, files=[c.name], scope=c.words(n))),
        ("choices", 16, lambda c, n: c.ask(choices=c.words(n))),
        ("options", 16, lambda c, n: c.propose(options=c.words(n))),
        ("received messages", 100, lambda c, n: c.post(f"agents/{c.register()}/inbox/receive", max=n)),
        ("rewind patterns", 1_000, lambda c, n: rewind_keys(c, c.words(n - 1))),
        ("merge rules", 256, lambda c, n: configure(c, merge={f"/{word}": "sum" for word in c.words(n)})),
        ("writers", 1_000, lambda c, n: configure(c, writers=c.words(n))),
    ],
    "large": [
        ("operations", 10_000, lambda c, n: c.post(f"state/{c.name}/ops", ops=increments(n))),
        ("operations of a batch", 10_000, lambda c, n: c.post("batch", writes=[
            {"state_key": key, "ops": increments(count)} for key, count in zip(c.words(2), (n - 9, 9), strict=True)])),
        ("operations of a proposal", 10_000, lambda c, n: CARRIERS["a proposal"](
            c, [{"state_key": c.name, "ops": increments(n)}])),
        # The key counts as an operation.
        ("operations of a copy", 9_999, lambda c, n: c.edit_copy(
            {"base": c.post(f"state/{c.name}/ops", ops=increments(1))["cursor"], "age_ms": 0, "ops": increments(n)})),
        ("fields of a map", 10_000, lambda c, n: c.put(
            f"state/{c.name}", value=dict.fromkeys(c.words(n), 1), crdt_type="map")),
        ("fields of a merged map", 10_000, lambda c, n: c.merge(merge=dict.fromkeys(c.words(n), 1))),
        ("edits", 1_000, lambda c, n: c.merge(edits=[edit("append", 1, value=1)] * n)),
        *((f"keys of {name}", 1_000, lambda c, n, carrier=carrier: carrier(
            c, [{"state_key": key, "value": 1} for key in c.words(n)]))
          for name, carrier in CARRIERS.items() if carrier is not write_alone),
        ("documents of a batch", 1_000, lambda c, n: c.post(
            "batch", writes=[{"state_key": key, "merge": [1]} for key in c.words(n)])),
        ("tasks of a plan", 1_000, lambda c, n: c.post("tasks/plan", tasks=[{"payload": 1}] * n)),
        ("claimed tasks", 1_000, lambda c, n: (c.register(capacity=10_000), c.post("tasks/claim", count=n))),
        ("messages of a completion", 100, lambda c, n: c.finish_task(
            "complete", messages=[{"to": c.name, "body": 1}] * n)),
        ("acknowledgements", 1_000, lambda c, n: c.post(f"agents/{c.name}/inbox/ack", ids=[
            c.post("messages", to=c.register(), body=1)["id"]] * n)),
        ("policies", 1_000, lambda c, n: c.send("PUT", "", {"policies": [{"pattern": f"p{w}"} for w in c.words(n)]})),
        ("size of a value", VALUE_BYTES, lambda c, n: c.put(f"state/{c.name}", value=c.text(n - 2))),
        ("size of a document", VALUE_BYTES, lambda c, n: c.merge(merge=c.text(n - 2))),
        ("size after an append", VALUE_BYTES, lambda c, n: (
            c.merge(merge="x" * 1_000), c.merge(edits=[edit("append", 0, value=c.text(n - 1_002))]))),
        ("size of a field's name", VALUE_BYTES, lambda c, n: c.merge(merge={c.text(n - 6): 1})),
        ("size of a put field's name", VALUE_BYTES, lambda c, n: c.post(
            f"state/{c.name}/ops", ops=[{"op": "put", "field": c.text(n - 6), "value": 1}])),
        ("size of a payload", VALUE_BYTES, lambda c, n: c.add_task(payload=c.text(n - 2))),
        ("size of a result", VALUE_BYTES, lambda c, n: c.finish_task("complete", result=c.text(n - 2))),
        ("size of a message", VALUE_BYTES, lambda c, n: send_message(c, body=c.text(n - 2))),
        ("size of a proposal", VALUE_BYTES, lambda c, n: c.propose(body=c.text(n - 2))),
        ("size of a schema", 256 * 1024, lambda c, n: configure(c, schema={"const": c.text(n - 12)})),
    ],
}

KINDS = [*depth_kinds(), *(Kind(group, *row) for group, rows in OTHERS.items() for row in rows)]
GROUPS = list(dict.fromkeys(kind.group for kind in KINDS))


def cases(groups, seed, offsets=(-1, 0, 1)):
    """The cases of these groups, in a random order. An offset is a size's distance from its limit."""
    sizes = [(kind, kind.limit + offset) for kind in KINDS if kind.group in groups for offset in offsets]
    random.Random(seed).shuffle(sizes)
    return [Case(kind, size, number, seed) for number, (kind, size) in enumerate(sizes)]
