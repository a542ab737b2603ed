"""`Member.work` against a real hub. async_tests/test_shared.py runs these tests with the async client too."""

import concurrent.futures
import logging
import math
import os
import signal
import subprocess
import sys
import threading
import unittest

import pytest
from moaiflow import Hub, HubError, Unreachable
from real_hub import HubTests, eventually, free_ports, outlast
from relay import Relay

DEADLINE = 90
WAITS = "moai_flow_waits"


class WorkerTestCase(HubTests):
    def setUp(self) -> None:
        super().setUp()
        self.stop = threading.Event()
        # Lets blocked handlers return.
        self.proceed = threading.Event()
        self.started: list = []
        quiet = logging.NullHandler()
        logging.getLogger("moaiflow").addHandler(quiet)
        self.addCleanup(logging.getLogger("moaiflow").removeHandler, quiet)

    def add(self, count: int, **fields) -> None:
        self.alice.add_plan([{"payload": number, **fields} for number in range(count)])

    def blocked(self, task):
        self.started.append(task)
        self.proceed.wait(DEADLINE)
        return task.payload

    def start(self, handler, member=None, **options) -> concurrent.futures.Future:
        pool = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown)
        self.addCleanup(self.proceed.set)
        self.addCleanup(self.stop.set)
        return pool.submit((member or self.bob).work, handler, stop=self.stop, **options)

    def drain(self, handler, member=None, **options) -> None:
        self.start(handler, member, until_empty=True, **options).result(DEADLINE)

    def via(self, relay: Relay, **options):
        hub = Hub(relay.url, **options)
        self.addCleanup(hub.close)
        return hub.swarm().join("bob")

    def states(self) -> list[tuple[str, int]]:
        return [(task["state"], len(task["failures"])) for task in self.swarm.tasks()]

    def results(self) -> list:
        return [task.get("result") for task in self.swarm.tasks()]


class OutcomeTests(WorkerTestCase):
    def test_each_task_runs_once_and_the_return_value_is_its_result(self) -> None:
        self.add(200)
        self.drain(lambda task: self.started.append(task.payload) or task.payload * 2, concurrency=16)
        self.assertEqual(sorted(self.started), list(range(200)))
        self.assertEqual(self.results(), list(range(0, 400, 2)))

    def test_an_exception_fails_the_attempt_and_is_logged(self) -> None:
        def handle(task):
            raise ValueError(f"attempt {task.attempt} " + "é" * 2000)

        self.add(1)
        with self.assertLogs("moaiflow", "WARNING") as logged:
            self.drain(handle)
        [task] = self.swarm.tasks()
        self.assertEqual(self.states(), [("dead", 3)])
        self.assertTrue(task["failures"][-1]["reason"].startswith("ValueError: attempt 3 éé"))
        self.assertIn("Traceback", logged.output[0])

    def test_a_bad_result_fails_only_its_own_task(self) -> None:
        too_deep: list = []
        for _ in range(300):
            too_deep = [too_deep]
        results = ["good", object(), math.nan, "x" * 600_000, "x" * 5_000_000, too_deep, "also good"]
        self.add(len(results), max_attempts=1)
        barrier = threading.Barrier(len(results), timeout=DEADLINE)
        self.drain(lambda task: (barrier.wait(), results[task.payload])[1], concurrency=len(results))
        self.assertEqual(self.states(), [("completed", 0), *[("dead", 1)] * 5, ("completed", 0)])

    def test_until_empty_includes_the_tasks_that_its_own_results_unblock(self) -> None:
        chain = [{"name": f"t{n}", "payload": n, "depends_on": [f"t{n - 1}"] if n else []} for n in range(5)]
        self.alice.add_plan(chain)
        self.drain(lambda task: task.payload, concurrency=4)
        self.assertEqual(self.states(), [("completed", 0)] * 5)

    def test_it_claims_no_more_than_its_free_slots(self) -> None:
        self.add(10)
        worker = self.start(self.blocked, concurrency=3, lease_ms=6000, until_empty=True)
        eventually(lambda: len(self.started) == 3)
        # A renewal comes long after any further claim would have.
        first = self.started[0]
        eventually(lambda: self.swarm.task(first.id)["lease"]["expires_at"] > first.expires_at)
        self.assertEqual(self.states(), [("leased", 0)] * 3 + [("ready", 0)] * 7)
        self.proceed.set()
        worker.result(DEADLINE)

    def test_a_handler_outlasts_its_lease(self) -> None:
        def handler(task) -> None:
            outlast(self.hub, 3000, lambda: self.swarm.task(task.id)["lease"]["expires_at"])

        self.hold_time()
        self.add(1)
        self.drain(handler, lease_ms=3000)
        self.assertEqual(self.states(), [("completed", 0)])

    def test_a_lost_lease_does_not_stop_the_worker(self) -> None:
        self.add(2)
        worker = self.start(self.blocked, until_empty=True)
        eventually(lambda: self.started)
        self.alice.cancel(self.started[0].id)
        self.proceed.set()
        worker.result(DEADLINE)
        self.assertEqual(self.states(), [("cancelled", 0), ("completed", 0)])

    def test_invalid_arguments_take_no_task(self) -> None:
        self.add(1)
        with self.assertRaisesRegex(ValueError, "concurrency must be"):
            self.drain(print, concurrency=0)
        with self.assertRaisesRegex(HubError, "lease"):
            self.drain(print, lease_ms=1)
        self.assertEqual(self.states(), [("ready", 0)])


