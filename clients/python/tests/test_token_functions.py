"""A client whose token is a function. async_tests/test_shared.py also runs these."""

import contextlib
import queue
import tempfile
import threading
import time
import unittest
from collections.abc import Callable

import pytest
from moaiflow import CopyStatus, Hub, HubError, Lease, Unreachable
from real_hub import RealHub, eventually, together

pytestmark = pytest.mark.essential


class Login:
    """A token function that returns the same token until the test replaces it."""

    def __init__(self, token: str | None) -> None:
        self.token = token
        self.calls = 0

    def __call__(self) -> str | None:
        self.calls += 1
        return self.token

    def wait_for_calls(self, count: int) -> None:
        total = self.calls + count
        eventually(lambda: self.calls >= total)


class TokenFunctionTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.hub = RealHub()
        cls.addClassCleanup(cls.hub.close)
        cls.admin = cls.hub.admin()
        cls.addClassCleanup(cls.admin.close)
        eventually(cls.requires_tokens)

    @classmethod
    def requires_tokens(cls) -> bool:
        with contextlib.suppress(HubError), contextlib.closing(cls.hub.client) as client:
            return not client.swarms()
        return True

    def setUp(self) -> None:
        self.issued = []
        self.key = self.id()
        self.boss = self.admin.swarm().join("boss")

    def issue(self) -> str:
        self.issued.append(self.admin.create_token("agent", agent="ann"))
        return self.issued[-1]["token"] + "\n"

    def revoke(self) -> None:
        self.admin.revoke_token(self.issued[-1]["id"])

    def join(self, token, **options):
        client = Hub(self.hub.url, token=token, **options)
        self.addCleanup(client.close)
        return client.swarm().join("ann")

    def test_concurrent_requests_share_one_call_for_each_token(self) -> None:
        ann = self.join(self.issue)
        self.assertEqual(self.issued, [])
        for count in (1, 2):
            together(*[lambda: ann.state.increment(self.key)] * 8)
            self.assertEqual((len(self.issued), ann.state.value(self.key)), (count, 8 * count))
            self.revoke()

    def test_a_second_401_is_final(self) -> None:
        tokens = ["wrong"] * 5
        self.assertRaisesRegex(HubError, "401", self.join(tokens.pop).state.value, self.key)
        self.assertEqual(len(tokens), 3)

    def test_a_copy_and_a_stream_continue(self) -> None:
        ann = self.join(self.issue)
        copy = ann.state.copy(self.key, "counter", initial=0)
        with contextlib.closing(ann.state.follow()) as batches:
            next(batches)
            self.revoke()
            with copy.edit() as draft:
                draft.value += 1
            copy.flush()
            self.assertEqual(next(batch for batch in batches if batch.changes).changes[0].key, self.key)
        self.assertEqual((copy.value, len(self.issued)), (1, 2))

    def test_a_session_continues_until_another_replaces_it(self) -> None:
        ann = self.join(self.issue)
        ann.register()
        events = ann.session()
        next(events)
        self.revoke()
        self.boss.register()
        self.assertIn("boss", (data.get("agent_id") for _, _, data in events))
        with contextlib.closing(ann.session()) as newer:
            next(newer)
            together(lambda: list(events), seconds=30)

    def test_a_worker_continues(self) -> None:
        tasks = [self.boss.add_task(number)["id"] for number in range(3)]
        self.join(self.issue).work(lambda _: self.revoke(), until_empty=True, handle_signals=False)
        self.assertEqual([self.boss.swarm.task(id)["state"] for id in tasks], ["completed"] * 3)

    @pytest.mark.real_time
    def test_a_wait_outlasts_several_tokens(self) -> None:
        lifetimes = [None, 1500, 1500]
        ann = self.join(lambda: self.admin.create_token("agent", agent="ann", expires_in_ms=lifetimes.pop())["token"])
        self.assertEqual((ann.claim(1, wait_ms=4000), lifetimes), ([], []))

    def test_a_copy_keeps_its_edits_while_the_function_raises(self) -> None:
        tokens = [self.issue()]
        copy = self.join(tokens.pop).state.copy(self.key)
        statuses = queue.SimpleQueue()
        copy.on_status(statuses.put)
        self.revoke()
        while (status := statuses.get(timeout=30)).error is None:
            self.assertFalse(status.connected)
        self.assertRegex(str(status.error), "the token function failed with IndexError")
        copy.append_text("/text", "kept")
        self.assertEqual(statuses.get(timeout=30).pending_edits, 1)
        tokens.append(self.issue())
        copy.flush()
        self.assertEqual((copy.value, copy.status.connected, copy.unsent_edits), ({"text": "kept"}, True, None))

    def test_a_function_that_fails_or_hangs_is_a_connection_error(self) -> None:
        released = threading.Event()
        self.addCleanup(released.set)
        for function, timeout, message in (
                ([].pop, 30, "IndexError"), (dict, 30, "must be a string"), (released.wait, 0.05, "did not return")):
            ann = self.join(function, patience=0, timeout=timeout)
            self.assertRaisesRegex(Unreachable, f"the token function .*{message}", ann.state.value, self.key)

    def test_a_copy_shows_why_it_has_no_token_and_then_continues(self) -> None:
        login = Login(self.issue())
        copy = self.join(login).state.copy(self.key)
        for token, problem in ((None, "must be a string"), ("", "needs a token"), (login.token, "no such token")):
            login.token = token
            self.revoke()
            eventually(lambda problem=problem: problem in str(copy.status.error))
            copy.append_text("/text", "a")
            self.assertEqual((copy.status.connected, copy.status.pending_edits), (False, 1))
            login.token = self.issue()
            copy.flush()
            self.assertEqual(copy.status, CopyStatus(True, 0, 0, None))
        self.assertEqual(self.boss.state.value(self.key), {"text": "aaa"})

    def test_the_retries_of_a_copy_slow_down_and_keep_one_status(self) -> None:
        login = Login(self.issue())
        copy = self.join(login).state.copy(self.key)
        self.revoke()
        eventually(lambda: copy.status.error)
        status = copy.status
        started = time.monotonic()
        login.wait_for_calls(5)
        self.assertGreater(time.monotonic() - started, 0.5)
        self.assertEqual(copy.status, status)

    def test_edits_that_are_refused_while_the_stream_is_open_are_sent_again(self) -> None:
        login = Login(self.issue())
        ann = self.join(login)
        copy = ann.state.copy(self.key)
        valid = login.token
        login.token = "wrong"
        # The stream keeps its valid token, and only the requests get the wrong one.
        ann.swarm.hub._tokens.current = None
        copy.append_text("/text", "kept")
        eventually(lambda: copy.status.error)
        self.assertEqual((copy.status.connected, copy.status.error.status), (True, 401))
        self.assertRaisesRegex(HubError, "401", ann.state.copy, "another")
        login.token = valid
        copy.flush()
        self.assertEqual((copy.status.error, self.boss.state.value(self.key)), (None, {"text": "kept"}))

    def test_only_a_copy_with_a_store_opens_without_a_valid_token(self) -> None:
        login = Login("wrong")
        ann = self.join(login, patience=600)
        self.assertRaisesRegex(HubError, "401", ann.state.copy, self.key)
        with tempfile.TemporaryDirectory() as folder, contextlib.closing(
                ann.state.copy(self.key, initial={"n": 1}, store=folder)) as copy:
            eventually(lambda: copy.status.error)
            login.token = self.issue()
            copy.flush()
        self.assertEqual(self.boss.state.value(self.key), {"n": 1})

    def test_flush_and_close_raise_the_401_after_the_patience(self) -> None:
        ann = self.join(Login(self.issue()), patience=1)
        copy = ann.state.copy(self.key)
        self.revoke()
        eventually(lambda: copy.status.error)
        copy.append_text("/text", "kept")
        self.assertRaisesRegex(HubError, "401", copy.flush)
        copy.append_text("/text", "!")
        self.assertRaisesRegex(HubError, "401", copy.close)
        self.assertEqual(vars(copy.unsent_edits), {"count": 2, "value": {"text": "kept!"}, "confirmed": {}})

    def test_a_refused_fixed_token_stops_a_copy_and_a_worker(self) -> None:
        ann = self.join(self.issue())
        copy = ann.state.copy(self.key)
        task = self.boss.add_task("revoke")["id"]
        self.addCleanup(self.boss.cancel, task)
        self.assertRaisesRegex(HubError, "401", ann.work, lambda _: self.revoke(), handle_signals=False)
        eventually(lambda: copy.status.error)
        self.assertRaisesRegex(HubError, "401", copy.append_text, "/text", "more")

    def outlast_refusals(self, login: Login, *functions: Callable[[], object]) -> None:
        """Runs the functions, and gives `login` a valid token once the hub has refused several of its results."""
        def recover() -> None:
            eventually(lambda: login.calls > 1)
            login.wait_for_calls(4)
            login.token = self.issue()

        together(recover, *functions, seconds=60)

    def test_a_stream_outlasts_refused_tokens(self) -> None:
        login = Login(self.issue())
        self.boss.state.increment(self.key)
        with contextlib.closing(self.join(login).state.follow(prefix=self.key)) as batches:
            next(batches)
            self.revoke()

            def write() -> None:
                eventually(lambda: len(self.issued) == 2)
                self.boss.state.increment(self.key)

            self.outlast_refusals(login, write, lambda: self.assertEqual(next(batches).changes[0].key, self.key))

    def test_a_worker_keeps_its_result_and_claims_again_after_refused_tokens(self) -> None:
        login = Login(self.issue())
        tasks = [self.boss.add_task(number)["id"] for number in range(2)]

        def handle(task: Lease) -> int:
            if task.payload == 0:
                self.revoke()
            return task.payload

        self.outlast_refusals(login, lambda: self.join(login).work(handle, until_empty=True, handle_signals=False))
        self.assertEqual([self.outcome(id) for id in tasks], [("completed", 0, []), ("completed", 1, [])])

    def test_an_idle_worker_outlasts_refused_tokens(self) -> None:
        login = Login(self.issue())
        stop = threading.Event()
        self.addCleanup(stop.set)

        def add_tasks() -> None:
            self.boss.swarm.result(self.boss.add_task("before")["id"], wait_ms=30_000)
            self.revoke()
            self.boss.swarm.result(self.boss.add_task("after")["id"], wait_ms=30_000)
            stop.set()

        self.outlast_refusals(
            login, add_tasks, lambda: self.join(login).work(lambda _: None, stop=stop, handle_signals=False))

    def test_the_transaction_of_a_handler_outlasts_refused_tokens(self) -> None:
        login = Login(self.issue())
        task = self.boss.add_task("revoke")["id"]

        def handle(_: Lease) -> Callable[[object], str]:
            self.revoke()
            return lambda _: "done"

        self.outlast_refusals(login, lambda: self.join(login).work(handle, until_empty=True, handle_signals=False))
        self.assertEqual(self.outcome(task), ("completed", "done", []))

    def outcome(self, id: int) -> tuple[str, object, list[object]]:
        task = self.boss.swarm.task(id)
        return task["state"], task["result"], task["failures"]

    def test_a_lease_and_a_reservation_are_renewed_after_refused_tokens(self) -> None:
        login = Login(self.issue())
        ann = self.join(login)
        task = ann.add_task("held", lease_ms=9000)
        with ann.working(task) as work, ann.locked(names=[self.key], lease_ms=9000):
            expiry = next(self.boss.swarm.reservations())["expires_at"]
            self.revoke()
            self.outlast_refusals(login)
            eventually(lambda: next(self.boss.swarm.reservations())["expires_at"] > expiry)
            self.assertFalse(work.lost)
