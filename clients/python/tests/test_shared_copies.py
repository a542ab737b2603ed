"""Several threads or tasks edit one copy, and each learns of its own rejected edits."""

import asyncio
import concurrent.futures

from moaiflow import AsyncHub, EditOutcome, EditRejected, SynchronizedCopy
from real_hub import SharedHubTests, together


def assign(copy: SynchronizedCopy, name: str) -> EditOutcome:
    with copy.edit() as draft:
        draft.value[name] = 1
    return draft.outcome


class SharedCopyTests(SharedHubTests):
    def setUp(self) -> None:
        super().setUp()
        self.swarm.set_policy({"pattern": "k", "schema": {"propertyNames": {"pattern": "^good"}}})
        self.copy = self.alice.state.copy("k", initial={})
        self.other = concurrent.futures.ThreadPoolExecutor(1)
        self.addCleanup(self.other.shutdown)

    def rejected_paths(self, call) -> list[str]:
        with self.assertRaises(EditRejected) as raised:
            call()
        return [each.patch[0]["path"] for each in (raised.exception, *raised.exception.others)]

    def test_a_flush_leaves_the_rejection_of_another_thread_to_its_author(self) -> None:
        self.other.submit(assign, self.copy, "bad").result()
        assign(self.copy, "good")
        self.copy.flush()
        self.assertEqual(self.rejected_paths(self.other.submit(self.copy.flush).result), ["/bad"])
        self.copy.close()

    def test_each_of_two_authors_gets_only_its_own_rejection(self) -> None:
        self.other.submit(assign, self.copy, "theirs").result()
        assign(self.copy, "mine")
        self.assertEqual(self.rejected_paths(self.copy.flush), ["/mine"])
        self.assertEqual(self.rejected_paths(self.other.submit(self.copy.flush).result), ["/theirs"])

    def test_a_caller_without_edits_gets_the_rejection_and_so_does_its_author(self) -> None:
        self.other.submit(assign, self.copy, "bad").result()
        self.assertEqual(self.rejected_paths(self.copy.flush), ["/bad"])
        self.copy.flush()
        self.assertEqual(self.rejected_paths(self.other.submit(self.copy.flush).result), ["/bad"])

    def test_the_next_flush_raises_the_rejection_of_a_thread_that_has_ended(self) -> None:
        together(lambda: assign(self.copy, "bad"))
        assign(self.copy, "good")
        self.assertEqual(self.rejected_paths(self.copy.flush), ["/bad"])

    def test_close_raises_a_rejection_that_its_author_has_not_collected(self) -> None:
        self.other.submit(assign, self.copy, "bad").result()
        assign(self.copy, "good")
        self.copy.flush()
        self.assertEqual(self.rejected_paths(self.copy.close), ["/bad"])

    def test_a_rejection_that_its_author_has_awaited_does_not_go_to_another_author(self) -> None:
        together(lambda: self.assertRaises(EditRejected, assign(self.copy, "bad").wait))
        assign(self.copy, "good")
        self.copy.flush()
        self.assertEqual(self.rejected_paths(self.copy.close), ["/bad"])

    def test_each_task_learns_of_its_own_rejection_even_if_it_flushes_with_a_time_limit(self) -> None:
        async def is_accepted(copy, name: str) -> bool:
            assign(copy, name)
            try:
                await asyncio.wait_for(copy.flush(), 60)
            except EditRejected:
                return False
            return True

        async def run(names: list[str]) -> list[bool]:
            async with AsyncHub(self.hub.url) as hub, await hub.swarm().join("bob").state.copy("k") as copy:
                return await asyncio.gather(*(is_accepted(copy, name) for name in names))

        self.assertEqual(asyncio.run(run(["good 1", "bad 1", "good 2", "bad 2"])), [True, False, True, False])
