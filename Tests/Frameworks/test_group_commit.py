"""The concurrent saves of one LangGraph thread share a commit, also under cancellation and kills."""

import asyncio
import itertools
import subprocess
import sys
import threading
from pathlib import Path
from unittest import mock

import pytest
from counting_graph import counting_graph
from harness import Crash, HubTestCase, crash, noise
from moaiflow import HubError, Unreachable
from moaiflow._records import steps as _steps
from moaiflow._records.group_commit import GroupCommitter
from moaiflow.langgraph import SwarmSaver
from real_hub import eventually, together
from threads import config, contents, put

pytestmark = pytest.mark.essential


class GatedBatches:
    """Counts an async member's batches, and can hold the first one before or after the hub applies it."""

    def __init__(self, member):
        self._send = member.state.batch
        member.state.batch = self
        self.hold(None)

    def hold(self, moment, error=None):
        self._moment = moment
        self._error = error
        self.count = 0
        self.reached = asyncio.Event()
        self.released = asyncio.Event()

    async def _gate(self, moment):
        if moment == self._moment and not self.reached.is_set():
            self.reached.set()
            if self._error:
                raise self._error
            await self.released.wait()

    async def __call__(self, writes):
        self.count += 1
        await self._gate("before")
        outcome = await self._send(writes)
        await self._gate("after")
        return outcome


class AsyncTests(HubTestCase):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        member = self.async_member()
        self.batches = GatedBatches(member)
        self.saver = SwarmSaver(member)
        await self.start_thread()

    async def start_thread(self):
        self.thread = self.unique()
        self.first = put(SwarmSaver(self.member), config(self.thread), 1, {"n": 1})
        await self.saver.aget_tuple(config(self.thread))

    def save(self, task, value=1, channel="n"):
        return asyncio.create_task(self.saver.aput_writes(self.first, [(channel, value)], task))

    def checkpoint(self, id, value):
        return asyncio.create_task(put(mock.Mock(put=self.saver.aput), self.first, id, {"n": value}))

    def stored(self):
        return contents(SwarmSaver(self.member), self.thread)

    def stored_tasks(self):
        return [task for task, _, _ in self.stored()[-1][2]]

    async def test_a_step_of_a_graph_takes_one_commit(self):
        await counting_graph(self.saver, 20).ainvoke({"steps": []}, config(), durability="sync")
        self.assertLessEqual(self.batches.count, 23)

    async def test_a_wide_step_takes_one_commit_for_100_tasks(self):
        await asyncio.gather(*(self.save(f"{task:03}") for task in range(250)))
        self.assertEqual((self.batches.count, len(self.stored_tasks())), (3, 250))

    async def test_cancelling_any_save_at_any_moment_keeps_the_others(self):
        for moment, cancelled in itertools.product((None, "before", "after"), range(3)):
            await self.start_thread()
            self.batches.hold(moment)
            saves = [self.save("a"), self.save("b"), self.checkpoint(2, noise(999))]
            await (self.batches.reached.wait() if moment else asyncio.sleep(0))
            self.assertFalse(any(save.done() for save in saves))
            saves.pop(cancelled).cancel()
            self.batches.released.set()
            await asyncio.wait_for(asyncio.gather(*saves), 30)
            tasks = self.stored_tasks()
            found = ["a" in tasks, "b" in tasks, self.stored()[0] == (2, {"n": noise(999)}, [])]
            del found[cancelled]
            self.assertEqual(found, [True, True], (moment, cancelled))
            self.assertEqual(self.saver._committer._groups, {})

    async def test_saves_pass_a_stalled_commit_and_a_cancelled_one_that_waits_for_it(self):
        self.batches.hold("before")
        stalled = self.save("a")
        await self.batches.reached.wait()
        await asyncio.wait_for(self.save("b"), 30)
        self.batches.released.set()
        await stalled
        self.batches.hold("before")
        stalled = self.save("c")
        await self.batches.reached.wait()
        leader, follower = map(self.save, "de")
        await asyncio.sleep(0)
        leader.cancel()
        await asyncio.wait_for(follower, 30)
        stalled.cancel()
        self.assertEqual(self.stored_tasks(), ["a", "b", "e"])

    async def test_a_refusal_fails_only_its_own_save(self):
        self.swarm.set_policy({"pattern": "langgraph-checkpoints/*/bad", "writers": ["nobody"]})
        outcomes = await asyncio.gather(*map(self.save, ("a", "bad", "c")), return_exceptions=True)
        self.assertEqual([isinstance(outcome, HubError) for outcome in outcomes], [False, True, False])
        self.assertEqual(self.stored_tasks(), ["a", "c"])

    async def test_an_outage_fails_the_whole_group_but_not_the_next(self):
        self.batches.hold("before", Unreachable("no hub"))
        outcomes = await asyncio.gather(*map(self.save, "aba"), return_exceptions=True)
        self.assertEqual([isinstance(outcome, Unreachable) for outcome in outcomes], [True, True, False])
        self.assertEqual(self.stored_tasks(), ["a"])

    async def test_saves_of_the_same_record_do_not_overwrite_each_other(self):
        await asyncio.gather(self.save("a"), self.save("a", 2, "__error__"), *(self.checkpoint(n, n) for n in (3, 2)))
        self.assertEqual([id for id, _, _ in self.stored()], [3, 2, 1])
        self.assertEqual(self.stored_tasks(), ["a", "a"])

    async def test_a_save_that_only_seems_unnecessary_is_stored(self):
        await self.save("a", 1, "__error__")
        SwarmSaver(self.member).put_writes(self.first, [("__error__", 2)], "a")
        await asyncio.gather(self.save("a", 1, "__error__"), self.save("b"))
        self.assertIn(("a", "__error__", 1), self.stored()[0][2])

    async def test_a_value_that_changes_while_its_save_waits_is_stored_as_it_was(self):
        value = [1]
        saves = [self.save("a"), self.checkpoint(2, value)]
        await asyncio.sleep(0)
        value.append(2)
        await asyncio.gather(*saves)
        self.assertEqual(self.stored()[0][1], {"n": [1]})


