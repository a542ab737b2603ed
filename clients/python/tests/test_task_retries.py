"""When a worker retries a failed task."""

import math
import pickle
import time
import unittest

import moaiflow
import pytest
from moaiflow import Lease
from real_hub import eventually
from relay import Relay
from test_worker import DEADLINE, WorkerTestCase


def rate_limited(_task: Lease) -> None:
    raise ConnectionError("429 Too Many Requests")


class RetryTests(WorkerTestCase):
    def test_a_task_survives_an_outage_of_one_second_by_default(self) -> None:
        def handle(task: Lease) -> None:
            self.started.append(time.monotonic())
            if self.started[-1] - self.started[0] < 1:
                rate_limited(task)

        self.add(1)
        self.drain(handle)
        self.assertEqual(self.states()[0][0], "completed")

    def test_the_backoff_doubles_up_to_its_limit_with_jitter(self) -> None:
        self.add(1, max_attempts=12)
        relay = Relay(self, self.hub.port)
        self.drain(rate_limited, self.via(relay), retry_delay_ms=10, max_retry_delay_ms=40)
        delays = [body["after_ms"] for body in relay.bodies("fail")]
        for delay, limit in zip(delays, [10, 20] + [40] * 10, strict=True):
            self.assertTrue(limit / 2 <= delay <= limit, delays)
        self.assertGreater(len(set(delays[2:])), 1)

    def test_a_task_failure_controls_the_retry(self) -> None:
        options = [{"retry": False}, *({"after_ms": ms} for ms in (3_600_000.5, math.inf, 20, -1, math.nan, None))]

        def handle(task: Lease) -> None:
            if task.attempt == 1:
                raise moaiflow.TaskFailure("no", **options[task.payload])

        self.add(len(options))
        self.drain(handle, retry_delay_ms=10)
        self.assertEqual(self.states(), [("dead", 1)] + [("waiting", 1)] * 2 + [("completed", 1)] * 4)
        self.assertEqual(self.swarm.task(1)["failures"][0]["reason"], "no")

    def test_a_backoff_blocks_neither_other_tasks_nor_the_shutdown(self) -> None:
        self.add(2)
        worker = self.start(rate_limited, until_empty=True, retry_delay_ms=3_600_000, max_retry_delay_ms=3_600_000)
        eventually(lambda: self.states() == [("waiting", 1)] * 2)
        self.stop.set()
        worker.result(DEADLINE)

    @pytest.mark.real_time
    def test_until_empty_returns_if_the_retry_never_comes(self) -> None:
        def cancel_after_failure(path, _body, forward):
            response = forward()
            if path.endswith("/fail"):
                self.alice.cancel(1)
            return response

        self.add(1)
        self.drain(rate_limited, self.via(Relay(self, self.hub.port, cancel_after_failure)), retry_delay_ms=200)
        self.assertEqual(self.states()[0][0], "cancelled")

    def test_invalid_delays_are_rejected(self) -> None:
        for name, value in {"retry_delay_ms": -1, "max_retry_delay_ms": math.nan}.items():
            with self.assertRaisesRegex(ValueError, f"{name} must be"):
                self.drain(print, **{name: value})


class WorkingTests(WorkerTestCase):
    def test_a_block_honors_a_task_failure_from_another_process(self) -> None:
        self.add(1)
        with self.assertRaises(moaiflow.TaskFailure), self.bob.working(self.bob.take(1)):
            raise pickle.loads(pickle.dumps(moaiflow.TaskFailure("no", retry=False)))
        self.assertEqual(self.states(), [("dead", 1)])


if __name__ == "__main__":
    unittest.main()
