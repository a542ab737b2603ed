"""The kinds of request that can nest a value up to the depth limit."""

import functools
import itertools

from limit_caller import DAY_MS, DEPTH, Kind, Refused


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
