"""Reading the results of tasks, and their retention."""

import pickle

import pytest
from moaiflow import HubError, TaskExpired, TaskNotCompleted
from real_hub import SharedHubTests, eventually


class ResultTests(SharedHubTests):
    def complete(self, result) -> str:
        return self.alice.complete(self.alice.add_task(0, lease_ms=60_000)["lease"]["token"], result)["id"]

    def test_a_result_or_the_reason_why_there_is_none(self) -> None:
        ready, cancelled, dead = self.alice.add_plan([{"payload": n} for n in range(3)])
        self.alice.cancel(cancelled)
        self.alice.fail(self.alice.take(dead).token, "no input", retry=False)
        for task, message in [(ready, "ready.*wait_ms"), (cancelled, "cancelled"), (dead, "dead.*no input")]:
            with self.assertRaises(TaskNotCompleted) as raised:
                self.swarm.result(task, wait_ms=1)
            self.assertRegex(str(pickle.loads(pickle.dumps(raised.exception))), message)
        with self.assertRaisesRegex(HubError, "unknown_task") as raised:
            self.swarm.result(99)
        self.assertNotIsInstance(raised.exception, TaskExpired)
        self.assertEqual([self.swarm.result(self.complete(value)) for value in (0, None)], [0, None])

    def test_an_expired_task_says_so(self) -> None:
        self.swarm.hub.create_swarm("default", {"limits": {"finished_tasks": 1, "finished_task_ms": 1}})
        first = self.complete("old")
        with self.assertLogs("moaiflow", "WARNING"):
            eventually(lambda: self.complete("new") and self.swarm.task(first) is None)
        for reference in (first, 1):
            self.assertRaises(TaskExpired, self.swarm.result, reference)

    def test_prune_removes_dead_tasks_on_request(self) -> None:
        self.alice.fail(self.alice.add_task(0, lease_ms=60_000)["lease"]["token"], "no", retry=False)
        ended = self.swarm.task(1)["ended_at"]
        self.assertEqual([self.alice.prune(ended), self.alice.prune(ended, dead=True)], [0, 1])

    @pytest.mark.slow
    def test_twelve_thousand_fresh_results_are_kept(self) -> None:
        for _ in range(12):
            self.alice.add_plan([{"payload": n} for n in range(1000)])
            tasks = self.alice.claim(1000, lease_ms=600_000)
            self.alice.complete_many([{"token": task.token, "result": "ok"} for task in tasks])
        self.assertEqual((self.swarm.result(1), self.swarm.overview()["counts"]["completed"]), ("ok", 12_000))
