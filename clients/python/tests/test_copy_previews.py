"""Seeded runs of one copy's state against a small model of the hub, with random edits and foreign steps."""

import collections
import itertools
import json
import pickle
import random

import pytest
from moaiflow._copies.copy_changes import _ChangeQueue
from moaiflow._copies.copy_roster import _CopyRoster
from moaiflow._copies.live_copy import _LiveCopy
from moaiflow._copies.value_sizes import _SizeMeter
from moaiflow._core.frozen import _freeze
from moaiflow._diffs.moves import _Collision, _move_past, _moved_patch
from moaiflow._diffs.patches import _diff, _line_patch, _patched

PIECES = ["a", "a", "b", " ", "\n", "\r\n", '"', "é", "\u0301", "😀", "😁"]
POLICY = {"value_bytes": 1 << 20, "texts": [{"path": "/typed", "typed": True}, {"path": "/list/*", "typed": True}]}
START = {"list": ["a", "b"], "object": {"n": 0}, "plain": "a\n", "typed": ""}


def random_text(rng: random.Random) -> str:
    return "".join(rng.choices(PIECES, k=rng.randrange(4)))


def changed(rng: random.Random, value):
    """A value with a small random change somewhere."""
    if isinstance(value, str):
        start = rng.choice([len(value), rng.randint(0, len(value))])
        return value[:start] + random_text(rng) + value[start + rng.choice([0, 0, 1, 3]):]
    if rng.random() < 0.02 or not isinstance(value, (dict, list)):
        return rng.choice([rng.randrange(100), [], {}, "\n", None])
    if isinstance(value, dict):
        if not value or rng.random() < 0.1:
            name = rng.choice([*START, "a/b", "0"])
            others = {key: item for key, item in value.items() if key != name}
            return others if name in value else value | {name: START.get(name)}
        name = rng.choice(sorted(value))
        return value | {name: changed(rng, value[name])}
    index = rng.randint(0, len(value))
    if index < len(value) and rng.random() < 0.5:
        return [*value[:index], changed(rng, value[index]), *value[index + 1:]]
    return [*value[:index], *[random_text(rng)] * rng.randrange(3), *value[index + rng.randrange(2):]]


def edited(rng: random.Random, value):
    """Has one or two changes, and is always an object."""
    for _ in range(rng.choice([1, 1, 1, 2])):
        if isinstance(result := changed(rng, value), dict):
            value = result
    return _freeze(value)


def apply_as_program(value, patch):
    """Applies steps as a program would, without any code of the client."""
    root = {"": json.loads(json.dumps(value))}
    for step in json.loads(json.dumps(patch)):
        assert step.keys() <= {"path", "index", "line", "old", "new"}
        parent, key = root, ""
        for name in step["path"].split("/")[1:]:
            parent = parent[key]
            key = int(name) if isinstance(parent, list) else name.replace("~1", "/")
        if "index" in step:
            parent[key][step["index"]:step["index"] + len(step["old"])] = step["new"]
        elif "line" in step:
            *lines, rest = parent[key].split("\n", step["line"] - 1)
            assert rest.startswith(step["old"])
            assert step["old"].endswith("\n") or step["old"] in ("", rest)
            parent[key] = "\n".join([*lines, step["new"] + rest[len(step["old"]):]])
        elif "new" in step:
            parent[key] = step["new"]
        else:
            del parent[key]
    return root[""]


