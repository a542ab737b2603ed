"""Whoever waits for something to happen can be let go: `Hub.end_waits`."""

import asyncio
import concurrent.futures
import os
import signal
import subprocess
import sys
import threading
import time
import unittest

import pytest
from impostor import answer, impostor
from moaiflow import Hub, Lease, WaitEnded
from real_hub import HubTests, eventually

PROGRAM = """
import asyncio
import sys

from moaiflow import Hub


async def main() -> None:
    hub = Hub(sys.argv[1])
    alice = hub.swarm().join("alice")
    news = hub.swarm().state.follow(since="head")
    try:
        await asyncio.gather(asyncio.to_thread(next, news), asyncio.to_thread(alice.claim, wait_ms=600_000))
    finally:
        hub.end_waits()


asyncio.run(main())
"""


class WaitTests(HubTests):
    def waiting(self, posts: int) -> None:
        """Waits until the hub has so many requests that it does not answer."""
        eventually(lambda: self.hub.metric('http_server_active_requests{http_request_method="POST"}') == posts)

    @pytest.mark.real_time
    def test_every_wait_ends_and_nothing_else_does(self) -> None:
        """§9.2 who was let go gets no task; §9.3 a lease is renewed on, and its task completed"""
        self.alice.register()
        held = self.alice.add_task("held", lease_ms=3000)
        self.bob.lock("src", lease_ms=600_000)
        now, late = self.swarm.status()["cursor"], {"wait_ms": 600_000}
        news, log = self.swarm.state.follow(now), self.swarm.follow_log(now)
        calls = [
            lambda: list(news), lambda: list(log), lambda: self.alice.answer(lambda _key: None),
            lambda: self.alice.claim(**late), lambda: self.alice.receive(**late),
            lambda: self.alice.lock("src", lease_ms=1_000, **late), lambda: self.alice.ask_person("Well?", **late),
            lambda: self.alice.wait(key="n", **late), lambda: self.swarm.task(held["id"], **late),
            lambda: self.swarm.state.read("n", at_least=1_000, **late),
        ]
        hub = self.swarm.hub
        pool = concurrent.futures.ThreadPoolExecutor(len(calls))
        self.addCleanup(pool.shutdown)
        self.addCleanup(hub.end_waits)
        waits = [pool.submit(call) for call in calls]
        with self.alice.working(held) as work:
            eventually(lambda: len(hub._runtime.waits._interrupts) == len(calls))
            self.waiting(posts=3)
            with self.assertNoLogs("moaiflow"):
                hub.end_waits()
                for wait in waits:
                    self.assertIsInstance(wait.exception(timeout=30), WaitEnded)
            for call in (*calls[2:], lambda: next(self.swarm.state.follow()), lambda: hub.backup(self.hub.folder.name)):
                with self.assertRaises(WaitEnded):
                    call()
            end = self.swarm.task(held["id"])["lease"]["expires_at"]
            eventually(lambda: self.swarm.task(held["id"])["lease"]["expires_at"] > end)
            work.complete("done")
        self.assertEqual(self.alice.claim(), [])
        self.assertEqual(self.bob.add_task("later")["state"], "ready")

    def test_a_signal_ends_the_wait_that_it_interrupts(self) -> None:
        """at the hub, or for a hub that is away"""
        blocked = signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
        self.addCleanup(signal.pthread_sigmask, signal.SIG_SETMASK, blocked)
        hubs = [self.hub.client for _ in range(2)]
        before = signal.signal(signal.SIGALRM, lambda *_: hubs.pop().end_waits())
        self.addCleanup(signal.signal, signal.SIGALRM, before)
        for _ in range(2):
            ann = hubs[-1].swarm().join("ann")
            signal.setitimer(signal.ITIMER_REAL, 0.5)
            with self.assertRaises(WaitEnded):
                ann.claim(wait_ms=600_000)
            self.hub.kill()
        self.hub.start()

    def test_ctrl_c_ends_a_program_with_asyncio(self) -> None:
        """whose threads wait, and take no task any more"""
        command = [sys.executable, "-B", "-c", PROGRAM, f"http://127.0.0.1:{self.hub.port}"]
        program = subprocess.Popen(command, cwd=os.path.dirname(__file__), stderr=subprocess.PIPE, text=True)
        self.addCleanup(program.kill)
        self.waiting(posts=1)
        eventually(lambda: self.hub.metric("moai_flow_streams") == 1)
        program.send_signal(signal.SIGINT)
        _, said = program.communicate(timeout=60)
        self.assertTrue(said.endswith("KeyboardInterrupt\n"), said)
        self.assertEqual(self.swarm.task(self.bob.add_task("later")["id"], wait_ms=200)["state"], "ready")

    def test_a_cancelled_coroutine_gives_back_what_its_thread_gets(self) -> None:
        """§9.3 no attempt is counted"""
        async def claim() -> list[Lease]:
            waiting = asyncio.ensure_future(asyncio.to_thread(self.alice.claim, wait_ms=20_000))
            try:
                return await asyncio.shield(waiting)
            except asyncio.CancelledError:
                self.bob.add_task("for nobody")
                for lease in await waiting:
                    await asyncio.to_thread(self.alice.release, lease.token)
                raise

        with self.assertRaises(asyncio.TimeoutError):
            asyncio.run(asyncio.wait_for(claim(), 0.5))
        [task] = self.swarm.tasks()
        self.assertEqual((task["state"], task["failures"]), ("ready", []))


class LastAnswerTests(unittest.TestCase):
    def test_a_reader_is_let_go_though_more_has_come(self) -> None:
        """which may take it long; it comes again"""
        entries = b"event: entry\nid: 1\ndata: {}\n\n" * 9
        with impostor(lambda _method, _path: answer(200, entries, "text/event-stream", Content_Length="")) as server:
            hub = Hub(server.url)
            log = hub.swarm().follow_log()
            next(log)
            hub.end_waits()
            with self.assertRaises(WaitEnded):
                next(log)

    @pytest.mark.real_time
    def test_what_was_taken_at_that_moment_is_returned(self) -> None:
        """§9.3 under the same key a hub gives the same, though the first answer never came"""
        lease = {"token": "1.1", "expires_at": "", "lease_ms": 1}
        task = {"id": "1", "payload": 1, "priority": "low", "attempt": 1, "lease": lease}
        is_over = threading.Event()

        def silent_once(_method: str, _path: str) -> bytes | None:
            if len(server.asked) == 1:
                is_over.wait(60)
                return None
            return answer(200, {"tasks": [task]})

        with impostor(silent_once) as server, concurrent.futures.ThreadPoolExecutor(1) as pool:
            hub = Hub(server.url)
            waiting = pool.submit(hub.swarm().join("ann").claim, wait_ms=600_000)
            eventually(lambda: server.asked)
            begun = time.monotonic()
            hub.end_waits()
            self.assertEqual([lease.token for lease in waiting.result(timeout=60)], ["1.1"])
            self.assertLess(time.monotonic() - begun, 15)
            is_over.set()
        self.assertEqual(len({headers["Idempotency-Key"] for headers in server.headers}), 1)


if __name__ == "__main__":
    unittest.main()