class BatchTests(WorkerTestCase):
    def test_results_accumulate_only_while_a_request_is_in_flight(self) -> None:
        first_sent = threading.Event()

        def intercept(path, _body, forward):
            if path.endswith("/tasks/complete") and not first_sent.is_set():
                first_sent.set()
                # The last task is claimed only after all handlers before it have returned.
                eventually(lambda: len(self.started) == 20, DEADLINE)
            return forward()

        def handle(task):
            self.started.append(task)
            if task.payload > 0:
                first_sent.wait(DEADLINE)

        self.add(20)
        relay = Relay(self, self.hub.port, intercept)
        self.drain(handle, self.via(relay), concurrency=10)
        sizes = [len(body["completions"]) for body in relay.bodies("complete")]
        self.assertEqual((sizes[0], sum(sizes)), (1, 20))
        self.assertGreaterEqual(sizes[1], 9)
        self.assertEqual(
            relay.bodies("claim")[0],
            {"agent_id": "bob", "count": 10, "lease_ms": 60_000, "separate_files": True, "steps": True, "brief": True})
        self.assertEqual(relay.bodies("renew"), [])

    def test_large_results_are_split_into_several_requests(self) -> None:
        self.add(12)
        relay = Relay(self, self.hub.port)
        self.drain(lambda _: "x" * 400_000, self.via(relay), concurrency=12)
        self.assertEqual(self.states(), [("completed", 0)] * 12)
        self.assertLessEqual(max(len(body["completions"]) for body in relay.bodies("complete")), 2)

    def test_complete_many_reports_each_outcome(self) -> None:
        self.add(3)
        one, two, three = self.bob.claim(3)
        self.alice.cancel(two.id)
        completions = [
            {"token": one.token, "result": 1, "writes": [{"state_key": "k", "value": 7}], "messages": None},
            {"token": two.token}, {"token": three.token}]
        for _ in range(2):
            outcomes = self.bob.complete_many(completions)
            self.assertEqual([outcome.get("state") for outcome in outcomes], ["completed", None, "completed"])
            self.assertEqual(outcomes[1]["error"]["code"], "lease_lost")
        self.assertEqual((self.results()[0], self.swarm.state.value("k")), (1, 7))
        self.assertEqual(self.bob.complete_many([]), [])


class OutageTests(WorkerTestCase):
    def test_it_survives_an_outage_longer_than_its_patience(self) -> None:
        self.add(2)
        relay = Relay(self, self.hub.port)
        worker = self.start(self.blocked, self.via(relay, patience=0), concurrency=3)
        eventually(lambda: len(self.started) == 2)
        self.hub.kill()
        self.proceed.set()
        claims = len(relay.bodies("claim"))
        eventually(lambda: len(relay.bodies("complete")) >= 2 and len(relay.bodies("claim")) > claims)
        self.hub.start()
        self.alice.add_task("after the restart")
        eventually(lambda: self.states() == [("completed", 0)] * 3)
        self.assertEqual(len(self.started), 3)
        self.assertFalse(worker.done())

    def test_lost_responses_neither_repeat_nor_strand_a_task(self) -> None:
        def lose_every_other(path, _body, forward):
            response = forward()
            return None if len(relay.bodies(path.rpartition("/")[2])) in (2, 4) else response

        self.add(6)
        relay = Relay(self, self.hub.port, lose_every_other)
        self.drain(lambda task: self.started.append(task.payload), self.via(relay, patience=0))
        self.assertEqual((self.started, self.states()), (list(range(6)), [("completed", 0)] * 6))

    def test_a_wrong_address_is_an_error(self) -> None:
        hub = Hub(f"http://127.0.0.1:{free_ports(1)[0]}", patience=0.1)
        with self.assertRaises(Unreachable):
            self.start(print, hub.swarm().join("bob")).result(DEADLINE)

    @pytest.mark.slow
    def test_it_exits_although_the_hub_is_down(self) -> None:
        self.add(1)
        worker = self.start(self.blocked, grace_ms=0)
        eventually(lambda: self.started)
        self.hub.kill()
        with self.assertLogs("moaiflow", "WARNING") as logged:
            self.stop.set()
            worker.result(DEADLINE)
        self.assertIn("leases will expire", logged.output[-1])


