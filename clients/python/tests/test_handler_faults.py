"""A faulty handler costs only its own task an attempt. A handler that always exits stops the worker."""

import sys
import unittest

import pytest
from moaiflow import Lease
from test_worker import DEADLINE, WorkerTestCase


class UnprintableError(Exception):
    def __str__(self) -> str:
        raise ValueError


class HandlerFaultTests(WorkerTestCase):
    def test_a_handler_that_exits_uses_up_the_attempts_of_its_task(self) -> None:
        self.add(3)
        self.drain(lambda task: sys.exit(2) if task.payload == 1 else "ok", retry_delay_ms=0)
        self.assertEqual(self.states(), [("completed", 0), ("dead", 3), ("completed", 0)])

    def assert_stops(self, **options) -> None:
        def handle(task: Lease) -> None:
            self.started.append(task.payload)
            sys.exit("API_KEY is not set")

        self.assertRaisesRegex(SystemExit, "API_KEY", self.start(handle, **options).result, DEADLINE)

    def test_a_handler_that_always_exits_stops_the_worker_without_using_an_attempt(self) -> None:
        self.add(30, max_attempts=1)
        self.assert_stops(concurrency=4)
        self.assertEqual(self.states(), [("ready", 0)] * 30)
        self.assertLess(len(self.started), 20)

    @pytest.mark.slow
    def test_it_also_stops_if_the_queue_is_short(self) -> None:
        self.add(2, max_attempts=1)
        self.assert_stops()
        self.assertEqual(self.states(), [("ready", 0)] * 2)

    @pytest.mark.slow
    def test_no_task_dies_if_they_all_need_one_file(self) -> None:
        self.add(3, files=["a"], max_attempts=2)
        self.assert_stops(retry_delay_ms=0)
        self.assertEqual([state for state, _ in self.states()], ["ready"] * 3)

    @pytest.mark.slow
    def test_a_first_task_that_exits_does_not_keep_back_the_tasks_that_need_its_file(self) -> None:
        self.add(2, files=["a"], max_attempts=2)
        self.drain(lambda task: sys.exit(2) if task.payload == 0 else "ok")
        self.assertEqual(self.states(), [("dead", 2), ("completed", 0)])

    @pytest.mark.slow
    def test_many_bad_tasks_among_good_ones_do_not_stop_the_worker(self) -> None:
        self.add(24, max_attempts=2)
        self.drain(lambda task: "ok" if task.payload % 2 else sys.exit(2))
        self.assertEqual(self.states(), [("dead", 2), ("completed", 0)] * 12)

    def test_the_log_and_the_task_name_the_cause(self) -> None:
        circular: list = []
        circular.append(circular)
        outcomes = {
            "SystemExit(0)": SystemExit(0), "KeyboardInterrupt": KeyboardInterrupt(), "GeneratorExit": GeneratorExit(),
            "StopIteration": StopIteration(), "UnprintableError": UnprintableError(), "Circular": circular,
            "type generator": (number for number in range(3)), "surrogates": "\ud83d"}

        def handle(task: Lease) -> object:
            outcome = outcomes.get(task.payload)
            if isinstance(outcome, BaseException):
                raise outcome
            return outcome

        self.alice.add_plan([{"payload": cause, "max_attempts": 1} for cause in [*outcomes, "good"]])
        with self.assertLogs("moaiflow", "WARNING") as logged:
            self.drain(handle, concurrency=4)
        self.assertEqual(self.states(), [("dead", 1)] * len(outcomes) + [("completed", 0)])
        for task in self.swarm.tasks("dead"):
            self.assertIn(task["payload"], task["failures"][0]["reason"])
            self.assertIn(task["payload"], "".join(record.getMessage() for record in logged.records))


if __name__ == "__main__":
    unittest.main()
