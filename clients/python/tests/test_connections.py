"""A connection belongs to one process and one request, and is looked at before it is used again."""

import concurrent.futures
import contextlib
import functools
import multiprocessing
import os
import pickle
import signal
import socket
import threading
import time
import traceback
import unittest
from collections.abc import Callable

import moaiflow
import pytest
from impostor import answer, impostor, in_turn
from moaiflow import Answer, Hub, HubError, Lease, LeaseLost, Member, Swarm, Unreachable
from moaiflow._sync.transport import _is_quiet
from real_hub import HubTests, RealHub, eventually, together

VERSION = {"state_key": "n", "value": 1, "version": 1, "timestamp": "2026-01-01T00:00:00Z", "agent_id": "ann"}


def forked(function: Callable[[], object]) -> Callable[[], None]:
    """Runs a function in a process that is forked now; returns what waits for it, and fails if it did."""
    process = os.fork()
    if process == 0:
        try:
            function()
        except BaseException:  # noqa: BLE001, this process ends with it
            traceback.print_exc()
            os._exit(1)
        os._exit(0)

    def wait() -> None:
        _, status = os.waitpid(process, 0)
        assert status == 0, "the forked process failed; it says why above"

    return wait


def count(swarm: Swarm, name: str, times: int) -> int:
    """What a worker of another process does."""
    worker = swarm.join(name)
    for number in range(times):
        worker.state.increment("count")
        worker.state.set(name, number)
        assert worker.state.value(name) == number
    return os.getpid()


def refused(member: Member) -> None:
    member.state.add("text", 1)


def unreachable(member: Member) -> None:
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        Hub(f"http://127.0.0.1:{nobody.getsockname()[1]}", patience=0).swarms()


@unittest.skipUnless(hasattr(os, "fork"), "this system forks no processes")
class ForkTests(HubTests):
    @pytest.mark.essential
    def test_forked_workers_get_their_own_answers(self) -> None:
        """while the process that they come from, and another thread of it, go on asking"""
        count(self.swarm, "parent", 1)
        waits = [forked(functools.partial(count, self.swarm, f"child-{number}", 50)) for number in range(3)]
        here = [functools.partial(count, self.swarm, name, 50) for name in ("parent", "thread")]
        together(*here, *waits)
        self.assertEqual(self.swarm.state.value("count"), 251)

    def test_a_connection_of_the_parent_outlives_the_child(self) -> None:
        """that closes it, and ends"""
        self.alice.state.set("n", 1)
        sock = self.swarm.hub._runtime.transport._local.connection.sock
        forked(lambda: (self.alice.state.set("n", 2), self.swarm.hub.close()))()
        self.assertEqual(self.alice.state.value("n"), 2)
        self.assertIs(self.swarm.hub._runtime.transport._local.connection.sock, sock)

    def test_each_process_reads_the_whole_of_a_stream(self) -> None:
        """that was opened before they parted"""
        news = self.swarm.state.follow()
        self.addCleanup(news.close)
        self.alice.state.set("n", 0)
        next(news)

        def read() -> None:
            seen: list[int] = []
            while not seen or seen[-1] < 21:
                seen += [change.revision for change in next(news).changes]
            assert seen == list(range(2, 22)), seen

        wait = forked(read)
        # Both read from now on, whoever comes first.
        together(read, wait, lambda: [self.alice.state.set(f"n{number}", 0) for number in range(20)])

    def test_a_child_does_not_end_its_parents_task(self) -> None:
        """§9.3 neither by leaving the block, nor by leaving the program"""
        self.hold_time()
        self.alice.add_task("long")
        lease = self.bob.claim(lease_ms=900)[0]

        try:
            with self.bob.working(lease):
                for ending in (SystemExit(), ValueError()):
                    process = os.fork()
                    if process == 0:
                        raise ending
                    os.waitpid(process, 0)
                    self.assertEqual(self.swarm.task(lease.id)["state"], "leased")
                process = os.fork()
                if process != 0:
                    os.waitpid(process, 0)
                    self.assertEqual(self.swarm.task(lease.id)["state"], "leased")
        except (SystemExit, ValueError):
            os._exit(0)
        if process == 0:
            os._exit(0)
        self.assertEqual(self.swarm.task(lease.id)["state"], "completed")

    def test_a_child_does_not_give_back_its_parents_lock(self) -> None:
        """§9.8 neither by leaving the block, nor by leaving the program"""
        process = -1
        try:
            with self.alice.locked("src"):
                for ending in (SystemExit(), None):
                    process = os.fork()
                    if process == 0:
                        if ending is not None:
                            raise ending
                        break
                    os.waitpid(process, 0)
                    self.assertEqual(len(list(self.swarm.reservations())), 1)
        except SystemExit:
            os._exit(0)
        if process == 0:
            os._exit(0)
        self.assertEqual(list(self.swarm.reservations()), [])

    def test_a_child_hears_that_the_lease_is_lost(self) -> None:
        """§9.3 though no thread renews it there"""
        self.hold_time()
        self.alice.add_task("taken away")
        lease = self.bob.claim(lease_ms=900)[0]

        def notice() -> None:
            work.check()
            assert not work.lost
            self.alice.cancel(lease.id)
            eventually(lambda: work.lost)
            with self.assertRaises(LeaseLost):
                work.check()

        with self.assertRaises(LeaseLost), self.assertLogs("moaiflow", "WARNING"), self.bob.working(lease) as work:
            forked(notice)()
            eventually(lambda: work.lost)

    @pytest.mark.real_time
    def test_threads_that_beat_are_no_matter_of_a_child(self) -> None:
        """a process forked in the block leaves it at once, though the thread's locks may be held"""
        with self.alice.alive(heartbeat_interval_ms=3000):
            for _ in range(20):
                process = os.fork()
                if process == 0:
                    break
                os.waitpid(process, 0)
        if process == 0:
            os._exit(0)


