"""Opening a store that the same process is closing. async_tests/test_shared.py also runs these."""

import contextlib
import os
import tempfile
import threading
from collections.abc import Iterator
from unittest import mock

import pytest
from moaiflow import Hub, StoreError
from network import Network
from offline import offline_url
from real_hub import SharedHubTests, eventually, together

pytestmark = pytest.mark.real_time


class HandoverTests(SharedHubTests):
    def setUp(self) -> None:
        self.resources = contextlib.ExitStack()
        self.addCleanup(self.resources.close)
        self.folder = self.resources.enter_context(tempfile.TemporaryDirectory())
        self.offline_url = self.resources.enter_context(offline_url())
        super().setUp()

    def join(self, url: str, **options):
        return self.resources.enter_context(contextlib.closing(Hub(url, **options))).swarm().join("alice")

    def open(self, member):
        return member.state.copy("doc", store=self.folder)

    def reopen(self, copy, member):
        opened = []
        together(copy.close, lambda: opened.append(self.open(member)), seconds=60)
        return opened[0]

    @contextlib.contextmanager
    def hanging_disk(self) -> Iterator[threading.Event]:
        """Yields the event that lets the disk continue."""
        resumed = threading.Event()
        fsync = os.fsync
        with mock.patch("os.fsync", lambda descriptor: resumed.wait(60) and fsync(descriptor)):
            try:
                yield resumed
            finally:
                resumed.set()

    def test_an_offline_store_passes_from_copy_to_copy_and_between_clients(self) -> None:
        members = [self.join(self.offline_url) for _ in range(2)]
        copy = self.open(members[0])
        for number in range(10):
            copy.append_text("/text", str(number))
            copy = self.reopen(copy, members[number // 2 % 2])
        self.assertEqual((copy.value, copy.status.pending_edits), ({"text": "0123456789"}, 10))

    def test_each_edit_counts_once_while_another_agent_writes(self) -> None:
        def edit_and_reopen() -> None:
            copy = self.alice.state.copy("count", "counter", store=self.folder)
            for _ in range(30):
                with copy.edit() as draft:
                    draft.value += 1
                closing = threading.Thread(target=copy.close)
                closing.start()
                copy = self.alice.state.copy("count", "counter", store=self.folder)
                closing.join()
            copies.append(copy)

        def write() -> None:
            while not copies:
                self.bob.state.increment("count", 1000)

        copies = []
        together(edit_and_reopen, write, seconds=120)
        copies[0].flush()
        self.assertEqual((copies[0].value, copies[0].value % 1000), (self.swarm.state.value("count"), 30))

    def test_an_opening_takes_over_from_a_close_that_waits_for_a_silent_hub(self) -> None:
        network = Network(self, self.hub.port)
        alice = self.join(network.url, timeout=600, patience=600)
        # It keeps the client's stream in use.
        other = alice.state.copy("other")
        copy = self.open(alice)
        copy.flush()
        network.silence()
        copy.append_text("/text", "kept")
        copy = self.reopen(copy, alice)
        self.assertEqual(copy.value, {"text": "kept"})
        together(copy.flush, other.close, seconds=60)
        self.assertEqual(self.swarm.state.value("doc"), {"text": "kept"})

    def test_an_opening_takes_over_from_send_stored(self) -> None:
        alice = self.join(self.offline_url, patience=600)
        with contextlib.closing(self.open(alice)) as copy:
            copy.append_text("/text", "kept")

        def send() -> None:
            self.assertEqual([report.outcome for report in alice.state.send_stored(self.folder)], ["in_use"])

        def open_during_send() -> None:
            eventually(lambda: "moaiflow-copy-store" in [thread.name for thread in threading.enumerate()])
            self.assertEqual(self.open(alice).value, {"text": "kept"})

        eventually(lambda: "moaiflow-copy-store" not in [thread.name for thread in threading.enumerate()])
        together(send, open_during_send, seconds=20)

    def test_an_opening_outwaits_a_slow_save_but_not_a_hung_disk(self) -> None:
        alice = self.join(self.offline_url)
        copy = self.open(alice)
        copy.save()

        def open_twice() -> None:
            short_wait = mock.patch("moaiflow._copies.store_lock._HANDOVER_TIMEOUT", 0.1)
            with short_wait, self.assertRaises(StoreError) as raised:
                self.open(alice)
            self.assertEqual(raised.exception.code, "store_locked")
            threading.Timer(1, resumed.set).start()
            self.assertEqual(self.open(alice).value, {"text": "kept"})

        with self.hanging_disk() as resumed:
            copy.append_text("/text", "kept")
            together(copy.close, open_twice, seconds=60)
