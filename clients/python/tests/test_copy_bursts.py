"""The work of a copy grows with its edits, and not with their square. The tests count lines instead of seconds."""

import heapq
import json
import operator
import random
import sys
from collections.abc import Callable

import pytest
from moaiflow._copies.drafts import Draft, _Sealer
from moaiflow._core.frozen import _freeze
from moaiflow._diffs.moves import _move_past
from moaiflow._diffs.patches import _diff, _patched
from test_copy_previews import Session


def lines_run(work: Callable[[], None]) -> int:
    count = 0

    def trace(*_: object) -> object:
        nonlocal count
        count += 1
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        work()
    finally:
        sys.settrace(previous)
    return count


def drafted(value, change):
    draft = Draft(value)
    change(draft.value)
    return _Sealer().seal(draft.value)


def increment(name: str):
    return lambda value: operator.setitem(value, name, value[name] + 1)


def append(value) -> None:
    value["items"].append({"id": len(value["items"])})


def burst(count: int, own, foreign) -> None:
    """Each edit is followed by a foreign one. Then the hub confirms the edits one by one, between further ones."""
    session = Session({"items": [], "other": 0, "tokens": 0})

    def receive(change, **fields) -> None:
        session.write(_diff(session.values[-1], drafted(session.values[-1], change)), **fields)
        session.deliver()

    items = []
    for _ in range(count):
        items.append(session.edit(drafted(session.log.value, own)).patch[0]["new"])
        receive(foreign)
    for number, added in enumerate(items, 1):
        receive((lambda value, added=added: value["items"].extend(added)) if own is append else own, decided=number)
        receive(foreign)
        if session.log.pending:
            session.log.first_lead(has_base=True)
    assert session.log.value == session.values[-1]


@pytest.mark.parametrize(
    ("own", "foreign"),
    [(increment("tokens"), increment("tokens")), (increment("tokens"), increment("other")), (append, append)],
    ids=["one sum", "two fields", "one list"])
def test_four_times_the_edits_of_two_writers_take_four_times_the_work(own, foreign, monkeypatch) -> None:
    # A comparison of identities then counts too.
    monkeypatch.setattr(operator, "is_not", lambda first, second: first is not second)
    few, many = (lines_run(lambda count=count: burst(count, own, foreign)) for count in (150, 600))
    assert many < 4.4 * few


@pytest.mark.parametrize("seed", range(30))
def test_appended_items_move_together_as_each_would_alone(seed) -> None:
    rng = random.Random(seed)
    session = Session({"rows": [[0, 1], [2, 3]]})
    for number in range(5):
        session.edit(drafted(session.log.value, lambda value, item=number: value["rows"][1].insert(1 + item, "own")))
    expected = [edit.preview for edit in session.log.pending]
    for _ in range(6):
        row = len(session.values[-1]["rows"]) - 1
        index = rng.randint(0, len(session.values[-1]["rows"][row]))
        step = rng.choice([
            {"path": "/rows", "index": 0, "old": [], "new": [[]]},
            {"path": f"/rows/{row}", "index": index, "old": [], "new": [7, 8]}])
        session.write([step])
        session.deliver()
        for position, preview in enumerate(expected):
            expected[position], step = _move_past(preview, step)
        assert [edit.preview for edit in session.log.pending] == expected


@pytest.mark.parametrize("seed", range(10))
def test_a_long_list_has_the_same_patch_as_one_that_shares_nothing(seed) -> None:
    rng = random.Random(seed)
    changes = [
        lambda items, at: items.append(1), lambda items, at: items.insert(at, 1.0), lambda items, at: items.pop(at),
        lambda items, at: operator.setitem(items, at, rng.choice([1, True, 1.0])), lambda items, at: items.reverse(),
        lambda items, at: items.extend([0, 1]), lambda items, at: heapq.heappush(items, 0)]
    values = [_freeze([rng.choice([1, 1, 1, 2]) for _ in range(140)])]
    for _ in range(60):
        draft = Draft(values[-1])
        for change in rng.choices(changes, k=rng.choice([1, 2])):
            change(draft.value, rng.choice([0, -1, rng.randrange(len(draft.value))]))
        sealed = _Sealer().seal(draft.value)
        assert json.dumps(sealed) == json.dumps(draft.value)
        values.append(rng.choice([sealed, _patched(values[-1], _diff(values[-1], sealed))]))
        old = rng.choice(values[-4:])
        assert json.dumps(_diff(old, values[-1])) == json.dumps(_diff(list(old), list(values[-1])))
