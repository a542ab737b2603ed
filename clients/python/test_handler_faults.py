"""A faulty handler costs only its own task an attempt."""

import sys
import unittest

import use_package  # noqa: F401

# isort: split
from moaiflow import Lease
from test_worker import WorkerTestCase


class UnprintableError(Exception):
    def __str__(self) -> str:
        raise ValueError


class HandlerFaultTests(WorkerTestCase):
    def test_a_handler_that_exits_uses_up_the_attempts_of_its_task(self) -> None:
        self.add(3)
        self.drain(lambda task: sys.exit(2) if task.payload == 1 else "ok", retry_delay_ms=0)
        self.assertEqual(self.states(), [("completed", 0), ("dead", 3), ("completed", 0)])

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
