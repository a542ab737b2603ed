"""Checks the answers in docs/start/PythonQuickstart.md with concurrent writers."""

import asyncio
import functools
import subprocess
import sys
import tempfile
import threading
from decimal import Decimal
from typing import Annotated

import pytest
from moaiflow import AsyncHub, EditRejected, InvalidDocument, MergeConflict, MergeRule, policy_for
from pydantic import BaseModel, Field
from real_hub import SharedHubTests, together

pytestmark = pytest.mark.essential

KEY = "plans/launch"
WRITERS = 4
KILLED_WRITER = """
import os, sys
from moaiflow import Hub
url, key, name, store = sys.argv[1:]
plan = Hub(url).swarm().join(name).state.copy(key, store=store or None)
with plan.edit() as draft:
    draft.value["tokens"] += 1
plan.save() if store else plan.flush()
os.kill(os.getpid(), 9)
"""


class Step(BaseModel):
    name: str
    owner: str = ""


class Plan(BaseModel):
    title: str = Field(default="Draft", max_length=40)
    steps: Annotated[list[Step], MergeRule(key="name")] = []
    tokens: Annotated[int, MergeRule("sum")] = 0
    balance: Annotated[Decimal, MergeRule("sum"), Field(ge=0)] = Decimal(0)
    seen: Annotated[int, MergeRule("last")] = 0
    count: int = 0


class NewerPlan(Plan):
    reviewers: list[str] = []


class PromiseTests(SharedHubTests):
    def setUp(self):
        super().setUp()
        self.swarm.set_policy(policy_for("plans/*", Plan))

    def stored(self):
        return NewerPlan(**self.swarm.state.value(KEY))

    def each_writer(self, work):
        together(*(functools.partial(work, self.swarm.join(f"w{n}"), n) for n in range(WRITERS)), seconds=60)

    def edit_at_once(self, change, models=(Plan,) * WRITERS, meanwhile=None):
        """Every writer edits the same version. Returns the agents whose edits were refused, with their errors."""
        barrier = threading.Barrier(WRITERS, meanwhile, timeout=60)
        refused = []

        def work(agent, number):
            try:
                with agent.state.copy(KEY, models[number], initial=models[number]()) as plan, plan.edit() as draft:
                    change(draft.value, number)
                    barrier.wait()
            except EditRejected as error:
                refused.append((agent, error))

        self.each_writer(work)
        return refused

    def test_items_totals_and_times_merge_and_count_once_across_a_restart(self):
        def change(plan, number):
            plan.steps.append(Step(name=str(number)))
            plan.tokens += 100
            plan.balance += Decimal("0.1")
            plan.seen = number + 1

        self.assertEqual(self.edit_at_once(change, meanwhile=lambda: (self.hub.kill(), self.hub.start())), [])
        plan = self.stored()
        self.assertEqual((len(plan.steps), plan.tokens, plan.balance), (4, 400, Decimal("0.4")))

    def test_a_number_without_a_rule_conflicts(self):
        self.assertEqual(len(self.edit_at_once(lambda plan, _: setattr(plan, "count", 1))), 3)

    def test_names_stay_unique(self):
        self.edit_at_once(lambda plan, _: plan.steps.append(Step(name="build")))
        self.assertEqual(self.stored().steps, [Step(name="build")])

    def test_only_valid_changes_of_a_draft_are_sent(self):
        def work(agent, _):
            with agent.state.copy(KEY, Plan, initial=Plan()) as plan:
                plan.value.tokens += 1
                with self.assertRaises(InvalidDocument), plan.edit() as draft:
                    draft.value.title = "x" * 41

        self.each_writer(work)
        self.assertEqual(self.stored(), NewerPlan())

    def test_a_merge_that_breaks_the_schema_is_refused_and_not_kept(self):
        self.alice.state.merge(KEY, Plan(balance=Decimal(100)))
        refused = self.edit_at_once(lambda plan, _: setattr(plan, "balance", plan.balance - 40))
        self.assertEqual([(bool(error.violations), error.conflict_id) for _, error in refused], [(True, None)] * 2)
        self.assertEqual(self.stored().balance, 20)

    def test_a_conflict_is_settled_for_either_side_or_discarded(self):
        def change(plan, number):
            plan.title = f"w{number}"
            plan.tokens += 50

        (first, yielding), (second, winning), (third, late) = self.edit_at_once(change)
        self.assertEqual(self.stored().tokens, 50)
        first.state.settle(yielding.conflict_id, prefer="stored")
        second.state.settle(winning.conflict_id, prefer="written")
        with self.assertRaises(MergeConflict) as changed_again:
            third.state.settle(late.conflict_id, prefer="written")
        third.state.settle(changed_again.exception, discard=True)
        self.assertEqual((self.stored().title, self.stored().tokens), (second.agent, 150))
        self.assertEqual(list(self.alice.state.conflicts()), [])

    def test_one_transaction_takes_a_step_and_keeps_the_total(self):
        self.alice.state.merge(KEY, Plan(steps=[Step(name="build")]))
        barrier = threading.Barrier(WRITERS, timeout=60)
        winners = []

        def work(agent, _):
            def take(tx):
                plan = tx.edit(KEY, Plan)
                if plan.steps[0].owner:
                    return False
                barrier.wait()
                plan.steps[0].owner = agent.agent
                plan.tokens += 1
                return True

            if agent.state.transact(take):
                winners.append(agent.agent)

        self.each_writer(work)
        self.assertEqual((winners, self.stored().tokens), ([self.stored().steps[0].owner], 1))

    def test_older_programs_keep_a_new_field(self):
        def change(plan, number):
            plan.tokens += 1
            getattr(plan, "reviewers", []).append(str(number))

        self.alice.state.merge(KEY, Plan())
        for _ in range(2):
            self.assertEqual(self.edit_at_once(change, (Plan, NewerPlan) * 2), [])
        self.assertEqual((sorted(self.stored().reviewers), self.stored().tokens), (["1", "1", "3", "3"], 8))

    def test_flushed_and_saved_edits_survive_a_kill(self):
        self.alice.state.merge(KEY, Plan())

        def work(agent, number):
            with tempfile.TemporaryDirectory() as folder:
                store = folder if number % 2 else ""
                command = [sys.executable, "-c", KILLED_WRITER, self.hub.url, KEY, agent.agent, store]
                self.assertEqual(subprocess.call(command, timeout=60), -9)
                with agent.state.copy(KEY, store=store or None) as plan:
                    plan.flush()

        self.each_writer(work)
        self.assertEqual(self.stored().tokens, WRITERS)

    def test_asyncio_writers_all_count(self):
        async def work(name):
            async with AsyncHub(self.hub.url) as hub:
                agent = hub.swarm().join(name)
                async with await agent.state.copy(KEY, Plan, initial=Plan()) as plan:
                    with plan.edit() as draft:
                        draft.value.tokens += 1

        self.each_writer(lambda agent, _: asyncio.run(work(agent.agent)))
        self.assertEqual(self.stored().tokens, WRITERS)