class Session:
    """A copy and a hub that decides its edits by moving them. The updates reach the copy later."""

    def __init__(self, value=START, policy=POLICY) -> None:
        self.copy = _LiveCopy("ann", "key", "document")
        self.state = self.copy.state
        self.log = self.state.edits
        self.values = [_freeze(value)]
        self.patches = []
        self.updates = collections.deque()
        self.clock = itertools.count()
        # The values before and after each edit's draft, by its number.
        self.drafts = {}
        opening = {"cursor": "a-0", "patch": [{"path": "", "new": value}], "opened": True, "reset": True}
        self.copy.receive_update(opening | {"policy": policy})

    def end(self, draft, after, step=None):
        if edit := self.log.make_edit(draft, _freeze(after), 0.0, step):
            self.log.add(edit, draft, _freeze(after))
            self.drafts[edit.number] = (draft.before, after)
        self.log.end_draft(draft)
        return edit

    def edit(self, after):
        return self.end(self.log.begin_draft(), after)

    def write(self, patch, **fields) -> None:
        self.values.append(_patched(self.values[-1], _freeze(patch)))
        self.patches.append(patch)
        self.updates.append(json.loads(json.dumps({"cursor": f"a-{len(self.patches)}", "patch": patch} | fields)))

    def deliver(self, count: int = 1_000_000) -> None:
        for _ in range(min(count, len(self.updates))):
            self.copy.receive_update(self.updates.popleft())

    def send(self, rejects=lambda: False) -> None:
        if (request := self.state.next_request(next(self.clock))) is None:
            return
        body = _freeze(json.loads(json.dumps(request.body)))
        base = int(body["base"].removeprefix("a-"))
        has_previews = self.log.policy.is_typing(self.log.pending[0].preview)
        value = self.values[base]
        foreign = [step for patch in self.patches[base:] for step in patch]
        for edit in body["edits"]:
            before = _patched(value, edit.get("from", []))
            value = _patched(before, edit["patch"])
            if not has_previews:
                assert (before, value) == self.drafts[edit["n"]]
                foreign = _diff(before, self.values[-1])
            try:
                patch = edit["patch"]
                for index, step in enumerate(foreign):
                    if step is not None:
                        patch, foreign[index] = _move_past(patch, step)
            except _Collision:
                patch = None
            if patch is None or edit.get("follows_rejected") or rejects():
                rejection = {"first": edit["n"], "n": edit["n"], "code": "merge_conflict", "detail": ""}
                self.write([], decided=edit["n"], rejection=rejection)
                break
            self.write(patch, decided=edit["n"])
        self.state.receive_response(request, {"accepted": edit["n"], "cursor": f"a-{len(self.patches)}"})

    def finish(self) -> None:
        self.deliver()
        while self.log.pending:
            self.send()
            self.deliver()


@pytest.mark.parametrize(
    "seed", [*range(15), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(15, 60))]
)
def test_random_edits_and_foreign_steps_keep_the_copy_consistent(seed) -> None:
    rng = random.Random(seed)
    session = Session()
    log = session.log
    reader, read = _ChangeQueue(), START
    session.copy.queues.add(reader)
    drafts, edits = [], []
    for _ in range(300):
        action = rng.choices(["edit", "begin", "end", "foreign", "send", "deliver", "read"], [8, 1, 1, 4, 3, 6, 1])[0]
        if action == "edit":
            after = edited(rng, log.value)
            edits.append(session.edit(after))
            assert log.value == after
        elif action == "begin":
            drafts.append(log.begin_draft())
        elif action == "end" and drafts:
            edits.append(session.end(drafts[0], edited(rng, drafts.pop(0).before)))
        elif action == "foreign":
            session.write(log.diff(session.values[-1], edited(rng, session.values[-1])))
        elif action == "send":
            session.send(rejects=lambda: rng.random() < 0.05)
        elif action == "deliver":
            session.deliver(rng.randint(1, 8))
        while action == "read" and (change := reader.take()):
            read = apply_as_program(read, change.patch)
        previewed = _patched(log.confirmed, [step for edit in log.pending for step in edit.preview or ()])
        assert log._previews.value == previewed
        if all(edit.preview is not None or edit.follows_rejected for edit in log.pending):
            assert log.value == previewed
    session.finish()
    while change := reader.take():
        read = apply_as_program(read, change.patch)
    assert log.value == read == session.values[-1]
    assert not log._previews.held
    for edit in filter(None, edits):
        before, after = session.drafts[edit.number]
        assert edit.is_decided
        assert edit.rejection is None or apply_as_program(before, edit.rejection.patch) == after


