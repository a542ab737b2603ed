"""`--budget` and `--task-budget`."""

import json
import os
import signal

import pytest
from runner import TARGET, WRITE_FILE, RunnerTest
from workspace import poll

NOTE_CAP = 'echo "$MOAI_FLOW_BUDGET" >> "$T/caps"\n'


def spending(amount):
    return f'{NOTE_CAP} echo "{amount}" > "$MOAI_FLOW_COST_FILE"; {WRITE_FILE}\n'


class BudgetTest(RunnerTest):
    def caps(self):
        return [float(cap) for cap in self.lines("caps")]

    def dollars_used(self):
        return json.loads(self.moai(self.project, "state", "get", f"runner/budget/dollars/{TARGET}"))["used"] / 1e6


class Commands(BudgetTest):
    @pytest.mark.slow
    def test_the_true_cost_replaces_the_reservation(self):
        self.add("one")
        self.add("two")
        output = self.run_tasks(spending("0.25"), "--budget", "1", "--task-budget", "0.9", "--jobs", "1")
        self.assertEqual(self.caps(), [0.9, 0.75])
        self.assertIn("This run spent $0.50. Budget used: $0.50 of $1.00.", output)
        self.assertEqual([run["dollars"] for run in self.runs()], [0.25, 0.25])

    @pytest.mark.slow
    def test_a_task_budget_in_tokens_holds_over_attempts(self):
        task = self.add("one", "--attempts", "5")
        output = self.run_tasks(spending("600 tokens") + "exit 1", "--task-budget", "1k tokens", status=1)
        self.assertEqual(self.caps(), [1000, 400])
        self.assertIn("the task has used up its budget of 1000 tokens", output)
        self.assertEqual(self.task(task)["state"], "dead")

    @pytest.mark.slow
    def test_unknown_cost_charges_the_reservation(self):
        self.add("one")
        output = self.run_tasks(spending("a lot"), "--budget", "10", "--task-budget", "3")
        self.assertIn("Budget used: $3.00 of $10.00.", output)
        self.assertEqual([(run["dollars"], run["has_unknown_cost"]) for run in self.runs()], [(None, True)])

    @pytest.mark.slow
    def test_two_runners_share_one_budget(self):
        for number in range(5):
            self.add(f"task{number}")
        options = ["--budget", "3", "--task-budget", "1", "--jobs", "1"]
        runners = [self.start_runner(spending("1") + "await go", *options) for _ in range(2)]
        self.assertTrue(poll(lambda: len(self.caps()) == 2))
        (self.shared / "go").touch()
        self.assertTrue(poll(lambda: len(self.open_questions()) == 2))
        self.assertEqual((self.caps(), self.dollars_used()), ([1, 1, 1], 3))
        self.answer(self.open_questions()[0], "yes")
        outputs = [self.finish(runner) for runner in runners]
        self.assertEqual((len(self.landed()), self.open_questions()), (5, []))
        self.assertIn("Budget used: $5.00 of $6.00.", "".join(outputs))

    @pytest.mark.slow
    def test_an_earlier_extension_does_not_add_to_a_new_budget(self):
        for number in range(4):
            self.add(f"task{number}")
        for budget, answers in (("1", ["y", "no"]), ("2", ["no"])):
            runner = self.start_runner(spending("1"), "--budget", budget, "--jobs", "1")
            for answer in answers:
                self.answer(self.question(), answer)
            self.finish(runner, status=1)
        self.assertEqual(self.dollars_used(), 2)

    @pytest.mark.slow
    def test_a_killed_runner_leaves_its_reservation_charged(self):
        self.add("one")
        options = ["--budget", "4", "--jobs", "1"]
        runner = self.start_runner(NOTE_CAP + "sleep 600", *options)
        self.wait_for("caps")
        runner.kill()
        runner.wait()
        self.assertEqual(self.dollars_used(), 1)
        self.assertIn("Budget used: $1.25 of $4.00.", self.run_tasks(spending("0.25"), *options))

    @pytest.mark.slow
    def test_ctrl_c_charges_the_true_cost(self):
        self.add("one")
        runner = self.start_runner(spending("0.25") + 'touch "$T/spent"; sleep 600', "--budget", "24")
        self.wait_for("spent")
        os.killpg(runner.pid, signal.SIGINT)
        self.finish(runner, status=1)
        self.assertEqual(self.dollars_used(), 0.25)

    def test_an_exhausted_budget_saves_the_work_and_asks(self):
        task = self.add("one", "--attempts", "1")
        agent, check = spending("1") + "if first try; then echo broken > a.txt; fi", "! git grep broken"
        runner = self.start_runner(agent, "--budget", "1", check=check)
        question = self.question()
        self.assertIn("$1.00 of $1.00", question["question"])
        self.assertEqual(self.show("one.txt", self.saved()[0]["commit"]), "one")
        self.answer(question, "no")
        self.assertIn("the budget is used up", self.finish(runner, status=1))
        self.assertEqual((self.task(task)["state"], len(self.caps())), ("ready", 1))

        runner = self.start_runner(agent, "--budget", "1", check=check)
        self.answer(self.question(), "yes")
        self.assertIn("Budget used: $2.00 of $2.00.", self.finish(runner))
        self.assertEqual(self.landed(), [task])