class ProcessTests(HubTests):
    @pytest.mark.slow
    def test_clients_go_to_other_processes(self) -> None:
        """that are started anew, as on macOS and Windows, and from Python 3.14 on by default; errors come back"""
        count(self.swarm, "parent", 1)
        self.alice.state.set("text", "a")
        for method in multiprocessing.get_all_start_methods():
            context = multiprocessing.get_context(method)
            with self.subTest(method), concurrent.futures.ProcessPoolExecutor(2, context) as pool:
                workers = [pool.submit(count, self.swarm, f"{method}-{number}", 20) for number in range(2)]
                self.assertNotIn(os.getpid(), [worker.result(60) for worker in workers])
                with self.assertRaises(HubError) as error:
                    pool.submit(refused, self.alice).result(60)
                self.assertEqual((error.exception.status, error.exception.code), (409, "type_mismatch"))
                self.assertIn("/state/text/ops", str(error.exception))
                with self.assertRaises(Unreachable):
                    pool.submit(unreachable, self.alice).result(60)
        lost = pickle.loads(pickle.dumps(LeaseLost(409, {"code": "lease_lost", "detail": "over"})))
        self.assertEqual((type(lost), lost.code, lost.request), (LeaseLost, "lease_lost", None))


class SlowReaderTests(HubTests):
    @pytest.mark.slow
    def test_the_last_answer_of_a_connection_waits_for_its_reader(self) -> None:
        """As proxies ask for one: more than systems keep on the way, read after a while"""
        for number in range(24):
            self.alice.state.set(f"large/{number}", "x" * 500_000)
        with socket.socket() as line:
            line.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            line.connect(("127.0.0.1", self.hub.port))
            path = "/v1/swarms/default/changes?max_bytes=16777216"
            line.sendall(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n".encode())
            # Longer than the hub waits for a client's last words.
            time.sleep(2.5)
            head, _, body = b"".join(iter(lambda: line.recv(1 << 20), b"")).partition(b"\r\n\r\n")
        self.assertIn(b"200 OK", head)
        self.assertGreater(len(body), 24 * 500_000)
        self.assertTrue(body.endswith((b"}", b"}\n", b"0\r\n\r\n")))


@pytest.mark.real_time
@pytest.mark.slow
class RestTests(unittest.TestCase):
    def setUp(self) -> None:
        self.hub = RealHub("--idle-timeout-ms", "1000")
        self.addCleanup(self.hub.close)
        self.client = self.hub.client
        self.addCleanup(self.client.close)

    def test_every_call_works_after_a_pause(self) -> None:
        """in which the hub has closed the connection, with and without a key"""
        admin = self.hub.admin()
        self.addCleanup(admin.close)
        ann = admin.swarm().join("ann")
        calls = {
            "create_token": lambda: admin.create_token("observer"), "tokens": admin.tokens,
            "resolve": lambda: admin.resolve("lww", [VERSION]), "conflicts": lambda: admin.conflicts([VERSION]),
            "clear": lambda: ann.memory.clear("notes"), "increment": lambda: ann.state.increment("n"),
            "create_swarm": lambda: admin.create_swarm("lab"), "delete_swarm": lambda: admin.delete_swarm("lab"),
            "backup": lambda: admin.backup(self.hub.folder.name + "/copy"),
        }
        # No second attempt: the connection that was closed must not be taken for one that works.
        admin.patience = 0
        for name, call in calls.items():
            with self.subTest(name):
                ann.state.value("n")
                sock = admin._runtime.transport._local.connection.sock
                eventually(lambda sock=sock: not _is_quiet(sock))
                call()

    def test_who_answers_syncs_goes_on_after_a_pause(self) -> None:
        """§5.1 and through whatever else passes: a hub that is killed, an answer that it does not take"""
        swarm = self.client.swarm()
        ann, bob = swarm.join("ann"), self.hub.client.swarm().join("bob")
        answers = {"bad": Answer(base="no cursor", ops=[]), "good": Answer(base=0, ops=[{"op": "add", "element": "x"}])}
        bob.swarm.hub.patience = 0.5
        threading.Thread(target=bob.answer, args=(answers.get,), daemon=True).start()

        def answered(key: str) -> bool:
            with contextlib.suppress(HubError):
                return ann.state.sync(key, timeout_ms=500)["responders"] == ["bob"]
            return False

        with self.assertLogs("moaiflow", "WARNING") as logged:
            eventually(lambda: answered("good"))
            self.assertFalse(answered("bad"))
            rests = time.monotonic()
            eventually(lambda: time.monotonic() - rests > 2)
            eventually(lambda: answered("good"))
            self.hub.kill()
            away = time.monotonic()
            # For longer than bob has patience with a request.
            eventually(lambda: time.monotonic() - away > 2)
            self.hub.start()
            eventually(lambda: answered("good"))
        self.assertIn("bob's answer for bad was not accepted: 4", "".join(logged.output))


class HalfAnswerTests(unittest.TestCase):
    def setUp(self) -> None:
        # Whoever starts these tests may have blocked its signals, and a process inherits that.
        blocked = signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])
        self.addCleanup(signal.pthread_sigmask, signal.SIG_SETMASK, blocked)

    def test_what_comes_unasked_is_no_answer(self) -> None:
        """a connection over which something has come since is not used again"""
        values = iter(range(9))
        rest = dict.fromkeys(("crdt_type", "strategy", "version", "revision", "cursor", "timestamp", "agent_id"), 1)

        def reply() -> bytes:
            return answer(200, {"state_key": "n", "value": next(values)} | rest)

        with socket.create_server(("127.0.0.1", 0)) as server:
            def serve() -> None:
                for _ in range(2):
                    connection, _ = server.accept()
                    with connection, contextlib.suppress(ConnectionError):
                        connection.recv(65_536)
                        connection.sendall(reply())
                        sent.wait()
                        # A second answer to the first question.
                        connection.sendall(reply())
                        connection.recv(65_536)

            sent = threading.Event()
            threading.Thread(target=serve, daemon=True).start()
            hub = Hub(f"http://127.0.0.1:{server.getsockname()[1]}", patience=5)
            self.addCleanup(hub.close)
            state = hub.swarm().state
            self.assertEqual(state.value("n"), 0)
            sent.set()
            eventually(lambda: not _is_quiet(hub._runtime.transport._local.connection.sock))
            self.assertEqual(state.value("n"), 2)

    def test_an_interrupted_call_leaves_nothing_behind(self) -> None:
        """whatever stops a thread in the middle of an answer, the next one is its own"""
        class TimeLimit(Exception):
            pass

        def stop(*_: object) -> None:
            raise limit

        answers = {"/v1/tokens": {"tokens": [{"id": 1}], "next": None}, "/v1/swarms": {"swarms": [], "next": None}}

        def script(_method: str, path: str) -> bytes:
            if path.startswith("/v1/tokens"):
                time.sleep(0.3)
            return answer(200, answers[path.partition("?")[0]])

        with impostor(script) as server:
            hub = Hub(server.url)
            self.addCleanup(hub.close)
            hub.swarms()
            # The second is also what a socket raises, after which the client would ask again.
            for limit in (TimeLimit, TimeoutError):
                before = signal.signal(signal.SIGALRM, stop)
                try:
                    signal.setitimer(signal.ITIMER_REAL, 0.1)
                    with self.assertRaises(limit):
                        hub.tokens()
                finally:
                    signal.signal(signal.SIGALRM, before)
                self.assertEqual(hub.swarms(), [])

    def test_a_time_limit_of_any_form_ends_a_call(self) -> None:
        """a function with arguments of its own, a method, an object; though sockets raise the same error"""
        class Limit:
            def __call__(self, *_: object) -> None:
                raise TimeoutError("that is enough")

            def stop(self, *_: object) -> None:
                self()

        forms = [functools.partial(functools.partial(Limit.stop, Limit()), "a"), Limit().stop, Limit()]
        with impostor(lambda _method, _path: time.sleep(0.5) or answer(200, {"swarms": [], "next": None})) as server:
            hub = Hub(server.url)
            self.addCleanup(hub.close)
            for handler in forms:
                before = signal.signal(signal.SIGALRM, handler)
                try:
                    signal.setitimer(signal.ITIMER_REAL, 0.1)
                    with self.subTest(handler), self.assertRaisesRegex(TimeoutError, "that is enough"):
                        hub.swarms()
                finally:
                    signal.signal(signal.SIGALRM, before)

    def test_a_handler_may_ask_in_the_middle_of_a_call(self) -> None:
        """of a signal, as it runs in the thread that it stops"""
        heard: list[list[str]] = []
        script = lambda _method, path: (  # noqa: E731
            time.sleep(0.3) or answer(200, {"tokens": [], "next": None}) if path.startswith("/v1/tokens")
            else answer(200, {"swarms": [{"swarm": "default"}], "next": None}))
        with impostor(script) as server:
            hub = Hub(server.url)
            self.addCleanup(hub.close)
            before = signal.signal(signal.SIGALRM, lambda *_: heard.append(hub.swarms()))
            try:
                signal.setitimer(signal.ITIMER_REAL, 0.1)
                self.assertEqual(hub.tokens(), [])
            finally:
                signal.signal(signal.SIGALRM, before)
            self.assertEqual(heard, [["default"]])


