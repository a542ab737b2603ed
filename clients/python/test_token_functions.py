"""A client whose token is a function. async_tests/test_shared.py also runs these."""

import contextlib
import queue
import threading
import unittest

import pytest
import use_package  # noqa: F401

# isort: split
from moaiflow import Hub, HubError, Unreachable
from real_hub import RealHub, eventually, together

pytestmark = pytest.mark.essential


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
        self.assertFalse(statuses.get(timeout=30).connected)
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

    def test_a_stopped_copy_shows_its_value_and_its_unsent_edits(self) -> None:
        tokens = [self.issue()]
        copy = self.join(tokens.pop).state.copy(self.key)
        self.revoke()
        copy.append_text("/text", "kept")
        tokens += ["wrong"] * 10
        self.assertRaisesRegex(HubError, "401", copy.flush)
        self.assertRaisesRegex(HubError, "401", copy.append_text, "/text", "more")
        self.assertRaisesRegex(HubError, "401", copy.close)
        self.assertEqual(vars(copy.unsent_edits), {"count": 1, "value": {"text": "kept"}, "confirmed": {}})
        self.assertEqual((copy.value, copy.status.error.status), ({"text": "kept"}, 401))
