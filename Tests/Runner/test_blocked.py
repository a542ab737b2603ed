"""An agent that gives up, or whose question has no answer, lands nothing."""

import pytest
from runner import NOTE_TURN, WRITE_FILE, RunnerTest


class Blocked(RunnerTest):
    def test_blocked_work_is_saved_and_a_retry_continues_from_it(self):
        plan = self.plan("pay", "ship (after: pay)", "other")
        agent = f"""{NOTE_TURN} {WRITE_FILE}
            if [ $MOAI_FLOW_TASK_TITLE = pay ] && first try; then
              echo half > stub; echo "no API key" > "$MOAI_FLOW_BLOCKED_FILE"; exit 3
            fi"""
        self.assertIn("pay (task 1): blocked: no API key", self.run_tasks(agent, plan, status=1))
        self.assertIn("MOAI_FLOW_BLOCKED_FILE", self.prompt("pay"))
        self.assertIn("no API key", self.moai(self.project, "status"))
        self.assertIn("+half", self.moai(self.project, "runs", "show", "pay"))
        self.run_tasks(agent, plan, status=1)
        self.assertCountEqual(self.lines("turns"), ["pay", "other"])
        self.assertEqual(self.files(), ["a.txt", "b.txt", "other.txt"])

        self.moai(self.project, "tasks", "retry", "pay", "--note", "The key is in .env")
        self.run_tasks(agent, plan)
        self.assertRegex(self.prompt("pay"), r"(?s)no API key.*already in the folder.*The key is in \.env")
        self.assertEqual((self.show("stub"), self.report()["headline"]), ("half", "3 of 3 tasks completed"))

    @pytest.mark.slow
    def test_a_reply_or_a_reason_that_gives_up_completes_nothing(self):
        plan = self.plan("marker", "stub", "excuse", "script (capabilities: command)", "next (after: excuse)")
        client = self.acp("""
            title == "excuse" or write(title)
            say({"marker": "Half.\\nBLOCKED: no key", "stub": "Do not merge this."}.get(title, "NO CHANGE: blocked"))
            """)
        self.run_tasks(client, plan, status=1)
        self.run_tasks('echo "I cannot do this: no API key" > "$MOAI_FLOW_NO_CHANGE_FILE"', plan, status=1)
        self.assertIn("BLOCKED:", self.prompts()[0])
        self.assertEqual(
            (self.report()["headline"], self.landed()), ("0 of 5 tasks completed, 4 blocked, 1 pending", [])
        )

    @pytest.mark.slow
    def test_a_stub_does_not_land_when_its_retry_needs_no_change(self):
        self.add("one")
        self.run_tasks("touch stub; echo BLOCKED: no key; echo 12 tokens used", status=1)
        for cleanup, status in (("true", 1), ("rm stub", 0)):
            self.moai(self.project, "tasks", "retry", "1")
            self.run_tasks(f'{cleanup}; echo obsolete > "$MOAI_FLOW_NO_CHANGE_FILE"', status=status)
        self.assertEqual(self.landed(), [])

    def answer_late(self, agent, *options):
        task = self.add("one")
        self.assertIn("question has no answer: Tabs?", self.run_tasks(agent, *options, status=1))
        self.assertEqual(self.landed(), [])
        self.answer(self.question(), "Use spaces")
        self.run_tasks(agent)
        self.assertEqual((self.landed(), self.show("draft")), ([task], "done"))

    @pytest.mark.slow
    def test_a_late_answer_reaches_the_next_prompt(self):
        self.answer_late(
            self.acp("""
            if first("try"):
                write("draft")
                swarm("tools/call", name="ask", arguments={"question": "Tabs?", "wait_ms": 0})
            """)
        )
        self.assertRegex(self.prompts()[1], r"Question: Tabs\?\s+Answer: Use spaces")

    @pytest.mark.real_time
    @pytest.mark.slow
    def test_a_timeout_during_a_question_is_not_retried(self):
        self.answer_late("if first try; then echo done > draft; moai-flow ask Tabs?; sleep 600; fi", "--timeout", "5s")

    @pytest.mark.slow
    def test_markers_in_blocked_work_do_not_land_after_a_retry(self):
        self.add("one")
        task = self.add("two", "--attempts", "1")
        agent = """if [ $MOAI_FLOW_TASK_TITLE = one ]; then await two; echo 1 > a.txt
            elif first two; then await go; echo 2 > a.txt; else echo stuck > "$MOAI_FLOW_BLOCKED_FILE"; fi"""
        runner = self.start_runner(agent)
        self.wait_for_output(runner, "one: landed")
        (self.shared / "go").touch()
        self.finish(runner, status=1)
        self.moai(self.project, "tasks", "retry", task)
        self.assertIn("merge conflict in a.txt", self.run_tasks("true", status=1))
        self.assertEqual(self.show("a.txt"), "1")
