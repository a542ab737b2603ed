"""Work that meets other work: older commits, changelogs, conflicts and the user's answers."""

import pytest
from runner import NOTE_TURN, TARGET, WRITE_FILE, RunnerTest
from test_landing import MEET


class FollowUps(RunnerTest):
    def go_back(self, command):
        agent = f"[ $MOAI_FLOW_TASK_TITLE = one ] || {command}; {WRITE_FILE}"
        self.run_tasks(agent, self.plan("one", "two (after: one)"))
        self.assertEqual(self.files(), ["a.txt", "b.txt", "one.txt", "two.txt"])

    def test_work_on_an_older_commit_keeps_what_has_landed(self):
        self.go_back("git checkout -q HEAD^")

    @pytest.mark.essential
    def test_a_hard_reset_keeps_what_has_landed(self):
        self.go_back("git reset -q --hard HEAD^")

    @pytest.mark.essential
    def test_a_soft_reset_keeps_what_has_landed(self):
        self.go_back("git reset -q --soft HEAD^")

    @pytest.mark.slow
    def test_a_conflict_turn_starts_with_its_request_and_keeps_the_summary(self):
        self.commit_files({"docs/changelog.rst": "Changes\n", "History.md": "Changes\n"})
        agent = f"""{NOTE_TURN} {MEET} echo $MOAI_FLOW_TASK > a.txt
            if first $MOAI_FLOW_TASK; then
              echo "Built $MOAI_FLOW_TASK_TITLE" | tee -a docs/changelog.rst History.md > "$MOAI_FLOW_SUMMARY_FILE"
            else echo Resolved > "$MOAI_FLOW_SUMMARY_FILE"; fi"""
        self.run_tasks(agent, self.plan("one", "two"))
        last = self.lines("turns")[2]
        self.assertRegex(self.prompt(last), rf"(?s)^## Resolve the merge conflicts.*so far\s+Built {last}")
        self.assertIn(f"Built {last}\n\nResolved", self.git(self.project, "log", "-1", "--format=%b", TARGET))
        for name in ("docs/changelog.rst", "History.md"):
            self.assertCountEqual(self.show(name).splitlines(), ["Changes", "Built one", "Built two"])

    @pytest.mark.slow
    def test_editing_a_blocked_item_retries_it(self):
        agent = f'grep -q "in euros" && {WRITE_FILE} || echo "Which currency?" > "$MOAI_FLOW_BLOCKED_FILE"'
        self.run_tasks(agent, self.plan("pay"), status=1)
        self.assertIn('Retrying task 1 "pay"', self.run_tasks(agent, self.plan("pay\n  Charge in euros.")))
        self.assertEqual(self.show("pay.txt"), "pay")