class BlockingTests(HubTestCase):
    def save_a_step(self, interruption=None):
        """Saves writes in one thread, and then their checkpoint in another. Returns what the thread holds."""
        saver = SwarmSaver(self.observed)
        first = put(saver, config(), 1, {"n": 1})

        def once():
            self.observed.state.reset()
            interruption()

        def save_writes():
            try:
                saver.put_writes(first, [("n", 2)], "a")
            except Crash:
                self.assertIs(interruption, crash)

        def save_checkpoint():
            eventually(lambda: saver._committer._groups)
            put(saver, first, 2, {"n": 2})

        self.observed.state.reset(0 if interruption else None, once)
        with mock.patch.object(saver._committer, "_linger_seconds", 30):
            together(save_writes, save_checkpoint, seconds=20)
        return contents(SwarmSaver(self.member))

    def test_writes_and_their_checkpoint_take_one_request(self):
        self.assertEqual(self.save_a_step(), [(2, {"n": 2}, []), (1, {"n": 1}, [("a", "n", 2)])])
        self.assertEqual(self.observed.state.calls, 1)

    def test_a_save_survives_the_interruption_of_the_thread_that_leads_it(self):
        self.assertEqual(self.save_a_step(crash), [(2, {"n": 2}, []), (1, {"n": 1}, [])])

    def test_writes_wait_for_their_checkpoint_as_long_as_the_last_commit_took_within_bounds(self):
        saver = SwarmSaver(self.member)
        first = put(saver, config(), 1, {"n": 1})
        starts_and_ends = [time for duration in (0.007, 60, 0, 0) for time in (0, duration)]
        saver._committer = GroupCommitter(clock=mock.Mock(side_effect=starts_and_ends))
        with mock.patch.object(_steps, "linger", wraps=_steps.linger) as linger:
            for task in "abcd":
                saver.put_writes(first, [("n", 2)], task)
        self.assertEqual([call.args[1] for call in linger.call_args_list], [0.001, 0.007, 0.02, 0.001])


class KillTests(HubTestCase):
    def check_kills(self, client):
        """Kills the hub while the graph runs, and then the graph's process."""
        command = [sys.executable, Path(__file__).with_name("counting_graph.py"), self.url, self.swarm.name, client]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            watchdog = threading.Timer(120, process.kill)
            watchdog.start()
            try:
                for step in range(15):
                    self.assertEqual(int(process.stdout.readline()), step)
                    if step in (3, 8):
                        self.hub.kill()
                        self.hub.start()
            finally:
                watchdog.cancel()
                process.kill()
            acknowledged = max(map(int, process.stdout), default=step)
        repeated = []
        graph = counting_graph(SwarmSaver(self.member), acknowledged + 5, repeated.append)
        self.assertEqual(graph.invoke(None, config())["steps"], list(range(acknowledged + 5)))
        self.assertGreaterEqual(repeated[0], acknowledged)
        lengths = [len(state.values["steps"]) for state in graph.get_state_history(config())]
        self.assertEqual(lengths[::-1], [0, *range(acknowledged + 6)])

    def test_an_async_graph_loses_no_stored_step(self):
        self.check_kills("async")

    def test_a_blocking_graph_loses_no_stored_step(self):
        self.check_kills("blocking")
