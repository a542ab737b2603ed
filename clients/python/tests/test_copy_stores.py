"""Stored copies against a real hub. async_tests/test_shared.py also runs these."""

import contextlib
import errno
import shutil
import tempfile
import time
from dataclasses import dataclass
from unittest import mock

import pytest
from moaiflow import CopyStatus, EditRejected, Hub, HubError, StoreError
from offline import offline_url
from real_hub import SharedHubTests, eventually, rewrite

pytestmark = pytest.mark.essential


@dataclass
class Note:
    title: str


def assign(copy, *values) -> None:
    for value in values:
        with copy.edit() as draft:
            draft.value = value


class StoreTests(SharedHubTests):
    def setUp(self) -> None:
        resources = contextlib.ExitStack()
        self.addCleanup(resources.close)
        self.folder = resources.enter_context(tempfile.TemporaryDirectory())
        client = Hub(resources.enter_context(offline_url()))
        resources.callback(client.close)
        self.offline = client.swarm().join("alice")
        super().setUp()

    def open(self, member, key="doc", type="document", **options):
        return member.state.copy(key, type, store=f"{self.folder}/{key}", **options)

    def edit_offline(self, *values, **options) -> None:
        with contextlib.closing(self.open(self.offline, **options)) as copy:
            assign(copy, *values)

    def deliver(self, **options):
        with contextlib.closing(self.open(self.alice, **options)) as copy, contextlib.suppress(EditRejected):
            copy.flush()
        return copy

    @contextlib.contextmanager
    def restoring_backup(self):
        shutil.copytree(f"{self.folder}/doc", f"{self.folder}/backup")
        yield
        shutil.rmtree(f"{self.folder}/doc")
        shutil.move(f"{self.folder}/backup", f"{self.folder}/doc")

    def test_each_type_starts_offline_and_delivers_the_edits_of_several_openings_in_order(self) -> None:
        for index, (type, initial, *values) in enumerate([
            ("counter", 5, 7, 4), ("set", ["a"], ["b"], ["c"]), ("register", 1, 2, 3),
            ("map", {"a": 1, "b": 1}, {"a": 2, "c": 1}, {"a": 3}), ("document", {"l": []}, {"l": [1]}, {"l": [2]}),
            (Note, Note("a"), Note("b"), Note("c")),
        ]):
            with self.subTest(type=str(type)):
                options = {"key": f"key{index}", "type": type, "initial": initial}
                for value in values:
                    self.edit_offline(value, **options)
                copy = self.deliver(**options)
                self.assertEqual((copy.value, copy.refused_edits, copy.lost_edits), (values[-1], [], []))
                copy = self.open(self.offline, **options)
                self.assertEqual((copy.value, copy.status), (values[-1], CopyStatus(False, 0, 0, None)))

    def test_offline_edits_merge_into_a_key_that_another_agent_has_created(self) -> None:
        self.edit_offline({"l": ["mine"]}, initial={"l": []})
        self.bob.state.merge("doc", {"l": ["theirs"]})
        copy = self.open(self.alice)
        copy.flush()
        self.assertEqual(copy.value, {"l": ["theirs", "mine"]})

    def test_the_initial_value_of_a_new_store_leaves_an_existing_key(self) -> None:
        self.bob.state.merge("doc", {"a": 1})
        self.bob.state.increment("n")
        self.assertEqual(self.deliver(initial={"b": 2}).value, {"a": 1})
        self.assertEqual(self.deliver(key="n", type="counter", initial=5).value, 1)

    def test_a_full_sync_does_not_wait_for_the_ids_of_earlier_openings(self) -> None:
        self.edit_offline({"a": 1})
        self.deliver()
        self.open(self.alice).flush()
        self.swarm.state.sync("doc", all=True, timeout_ms=10_000)

    def test_a_restored_store_neither_repeats_an_old_edit_nor_loses_a_new_one(self) -> None:
        self.edit_offline(1, type="counter")
        with self.restoring_backup():
            self.edit_offline(11, type="counter")
            self.deliver(type="counter")
        self.edit_offline(101, type="counter")
        self.assertEqual(self.deliver(type="counter").value, 111)

    def test_refused_edits_stay_until_they_are_discarded_and_marks_pass_between_openings(self) -> None:
        self.deliver(initial={"n": 0})
        self.edit_offline({"n": 1})
        self.edit_offline({"n": 0})
        rewrite(self.bob.state, "doc", lambda _: {"n": 1})
        self.assertEqual(self.deliver().value, {"n": 1})
        with contextlib.closing(self.open(self.offline)) as copy:
            first, second = copy.refused_edits
            self.assertEqual((first.code, first.patch), ("merge_conflict", [{"path": "/n", "old": 0, "new": 1}]))
            self.assertIsNotNone(first.conflict_id)
            with contextlib.ExitStack() as limits:
                for client in ("_sync", "_async"):
                    limits.enter_context(mock.patch(f"moaiflow.{client}.copies._MAX_REFUSED_EDITS", 2))
                self.assertRaisesRegex(RuntimeError, "discard_refused", assign, copy, {})
            copy.discard_refused(first.id)
        self.assertEqual(self.open(self.offline).refused_edits, [second])

    def test_a_restored_store_keeps_the_edits_whose_rejection_the_hub_has_forgotten(self) -> None:
        self.deliver(initial={"a": 0, "b": 0})
        self.edit_offline({"a": 1, "b": 0}, {"a": 1, "b": 1})
        rewrite(self.bob.state, "doc", lambda _: {"a": 2, "b": 2})
        with self.restoring_backup():
            self.assertEqual(len(self.deliver().refused_edits), 2)
        (refused,) = self.deliver().refused_edits
        self.assertEqual((refused.code, [step["path"] for step in refused.patch]), ("outcome_unknown", ["/a", "/b"]))

    def test_an_edit_whose_id_the_hub_may_have_forgotten_is_kept_as_unknown(self) -> None:
        self.deliver(type="counter", initial=0)
        for days, value in ((30, 1), (28, 11)):
            with mock.patch("time.time", return_value=time.time() - days * 86_400):
                self.edit_offline(value, type="counter")
        # The hub cannot search a counter's history for the edit.
        self.bob.state.increment("doc", 100)
        copy = self.deliver(type="counter")
        (refused,) = copy.refused_edits
        self.assertEqual((copy.value, refused.code, refused.operations[0]["by"]), (110, "outcome_unknown", 1))

    def test_an_edit_that_was_never_sent_merges_after_a_year(self) -> None:
        self.deliver(initial={"a": 0, "b": 0})
        with mock.patch("time.time", return_value=time.time() - 365 * 86_400):
            self.edit_offline({"a": 1, "b": 0})
        rewrite(self.bob.state, "doc", lambda _: {"a": 0, "b": 2})
        copy = self.deliver()
        self.assertEqual((copy.value, list(copy.refused_edits)), ({"a": 1, "b": 2}, []))

    def test_a_full_disk_is_reported_and_holds_the_edits_back_until_it_has_room(self) -> None:
        copy = self.open(self.alice, initial={"n": 0})
        copy.flush()
        full_disk = mock.patch("os.fsync", side_effect=OSError(errno.ENOSPC, "No space left"))
        with full_disk:
            assign(copy, {"n": 1})
            for call in (copy.save, copy.flush):
                self.assertRaisesRegex(StoreError, "No space left", call)
            self.assertEqual((copy.status.unsaved_edits, copy.status.error.code), (1, "store_failed"))
            self.assertEqual(self.swarm.state.value("doc"), {"n": 0})
        eventually(lambda: copy.status == CopyStatus(True, 0, 0, None))
        with full_disk:
            assign(copy, {"n": 2})
            self.assertRaisesRegex(StoreError, "No space left", copy.close)
        self.assertEqual(vars(copy.unsent_edits), {"count": 1, "value": {"n": 2}, "confirmed": {"n": 1}})

    def test_a_store_whose_opening_the_hub_refuses_still_shows_its_edits(self) -> None:
        self.edit_offline({"a": 1})
        self.bob.state.increment("doc")
        copy = self.open(self.alice)
        self.assertRaisesRegex(HubError, "type_mismatch", copy.flush)
        self.assertEqual(copy.value, {"a": 1})

    def test_a_read_only_copy_opens_offline_with_its_last_value(self) -> None:
        self.bob.state.merge("doc", {"a": 1})
        with contextlib.closing(self.open(self.swarm)) as copy:
            eventually(lambda: copy.value)
        self.assertEqual(self.open(self.offline.swarm).value, {"a": 1})
