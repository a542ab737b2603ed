"""The files and records of a copy's store, without a hub."""

import json
import os
import random
import shutil
import zlib
from pathlib import Path

import pytest
from moaiflow import Hub, StoreError
from moaiflow._copies.copy_state import _CopyState
from moaiflow._copies.copy_store import _CopyStore
from moaiflow._copies.store_records import _StoreRecorder
from moaiflow._core.frozen import _ABSENT
from moaiflow._diffs.patches import _patched
from offline import offline_url
from test_copy_previews import Session, edited

pytestmark = pytest.mark.essential

SAMPLES = Path(__file__).resolve().parents[3] / "Tests/Released/copy-stores/python"
LOG = "python-copy.log"


@pytest.fixture
def swarm():
    with offline_url() as url, Hub(url) as hub:
        yield hub.swarm()


@pytest.fixture
def open_copy(swarm, tmp_path):
    return lambda: swarm.join("ann").state.copy("doc", initial={"text": ""}, store=tmp_path)


def test_the_sample_of_version_1_opens(open_copy, tmp_path) -> None:
    shutil.copy(SAMPLES / "version-1" / LOG, tmp_path)
    with open_copy() as copy:
        assert vars(copy.unsent_edits) == {
            "count": 3, "confirmed": {"text": "Grüße", "title": "theirs"},
            "value": {"tags": ["a"], "text": "Grüße, world", "title": "theirs"}}
        (refused,) = copy.refused_edits
        assert (refused.code, refused.patch) == ("merge_conflict", [{"path": "/title", "old": "", "new": "mine"}])


def test_damage_is_reported_once_and_keeps_each_earlier_record(open_copy, tmp_path) -> None:
    log = tmp_path / LOG
    with open_copy() as copy:
        sizes = []
        for letter in "abcdef":
            copy.append_text("/text", letter)
            copy.save()
            sizes.append(log.stat().st_size)
    intact = log.read_bytes()
    rng = random.Random(1)
    cases = [intact[:-1] + b"x", b"", intact[:sizes[1]] + intact[sizes[2]:], intact + intact[sizes[-2]:]]
    for _ in range(15):
        at = rng.randrange(len(intact) - 40)
        flipped = bytes([intact[at] ^ 1 << rng.randrange(8)])
        cases += [intact[:at] + rest for rest in (b"", flipped + intact[at + 1:], rng.randbytes(9) + intact[at + 30:])]
    for content in cases:
        log.write_bytes(content)
        is_torn = intact.startswith(content) and b"\n" in content
        if not is_torn:
            with pytest.raises(StoreError, match=r"of doc .* is damaged .* open the copy again") as raised:
                open_copy()
            (aside,) = tmp_path.glob("damaged-*")
            assert aside.read_bytes() == content and str(aside) in str(raised.value)
            aside.unlink()
        expected = "abcdef"[:sum(content.startswith(intact[:size]) for size in sizes)]
        with open_copy() as copy:
            copy.append_text("/text", "!")
        with open_copy() as copy:
            assert copy.value["text"] == expected + "!"


def test_a_store_that_is_locked_newer_or_another_copys_is_left_as_it_is(swarm, open_copy, tmp_path) -> None:
    def refusal(agent="ann", key="doc", type="document") -> str:
        content = (tmp_path / LOG).read_bytes()
        with pytest.raises(StoreError) as raised:
            swarm.join(agent).state.copy(key, type, store=tmp_path)
        assert (tmp_path / LOG).read_bytes() == content
        return raised.value.code

    with open_copy() as copy:
        copy.save()
        assert refusal() == "store_locked"
    assert refusal(agent="bob") == refusal(key="other") == refusal(type="map") == "store_mismatch"
    newer = b'{"version":2}'
    (tmp_path / LOG).write_bytes(b"%08x %s\nanything\n" % (zlib.crc32(newer), newer))
    assert refusal() == "store_too_new"


def test_a_forked_child_does_not_keep_the_store_locked(open_copy) -> None:
    reader, writer = os.pipe()
    with open_copy():
        if (child := os.fork()) == 0:
            os.read(reader, 1)
            os._exit(0)
    try:
        open_copy().close()
    finally:
        os.write(writer, b"x")
        os.waitpid(child, 0)
        os.close(reader)
        os.close(writer)


def test_an_edit_costs_its_own_size_and_a_long_log_becomes_one_record(open_copy, tmp_path) -> None:
    with open_copy() as copy:
        for text in ("a", "x" * 1_100_000, "b", "c"):
            copy.append_text("/text", text)
            copy.save()
        _, last = (tmp_path / LOG).read_bytes().splitlines()
        assert len(last) < 400
    with open_copy() as reopened:
        assert reopened.value == copy.value


def sendable(log) -> list:
    edits = [(edit.number, edit.patch, edit.lead, edit.follows_rejected, edit.is_contested) for edit in log.pending]
    return [log.confirmed, log.cursor, log.decided, edits, edits and log.first_lead(has_base=False)]


@pytest.mark.parametrize("seed", range(10))
def test_the_records_of_a_random_session_restore_its_state(seed) -> None:
    rng = random.Random(seed)
    session = Session()
    log = session.log
    recorder = _StoreRecorder(session.state, session.copy.id)
    session.copy.store = _CopyStore(None, recorder, None)
    records = []
    for _ in range(250):
        action = rng.choices(["edit", "append", "foreign", "send", "deliver", "save"], [3, 1, 2, 4, 5, 3])[0]
        if action == "edit":
            session.edit(edited(rng, log.value))
        elif action == "append" and isinstance(log.value.get("typed"), str):
            edits = [session.state.texts.append("/typed", token, 0.0) for token in "aé😀"]
            value = log._first_before
            for index, edit in enumerate(log.pending):
                before = _patched(value, edit.lead if index else [])
                value = _patched(before, edit.patch)
                session.drafts.setdefault(edit.number, (before, value))
            assert edits[-1].follows_rejected or log.value == value
        elif action == "foreign":
            session.write(log.diff(session.values[-1], edited(rng, session.values[-1])))
        elif action == "send" and records:
            session.send(rejects=lambda: rng.random() < 0.1)
        elif action == "deliver":
            session.deliver(rng.randint(1, 8))
        elif action == "save":
            record = recorder.next_record(0.0, is_whole=not records or rng.random() < 0.1)
            records = [*([] if record.is_whole else records), json.loads(json.dumps(record.fields))]
            recorder.note_saved(record)
            state = _CopyState("key", "document")
            restored = _StoreRecorder(state, "next")
            restored.restore(records, _ABSENT, 0.0, 0.0)
            assert (sendable(state.edits), restored.refused) == (sendable(log), recorder.refused)
            previews = [step for edit in state.edits.pending for step in edit.preview or ()]
            assert state.edits._previews.value == _patched(log.confirmed, previews)