@pytest.mark.real_time
class RenewalTests(HubTests):
    def test_a_page_in_the_hubs_place_loses_no_lease(self) -> None:
        """§9.3 only the hub says that it is over"""
        self.alice.add_task("long")
        lease = self.bob.claim(lease_ms=60_000)[0]
        with impostor(in_turn(answer(404, type=""))) as server:
            hub = Hub(server.url, patience=0.1)
            self.addCleanup(hub.close)
            work = moaiflow.Work(hub.swarm().join("bob"), lease)
            self.assertGreater(work._keep_alive(), 0)
            self.assertFalse(work.lost)

    def test_a_lock_is_renewed_on_after_every_error_that_passes(self) -> None:
        """§9.9 until the hub says that it is over"""
        renewals = in_turn(
            answer(404, "404 page not found", "text/plain"), answer(500, {"code": "internal", "detail": "?"}),
            *[answer(503, {"code": "disk_full", "detail": "no room"}, Retry_After="0")] * 9, None,
            *[answer(200, {"expires_at": ""})] * 3, answer(409, {"code": "reservation_lost", "detail": "it is over"}))

        def script(method: str, path: str) -> bytes | None:
            if path.endswith("/renew"):
                return renewals(method, path)
            return answer(200, {"token": "1.1", "released": True})

        with impostor(script) as server:
            hub = Hub(server.url, patience=0.1)
            self.addCleanup(hub.close)
            with hub.swarm().join("ann").locked("src", lease_ms=300):
                eventually(lambda: not any(thread.name == "moaiflow-ann-lock" for thread in threading.enumerate()))
            self.assertEqual(sum(asked.endswith("/renew") for asked in server.asked), 16)


