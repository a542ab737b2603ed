"""A worker in a swarm that is far over its quota."""

import logging
import threading
from datetime import datetime, timedelta, timezone

from moaiflow import Hub
from real_hub import HubTests, RealHub, eventually, together


class QuotaTests(HubTests):
    def empty_hub(self) -> RealHub:
        hub = RealHub("--swarm-quota", "1MB")
        self.addCleanup(hub.close)
        return hub

    def test_a_new_worker_waits_until_the_swarm_has_room(self) -> None:
        self.bob.add_plan([{"payload": number} for number in range(40)])
        last = self.bob.add_task("last", priority="low")
        for lease in self.bob.claim(40):
            self.bob.complete(lease.token, "x" * 50_000)
        client = Hub(self.hub.url, patience=0)
        self.addCleanup(client.close)
        has_ended = threading.Event()

        def work() -> None:
            try:
                client.swarm().join("alice").work(lambda task: task.payload, until_empty=True, handle_signals=False)
            finally:
                has_ended.set()

        def make_room() -> None:
            eventually(lambda: logs.output or has_ended.is_set())
            self.bob.prune(datetime.now(timezone.utc) + timedelta(hours=1))

        with self.assertLogs("moaiflow", logging.WARNING) as logs:
            together(work, make_room)
        self.assertIn("over_limit", logs.output[0])
        self.assertEqual(self.swarm.result(last["id"]), "last")