class FirstResponse(BudgetTest):
    @pytest.mark.slow
    def test_an_unknown_error_before_the_first_response_costs_no_attempt_and_no_budget(self):
        task = self.add("one", "--attempts", "1")
        agent = self.acp("first('error') and fail('Accept the new terms'); spend(0.25); write('one.txt')")
        output = self.run_tasks(agent, "--budget", "9", "--task-budget", "2", "--pause", "1s")
        self.assertIn("Budget used: $0.25 of $9.00.", output)
        self.assertEqual(self.landed(), [task])


@pytest.mark.slow
class ReportedUsage(BudgetTest):
    def test_an_agent_is_cancelled_at_its_cap_and_resumed(self):
        task = self.add("one")
        agent = self.acp("""
            say("Working")
            spend(1.25)
            if first("turn"):
                await_cancel()
            write("one.txt")
            """)
        self.assertIn("Budget used: $2.50 of $4.00.", self.run_tasks(agent, "--budget", "4", "--jobs", "1"))
        self.assertEqual(len(self.received("session/resume")), 1)
        self.assertIn("Continue where you left off", self.prompts()[1])
        self.assertEqual(self.landed(), [task])

    def test_runaway_agents_exceed_the_budget_by_one_call_each_at_most(self):
        self.add("one")
        self.add("two")
        # The runner has read each call's cost when it has responded to the next two requests.
        agent = self.acp("""
            write(f"{title}.txt")
            say("Working")
            while True:
                spend(0.3)
                if not (is_permitted("read", "Read") and is_permitted("read", "Read")):
                    raise TurnEnded({"result": {"stopReason": "cancelled"}})
            """)
        runner = self.start_runner(agent, "--budget", "2", "--jobs", "2")
        self.answer(self.question(), "no")
        self.finish(runner, status=1)
        spent = sum(map(float, self.lines("calls")))
        self.assertTrue(2 <= spent <= 2 + 2 * 0.3, spent)
        self.assertAlmostEqual(self.dollars_used(), spent)
        self.assertEqual(len(self.saved()), 2)

    def test_a_turn_that_sends_no_prompt_costs_nothing(self):
        self.add("one")
        agent = self.acp("say('Working'); spend(0.25); first('turn') or write('one.txt')", resume="none")
        self.assertIn("Budget used: $0.50 of $9.00.", self.run_tasks(agent, "--budget", "9", "--task-budget", "2"))

    def test_a_usage_limit_does_not_use_up_the_task_budget(self):
        task = self.add("one")
        agent = self.acp("first('limit') and fail('Rate limit exceeded'); spend(0.25); write('one.txt')")
        self.run_tasks(agent, "--task-budget", "2", "--pause", "1s")
        self.assertEqual(self.landed(), [task])

    @pytest.mark.essential
    def test_the_swarms_tools_cannot_raise_the_budget(self):
        self.add("one")
        agent = self.acp(f"""
            arguments = dict(state_key="runner/budget/dollars/{TARGET}", value=dict(raised_to=99_000_000))
            write("response", swarm("tools/call", name="state_set", arguments=arguments))
            spend(0.25)
            """)
        self.assertIn("Budget used: $0.25 of $4.00.", self.run_tasks(agent, "--budget", "4"))