class ShutdownTests(WorkerTestCase):
    def test_running_handlers_finish_and_nothing_more_is_claimed(self) -> None:
        self.add(2)
        worker = self.start(self.blocked, concurrency=4)
        eventually(lambda: len(self.started) == 2 and self.hub.metric(WAITS) == 1)
        self.stop.set()
        eventually(lambda: self.hub.metric(WAITS) == 0)
        self.alice.add_task("too late")
        self.proceed.set()
        worker.result(DEADLINE)
        self.assertEqual(self.states(), [("completed", 0), ("completed", 0), ("ready", 0)])

    def test_tasks_that_outlast_the_grace_period_are_released(self) -> None:
        self.add(2)
        worker = self.start(self.blocked, concurrency=2, grace_ms=100)
        eventually(lambda: len(self.started) == 2)
        self.stop.set()
        worker.result(DEADLINE / 2)
        self.assertEqual([lease.attempt for lease in self.alice.claim(2)], [1, 1])

    def test_a_task_that_arrives_during_the_shutdown_is_released(self) -> None:
        def intercept(path, _body, forward):
            response = forward()
            self.stop.set()
            return response

        self.add(1)
        self.start(self.blocked, self.via(Relay(self, self.hub.port, intercept))).result(DEADLINE)
        self.assertEqual((self.started, self.states()), ([], [("ready", 0)]))

    def test_end_waits_stops_a_worker(self) -> None:
        worker = self.start(print)
        eventually(lambda: self.hub.metric(WAITS) == 1)
        self.swarm.hub.end_waits()
        worker.result(DEADLINE)
        eventually(lambda: self.hub.metric(WAITS) == 0)


class SignalTests(WorkerTestCase):
    # The handler finishes when the key "go" is set.
    PROGRAM = """
def handle(task):
    bob.state.increment("started")
    while not bob.state.value("go"):
        time.sleep(0.02)

bob = moaiflow.Hub(sys.argv[1]).swarm().join("bob")
bob.work(handle, concurrency=2, grace_ms=600_000)
assert signal.getsignal(signal.SIGTERM) == signal.SIG_DFL
"""
    # A process inherits blocked and ignored signals from the test runner.
    PRELUDE = """
import asyncio, signal, sys, time, moaiflow
signal.pthread_sigmask(signal.SIG_SETMASK, [])
signal.signal(signal.SIGINT, signal.default_int_handler)
signal.signal(signal.SIGTERM, signal.SIG_DFL)
"""

    def interrupt_worker(self, number: int) -> subprocess.Popen:
        """Starts a worker with one task, sends a signal, and waits until the worker has stopped claiming."""
        self.alice.state.delete("go")
        self.alice.state.delete("started")
        self.add(1)
        command = [sys.executable, "-B", "-c", self.PRELUDE + self.PROGRAM, f"http://127.0.0.1:{self.hub.port}"]
        worker = subprocess.Popen(command, cwd=os.path.dirname(__file__))
        self.addCleanup(worker.wait)
        self.addCleanup(worker.kill)
        eventually(lambda: self.swarm.state.value("started") and self.hub.metric(WAITS) == 1, DEADLINE)
        worker.send_signal(number)
        eventually(lambda: self.hub.metric(WAITS) == 0)
        return worker

    def test_a_signal_lets_the_running_task_finish(self) -> None:
        for number in (signal.SIGINT, signal.SIGTERM):
            worker = self.interrupt_worker(number)
            self.alice.state.set("go", True)
            self.assertEqual(worker.wait(DEADLINE), 0)
        self.assertEqual(self.states(), [("completed", 0)] * 2)

    def test_a_second_signal_skips_the_grace_period(self) -> None:
        worker = self.interrupt_worker(signal.SIGTERM)
        worker.send_signal(signal.SIGTERM)
        self.assertEqual(worker.wait(DEADLINE), 0)
        self.assertEqual(self.states(), [("ready", 0)])


class SyncOnlyTests(WorkerTestCase):
    def test_an_async_handler_is_rejected(self) -> None:
        async def handle(_task) -> None:
            pass

        with self.assertRaisesRegex(TypeError, "use AsyncHub"):
            self.bob.work(handle, until_empty=True)

    def test_the_programs_signal_handler_stays_in_place(self) -> None:
        self.addCleanup(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, print))
        self.add(1)
        self.bob.work(lambda _: signal.getsignal(signal.SIGTERM) is print, until_empty=True)
        self.assertEqual(self.results(), [True])

    def test_a_forked_child_can_be_terminated(self) -> None:
        def handle(_task) -> int:
            if (child := os.fork()) == 0:
                signal.pthread_sigmask(signal.SIG_SETMASK, [])
                signal.raise_signal(signal.SIGTERM)
                os._exit(0)
            return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

        self.add(1)
        self.bob.work(handle, until_empty=True)
        self.assertEqual(self.results(), [-signal.SIGTERM])


if __name__ == "__main__":
    unittest.main()