@pytest.mark.parametrize("seed", range(20))
def test_typing_beside_foreign_insertions_shows_each_at_once_and_stays_in_one_piece(seed) -> None:
    rng = random.Random(seed)
    session = Session({"typed": "[]"})
    typed = ""
    for _ in range(150):
        shown = session.log.value["typed"]
        if rng.random() < 0.5:
            caret = shown.index(typed) + len(typed) if typed else 1
            typed += rng.choice("aé😀")
            session.edit({"typed": shown[:caret] + typed[-1] + shown[caret:]})
        elif rng.random() < 0.4:
            # The other author types anywhere but inside the part of the run that it can see.
            text = session.values[-1]["typed"]
            places = [index for index in range(1, len(text)) if not {text[index - 1], text[index]} <= set(typed)]
            at = len(text[:rng.choice(places)].encode())
            session.write([{"path": "/typed", "at": at, "old": "", "new": "😁"}])
        else:
            rng.choice([session.send, lambda: session.deliver(3)])()
        assert session.log.value["typed"].count("😁") == session.log.confirmed["typed"].count("😁")
    session.finish()
    assert session.copy.rejections.take_all() is None
    assert session.log.value["typed"].replace("😁", "") == f"[{typed}]"
    assert typed in session.log.value["typed"]


@pytest.mark.parametrize("seed", range(10))
def test_moved_patches_commute_and_the_size_is_exact(seed) -> None:
    rng = random.Random(seed)
    meter = _SizeMeter()
    value = _freeze(START)
    for _ in range(300):
        after = edited(rng, value)
        local, foreign = (_diff(value, each, lambda _: True) for each in (after, edited(rng, value)))
        assert apply_as_program(value, _line_patch(value, local)) == after
        assert meter.size_of(after) == len(json.dumps(after, ensure_ascii=False, separators=(",", ":")).encode())
        if len(foreign) == 1 and _moved_patch(local, foreign) is not None:
            moved, step = _move_past(local, foreign[0])
            assert _patched(after, [step] if step else []) == _patched(value, foreign + moved)
        value = after


def streaming(count: int) -> tuple[Session, _CopyRoster]:
    """Its copy has sent one edit at the time 0, and has `count` further edits of that run."""
    session = Session({"typed": ""})
    session.edit({"typed": "a"})
    session.finish()
    for _ in range(count):
        session.edit({"typed": session.log.value["typed"] + "a"})
    roster = _CopyRoster()
    roster.add(session.copy)
    roster.schedule(session.copy)
    return session, roster


def test_a_run_pauses_between_its_requests_which_have_up_to_1000_edits() -> None:
    session, roster = streaming(1200)
    assert roster.next_request(0.014) is None
    session.edit({"typed": session.log.value["typed"] + "a"})
    roster.schedule(session.copy)
    assert (roster.has_request, roster.next_turn_at) == (False, 0.015)
    assert len(roster.next_request(0.015).body["edits"]) == 1000


@pytest.mark.parametrize(
    "wait", [lambda state: state.begin_flush(), lambda state: state.receive_sync("r"), lambda state: state.hurry(2)],
    ids=["flush", "sync", "outcome"])
def test_a_waiting_caller_ends_the_pause(wait) -> None:
    session, roster = streaming(1)
    assert roster.next_request(0.001) is None
    wait(session.state)
    roster.schedule(session.copy)
    assert roster.next_request(0.002).body["edits"][0]["n"] == 2


def test_large_edits_of_a_run_fill_a_request_with_about_one_mebibyte() -> None:
    session = Session({"typed": ""}, POLICY | {"value_bytes": 8 << 20})
    for _ in range(5):
        session.edit({"typed": session.log.value["typed"] + "😀" * 100_000})
    assert len(session.state.next_request(0).body["edits"]) == 2


def test_a_rejection_can_be_pickled_with_its_patch_in_whole_lines() -> None:
    session = Session({"plain": "a\nb"})
    edit = session.edit({"plain": "a\nbd"})
    session.send(rejects=lambda: True)
    session.deliver()
    assert pickle.loads(pickle.dumps(edit.rejection)).patch == [{"path": "/plain", "line": 2, "old": "b", "new": "bd"}]


def test_an_edit_that_is_not_valid_unicode_is_not_recorded() -> None:
    session = Session({"typed": "a"})
    for value in ({"typed": "a\ud800"}, {"typed": "a", "\ud800": 1}, {"typed": "a", "list": ["\ud800"]}):
        with pytest.raises(ValueError, match="surrogates"):
            session.edit(value)
    assert (session.log.value, session.log.newest) == ({"typed": "a"}, 0)
