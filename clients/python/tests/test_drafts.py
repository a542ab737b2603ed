"""A draft copies only what it touches, and otherwise behaves like plain dicts and lists."""

import copy
import dataclasses
import datetime
import heapq
import json
import pickle
import random
import tracemalloc

import pytest
from moaiflow import Draft
from moaiflow._copies.drafts import _Sealer
from moaiflow._copies.edits import _EditLog
from moaiflow._core.frozen import _freeze
from moaiflow._diffs.patches import _diff, _patched

VALUE = {"d": {"x": {"n": 1}, "y": {"n": 2}}, "l": [{"n": 3}, {"n": 1}, {"n": 2}], "s": [[1], [2]]}


@dataclasses.dataclass
class Holder:
    item: object


# Each changes `v`, or something that it got from `v`.
EDITS = [
    "v['d']['x']['n'] = 9", "v.get('d').get('x').clear()", "v.setdefault('d').setdefault('x', 0)['m'] = 1",
    "v.setdefault('new', []).append(1)", "for x in v['d'].values(): x['n'] += 1",
    "for k, x in v['d'].items(): x[k] = 1", "for x in reversed(v['d'].values()): x['n'] = 0",
    "dict(v)['d']['z'] = 1", "{**v}['l'].pop()", "v.copy()['l'].pop()", "copy.copy(v)['l'].pop()",
    "(v | {})['l'].pop()", "({} | v)['l'].pop()", "o = {}; o.update(v); o['l'].pop()", "(lambda l, **_: l.pop())(**v)",
    "v['e'] = v.pop('d'); v['e']['x']['n'] = 0", "v['p'] = v['d'].popitem()[1]; v['p']['n'] = 0", "v |= {'d': 1}",
    "v['alias'] = v['d']; v['alias']['x']['n'] = 0", "del v['d']['x']", "for x in v['l']: x['n'] = 0",
    "for x in reversed(v['l']): x['n'] = 0", "v['l'][-1]['n'] = 0", "v['l'][::2][1]['n'] = 0",
    "list(v['l'])[0].clear()",
    "tuple(v['l'])[0].clear()", "[*v['l']][0].clear()", "a, b = v['s']; a.append(b)", "v['l'].copy()[0].clear()",
    "copy.copy(v['l'])[0].clear()", "(v['l'] + v['s'])[4].clear()", "([0] + v['l'])[1].clear()",
    "(v['s'] * 2)[3].append(1)", "(2 * v['s'])[3].append(1)", "v['s'] *= 2; v['s'][0].append(1)",
    "a = v['l']; a += v['s']; a[4].clear()", "v['o'] = a = []; a += v['s']; a[0].clear()",
    "v['l'].extend(v['s']); v['l'][3].clear()", "v['l'][:1] = v['s']; v['l'][0].clear()",
    "v['l'].sort(key=lambda x: x['n']); v['l'][0]['n'] = 0", "sorted(v['l'], key=lambda x: x['n'])[0].clear()",
    "min(v['s']).append(1)", "v['l'].reverse(); v['l'][0].clear()", "v['l'].remove({'n': 1})",
    "x = v['l'].pop(0); x['n'] = 0; v['l'].insert(1, x)", "v['l'] = [x for x in v['l'] if x['n'] > 1]",
    "heapq.heappush(v['s'], [0])", "random.Random(1).shuffle(v['l'])", "copy.deepcopy(v)['d']['x'].clear()",
    "pickle.loads(pickle.dumps(v))['l'][0].clear()", "v['c'] = dataclasses.asdict(Holder(v['d']))",
    "v['j'] = [json.dumps(v), json.dumps(v, indent=1), repr(v), v == VALUE, isinstance(v['l'], list)]",
    "match v:\n case {'l': [first, *rest]}: first.clear(); rest[0].clear()",
    "v['d'][1] = (1, 2)", "v['l'][1]['n'] = True",
]


@pytest.mark.parametrize("code", EDITS)
def test_a_draft_behaves_like_a_plain_value(code) -> None:
    modules = {"copy": copy, "heapq": heapq, "pickle": pickle, "random": random}
    before = _freeze(VALUE)
    plain = copy.deepcopy(VALUE)
    draft = Draft(before)
    for value in (plain, draft.value):
        exec(code, globals() | modules | {"v": value})  # noqa: S102, because the code is in this file
    after = _Sealer().seal(draft.value)
    expected = json.dumps(json.loads(json.dumps(plain)), sort_keys=True)
    assert json.dumps(after) == json.dumps(_patched(before, _diff(before, after))) == expected
    assert before == VALUE


def test_a_change_that_bypasses_the_draft_raises() -> None:
    with pytest.raises(TypeError, match="read-only"):
        heapq.heappop(Draft(_freeze(VALUE)).value["s"]).append(1)


def test_parts_that_were_only_read_or_moved_are_shared() -> None:
    before = _freeze(VALUE)
    draft = Draft(before)
    json.dumps(draft.value, indent=1)
    assert _Sealer().seal(draft.value) is before
    draft.value = {**draft.value, "l": [0, *draft.value["l"]]}
    draft.value["d"]["x"]["n"] = 5
    after = _Sealer().seal(draft.value)
    for value in (after, _patched(before, _diff(before, after))):
        assert value["s"] is before["s"]
        assert value["d"]["y"] is before["d"]["y"]
        assert value["l"][1] is before["l"][0]


def test_python_values_are_converted_and_cycles_are_rejected() -> None:
    draft = Draft(_freeze(VALUE))
    draft.value["l"][0] = Holder({datetime.date(2026, 1, 2): -0.0})
    assert repr(_Sealer().seal(draft.value)["l"][0]) == "{'item': {'2026-01-02': 0.0}}"
    draft.value["l"].append(draft.value)
    with pytest.raises(ValueError, match="circular"):
        _Sealer().seal(draft.value)


def edit(log: _EditLog, change) -> None:
    opened = log.begin_draft()
    draft = Draft(log.value)
    change(draft.value)
    after = _Sealer().seal(draft.value)
    log.add(log.make_edit(opened, after, 0.0), opened, after)
    log.end_draft(opened)


def peak_bytes(value, change, count: int) -> int:
    log = _EditLog("key", "document")
    log.advance(_freeze(value), 0, None)
    # The first edit measures the whole value.
    edit(log, lambda value: value.update(is_measured=True))
    tracemalloc.start()
    try:
        for _ in range(count):
            edit(log, change)
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def test_a_small_edit_does_not_copy_a_large_value() -> None:
    value = {"large": [{"text": str(n) * 20} for n in range(5000)], "small": {}}
    assert peak_bytes(value, lambda value: value["small"].update(n=1), 1) < 20_000


def test_pending_appends_need_linear_memory() -> None:
    # A list for each edit would take 16 MB.
    assert peak_bytes({"log": []}, lambda value: value["log"].append("x"), 2000) < 4_000_000
