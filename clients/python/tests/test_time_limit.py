"""The time limit of a worker's handlers."""

import unittest

import pytest
from real_hub import eventually
from test_worker import DEADLINE, WorkerTestCase


class TimeLimitTests(WorkerTestCase):
    @pytest.mark.real_time
    def test_a_hung_handler_fails_its_attempt_and_frees_its_slot(self) -> None:
        self.add(2, max_attempts=1)
        with self.assertLogs("moaiflow", "WARNING") as logged:
            self.drain(self.blocked, timeout_ms=50, grace_ms=600_000)
        self.assertEqual(self.states(), [("dead", 1)] * 2)
        self.assertIn("exceeded its time limit of 50 ms", "".join(logged.output))

    def test_a_handler_within_its_limit_completes(self) -> None:
        self.add(2)
        self.drain(lambda task: task.payload, timeout_ms=600_000)
        self.assertEqual(self.results(), [0, 1])

    def test_hung_handlers_do_not_pile_up_without_limit(self) -> None:
        self.add(210, max_attempts=1)
        with self.assertLogs("moaiflow", "WARNING") as logged:
            worker = self.start(self.blocked, concurrency=100, timeout_ms=1, until_empty=True)
            eventually(lambda: self.states() == [("dead", 1)] * 200 + [("ready", 0)] * 10, DEADLINE)
        self.assertIn("keep their slots", "".join(logged.output))
        self.proceed.set()
        worker.result(DEADLINE)
        self.assertNotIn(("ready", 0), self.states())

    def test_an_invalid_limit_is_rejected(self) -> None:
        with self.assertRaisesRegex(ValueError, "timeout_ms must be"):
            self.drain(print, timeout_ms=0)


if __name__ == "__main__":
    unittest.main()
