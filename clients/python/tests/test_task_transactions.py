"""A task's completion commits a transaction's function, or writes with checks."""

import logging
import threading
from collections.abc import Callable

from moaiflow import DocumentWrite, Edit, Hub, HubError, Lease, Transaction
from real_hub import SharedHubTests, eventually
from relay import Relay

APPEND = DocumentWrite.edit("log", Edit.append("", "entry"))


class TaskTransactionTests(SharedHubTests):
    def setUp(self) -> None:
        super().setUp()
        self.task = self.alice.add_task("survey")["id"]
        self.seen: list[int] = []

    def interfered(self, tx: Transaction) -> int:
        """Writes nothing. Its first run is outdated before the commit."""
        self.seen.append(tx.read("n", default=0))
        if len(self.seen) == 1:
            self.bob.state.increment("n")
        return self.seen[-1]

    def recording(self, tx: Transaction) -> int:
        tx.edit("report", initial={"findings": []})["findings"].append("tides")
        return self.interfered(tx)

    def test_only_the_function_repeats_and_its_return_value_is_the_result(self) -> None:
        handled = []

        def handle(lease: Lease) -> Callable[[Transaction], int]:
            handled.append(lease.attempt)
            return self.recording

        with self.assertNoLogs("moaiflow", logging.WARNING):
            self.alice.work(handle, until_empty=True)
        self.assertEqual((handled, self.seen, self.swarm.result(self.task)), ([1], [0, 1], 1))
        report = self.swarm.state.read("report")
        self.assertEqual(report.value, {"findings": ["tides"]})
        self.assertEqual(report.revision, self.swarm.task_history(self.task)["events"][0]["revision"])

    def test_a_function_that_writes_nothing_is_still_checked(self) -> None:
        self.bob.register()
        with self.alice.working(self.alice.claim()[0]) as work:
            work.complete(self.interfered, messages=[{"to": "bob", "body": "done"}])
        self.assertEqual((self.seen, self.swarm.result(self.task)), ([0, 1], 1))
        self.assertEqual([message["body"] for message in self.bob.receive()], ["done"])

    def test_a_returned_function_outlasts_an_outage(self) -> None:
        failures = {"read": 2, "complete": 2}

        def intercept(path: str, _body: dict, forward: Callable[[], bytes | None]) -> bytes | None:
            response = forward()
            name = path.rpartition("/")[2]
            failures[name] = failures.get(name, 0) - 1
            return None if failures[name] >= 0 else response

        with Hub(Relay(self, self.hub.port, intercept).url, patience=0) as hub:
            hub.swarm().join("alice").work(lambda _: self.recording, until_empty=True)
        self.assertEqual((self.swarm.task(self.task)["attempt"], self.seen), (1, [0, 1]))
        self.assertEqual(self.swarm.state.value("report"), {"findings": ["tides"]})

    def test_after_a_failed_check_the_agent_still_holds_the_task(self) -> None:
        token = self.alice.claim()[0].token
        self.bob.state.increment("n")
        stale = {"state_key": "n", "check": 0}
        self.assertRaisesRegex(HubError, "check_failed", self.alice.complete, token, writes=[APPEND], checks=[stale])
        (outcome,) = self.alice.complete_many([{"token": token, "checks": [stale]}])
        self.assertEqual(outcome["error"]["code"], "check_failed")
        self.assertRaises(ValueError, self.alice.complete, token, self.recording, writes=[APPEND])
        self.alice.complete(token, writes=[APPEND], checks=[self.alice.state.read("n")])
        self.assertEqual(self.swarm.state.value("log"), ["entry"])

    def test_a_handler_that_completes_its_own_task_causes_no_warning(self) -> None:
        self.alice.add_task("many")

        def handle(lease: Lease) -> object:
            if lease.payload == "many":
                return self.alice.complete_many([{"token": lease.token, "result": 1, "writes": [APPEND]}])
            with self.hub.client as other:
                return other.swarm().join("alice").complete(lease.token, 1, writes=[APPEND])

        with self.assertNoLogs("moaiflow", logging.WARNING):
            self.alice.work(handle, until_empty=True)
        self.assertEqual([task["result"] for task in self.swarm.tasks()], [1, 1])
        self.assertEqual(self.swarm.state.value("log"), ["entry", "entry"])

    def test_a_renewal_after_the_handler_has_completed_its_task_causes_no_warning(self) -> None:
        self.hold_time()
        self.alice.add_task("survey")
        refused = threading.Event()

        def intercept(path: str, _body: dict, forward: Callable[[], bytes | None]) -> bytes | None:
            response = forward()
            if path.endswith("/renew") and b"wrong_state" in (response or b""):
                refused.set()
            return response

        def handle(lease: Lease) -> None:
            self.alice.complete(lease.token, "done")
            eventually(refused.is_set, seconds=120)

        with Hub(Relay(self, self.hub.port, intercept).url) as hub, self.assertNoLogs("moaiflow", logging.WARNING):
            hub.swarm().join("alice").work(handle, until_empty=True, lease_ms=300)
        self.assertEqual([task["result"] for task in self.swarm.tasks()], ["done"])

    def test_an_error_after_the_completion_is_logged_and_the_task_stays_completed(self) -> None:
        with self.assertLogs("moaiflow", logging.WARNING) as logs:
            self.alice.work(lambda lease: self.alice.complete(lease.token, 1)["missing"], until_empty=True)
        self.assertEqual([record.getMessage() for record in logs.records], [
            f"the handler of task {self.task} failed after it had completed the task"])
        self.assertEqual(self.swarm.result(self.task), 1)
