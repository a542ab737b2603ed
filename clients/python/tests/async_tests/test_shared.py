"""Runs the sync client's behavioural tests against the async client, through blocking.py."""

import os
import unittest
from pathlib import Path

import pytest
from nested_tests import run_nested

pytestmark = pytest.mark.slow


class SharedTests(unittest.TestCase):
    def check(self, module: str, *excluded: str) -> None:
        run_nested(Path(__file__).with_name("blocking.py"), module, *excluded, PYTHONPATH=os.environ["PYTHONPATH"])

    @pytest.mark.real_time
    def test_responses_retries_and_failover(self) -> None:
        self.check("test_answers")

    @pytest.mark.essential
    def test_copies(self) -> None:
        self.check("test_copies", "ExitTests")

    @pytest.mark.essential
    @pytest.mark.real_time
    def test_copy_faults(self) -> None:
        self.check("test_copy_faults")

    @pytest.mark.essential
    def test_document_copies(self) -> None:
        # These tests would block the event loop, or need a thread for callbacks.
        self.check(
            "test_document_copies", "test_a_callback_can_edit_and_flush_and_its_exceptions_are_logged",
            "test_the_callbacks_of_all_copies_share_one_thread",
            "test_undoing_a_rejected_edit_does_not_erase_the_edit_of_another_agent")

    @pytest.mark.real_time
    def test_collections(self) -> None:
        self.check("test_collections")

    def test_undo(self) -> None:
        self.check("test_undo")

    def test_appends(self) -> None:
        self.check("test_appends")

    @pytest.mark.essential
    def test_copy_stores(self) -> None:
        self.check("test_copy_stores")

    @pytest.mark.essential
    def test_store_folders(self) -> None:
        self.check("test_store_folders")

    @pytest.mark.real_time
    def test_store_handovers(self) -> None:
        self.check("test_store_handovers")

    @pytest.mark.real_time
    def test_token_functions(self) -> None:
        self.check("test_token_functions")

    def test_daily_use(self) -> None:
        self.check("test_daily_use")

    def test_documents(self) -> None:
        self.check("test_documents")

    def test_erasure(self) -> None:
        self.check("test_erasure")

    def test_quota(self) -> None:
        self.check("test_quota")

    def test_live_texts(self) -> None:
        self.check("test_live_texts")

    @pytest.mark.real_time
    def test_mail_and_votes(self) -> None:
        self.check("test_mail_and_votes")

    @pytest.mark.real_time
    def test_proxies(self) -> None:
        self.check("test_proxies")

    @pytest.mark.real_time
    def test_state(self) -> None:
        # This test makes a blocking call from within the client.
        self.check("test_moaiflow", "test_following_from_the_head_misses_nothing_before_the_stream_is_there")

    @pytest.mark.real_time
    def test_tasks(self) -> None:
        # One test forks, and the other raises KeyboardInterrupt within the client, which stops an event loop.
        self.check(
            "test_tasks", "test_a_block_whose_task_another_process_completes_ends_quietly",
            "test_who_is_stopped_while_a_completion_is_answered_leaves_it")

    @pytest.mark.real_time
    def test_waits(self) -> None:
        self.check("test_waits")

    @pytest.mark.real_time
    def test_worker(self) -> None:
        self.check("test_worker", "SignalTests", "SyncOnlyTests")

    @pytest.mark.real_time
    def test_worker_cycles(self) -> None:
        self.check("test_worker_cycles", "ThreadTests")


if __name__ == "__main__":
    unittest.main()
