"""The agents of a run share helpers through one document."""

import pytest
from runner import WRITE_FILE, RunnerTest

SHARE = """cat > $T/prompt-$MOAI_FLOW_TASK_TITLE
    moai-flow state merge run-notes/1 "{\\"util/money.py\\": \\"# by $MOAI_FLOW_TASK_TITLE\\"}" --prefer stored
    mkdir -p util; moai-flow state get run-notes/1 --path /util~1money.py > util/money.py
    touch $MOAI_FLOW_TASK_TITLE; echo turn >> $T/turns"""


class RunNotes(RunnerTest):
    @pytest.mark.slow
    def test_two_agents_land_one_version_of_a_helper_without_a_conflict(self):
        self.add("one")
        self.add("two")
        both_started = "touch $T/$MOAI_FLOW_TASK_TITLE; until [ -e $T/one -a -e $T/two ]; do sleep 0.05; done"
        self.run_tasks(f"{both_started}; {SHARE}", "--jobs", "2")
        self.assertEqual(len(self.landed()), 2)
        self.assertEqual(len(self.lines("turns")), 2)
        self.assertRegex(self.show("util/money.py"), "# by (one|two)")
        self.assertIn("moai-flow state merge run-notes/1", "\n".join(self.lines("prompt-one")))
        self.assertEqual(self.moai(self.project, "state", "conflicts").strip(), "")
        self.assertNotIn("run-notes", self.moai(self.project, "state", "list"))

    def test_an_agent_that_works_alone_gets_no_notes(self):
        self.add("one")
        self.run_tasks(f"cat > $T/prompt; {WRITE_FILE}")
        self.assertNotIn("Shared notes", "\n".join(self.lines("prompt")))