class EndingTests(unittest.TestCase):
    @pytest.mark.real_time
    def test_nobody_waits_for_a_hub_that_is_away_to_get_out_of_a_block(self) -> None:
        """whether it refuses connections or says nothing, and however patient the client is"""
        lease = Lease("1", None, "low", 1, "1.1", "", 300)
        blocks: dict[str, Callable[[Member], contextlib.AbstractContextManager[object]]] = {
            "/heartbeat": Member.alive, "/reservations/renew": lambda ann: ann.locked("src", lease_ms=300),
            "/tasks/1/renew": lambda ann: ann.working(lease),
        }
        for beat, block in blocks.items():
            for is_silent in (False, True):
                with self.subTest(beat, is_silent=is_silent):
                    self.assertLess(self.leaving(block, beat, is_silent), 10)

    def leaving(self, block: Callable, beat: str, is_silent: bool) -> float:
        """Seconds that it takes to leave a block with Ctrl-C whose hub has gone before the first beat."""
        is_away, is_over = threading.Event(), threading.Event()

        def script(_method: str, path: str) -> bytes | None:
            if path.endswith(beat):
                is_away.set()
            if not is_away.is_set():
                return answer(200, {"incarnation": 1, "token": "1.1"})
            if is_silent:
                is_over.wait()
            return None

        with impostor(script) as server:
            hub = Hub(server.url, patience=20, timeout=20)
            self.addCleanup(hub.close)
            with self.assertRaises(KeyboardInterrupt), block(hub.swarm().join("ann")):
                self.assertTrue(is_away.wait(30))
                begun = time.monotonic()
                raise KeyboardInterrupt
            is_over.set()
            return time.monotonic() - begun


if __name__ == "__main__":
    unittest.main()
