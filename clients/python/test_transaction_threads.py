"""The ways in which the blocking client can leave a transaction's call behind. Tests/Scenarios has the others."""

import contextlib
import math
from concurrent.futures import ThreadPoolExecutor, wait

from moaiflow import Transaction
from test_transactions import TransactionTests


class ThreadTests(TransactionTests):
    def setUp(self) -> None:
        super().setUp()
        self.pool = ThreadPoolExecutor(4)
        self.addCleanup(self.pool.shutdown)

    def test_threads_that_the_function_waits_for_share_the_transaction(self) -> None:
        keys = [f"k{number}" for number in range(40)]

        def function(tx: Transaction) -> object:
            def create(key: str) -> str:
                tx.set(key, 1)
                tx.increment("count")
                return key

            return tx.read_many(self.pool.map(create, keys))

        self.assertEqual(self.alice.state.transact(function), [1] * 40)
        self.assertEqual(self.stored(), dict.fromkeys(keys, 1) | {"count": 40})

    def test_a_job_that_has_not_started_commits_whole_or_not_at_all(self) -> None:
        # An idle thread starts its job only when the function's thread pauses.
        self.pool.submit(int).result()
        with contextlib.suppress(RuntimeError):
            self.alice.state.transact(lambda tx: (tx.increment("a"), self.pool.submit(tx.increment, "b")))
        self.assertIn(self.stored(), [{}, {"a": 1, "b": 1}])

    def test_a_failed_job_fails_the_transaction_unless_the_function_gets_its_error(self) -> None:
        def ignoring(tx: Transaction) -> None:
            tx.increment("ignored")
            wait([self.pool.submit(tx.set, "b", math.nan)])

        def handling(tx: Transaction) -> None:
            try:
                self.pool.submit(tx.set, "b", math.nan).result()
            except ValueError:
                tx.increment("handled")

        self.assertRaises(ValueError, self.alice.state.transact, ignoring)
        self.alice.state.transact(handling)
        self.assertEqual(self.stored(), {"handled": 1})

    def test_an_async_function_commits_nothing(self) -> None:
        async def second_half(tx: Transaction) -> None:
            tx.increment("b")

        def first_half(tx: Transaction) -> object:
            tx.increment("a")
            coroutine = second_half(tx)
            self.addCleanup(coroutine.close)
            return coroutine

        self.assertRaisesRegex(TypeError, "use AsyncHub", self.alice.state.transact, second_half)
        self.assertRaisesRegex(RuntimeError, "the coroutine .*second_half", self.alice.state.transact, first_half)
        self.assertEqual(self.stored(), {})
