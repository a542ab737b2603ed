"""Behavior of git and of the clients that the runner must allow for."""

import shlex

import pytest
from runner import TARGET, WRITE_FILE, RunnerTest


class OtherPrograms(RunnerTest):
    def setUp(self):
        super().setUp()
        self.id = self.add("one", "--attempts", "1")
        self.outside = f"git -C {shlex.quote(str(self.project))}"

    @pytest.mark.slow
    def test_pruning_during_a_check_keeps_the_candidate(self):
        self.run_tasks(WRITE_FILE + "; git add -A; git commit -qm mine", check=f"{self.outside} gc -q --prune=now")
        self.assertEqual(self.landed(), [self.id])
        self.assertEqual(self.git(self.project, "for-each-ref", "refs/moai/slots"), "")
        self.assertNotIn("saved_as", self.runs()[0])

    def resolve_binary_conflict(self, command):
        self.commit_files({"logo": "\0base"})
        self.git(self.project, "switch", "-qc", "other")
        self.commit_files({"logo": "\0landed"})
        self.git(self.project, "switch", "-q", "main")
        conflict = f"printf '\\0mine' > logo; {WRITE_FILE}; {self.outside} branch -f {TARGET} other"
        self.run_tasks(f"if first turn; then {conflict}; else {self.outside} gc -q --prune=now; {command}; fi")
        self.assertEqual(self.files(), ["a.txt", "b.txt", "logo", "one.txt"])
        return self.show("logo")

    @pytest.mark.slow
    def test_an_agent_keeps_a_binary_file_without_git(self):
        self.assertEqual(self.resolve_binary_conflict("touch logo.moai-keep typo.moai-keep"), "\0landed")

    @pytest.mark.slow
    def test_an_agent_restores_its_binary_file_without_writing_to_git(self):
        self.assertEqual(self.resolve_binary_conflict("git cat-file --filters :3:logo > logo"), "\0mine")

    def test_a_codex_profile_is_refused_with_a_remedy(self):
        result = self.attempt(
            self.project, "moai-flow", "run", "--with", "codex --profile x", "--check", "true", "--save"
        )
        self.assertEqual(result.status, 2)
        self.assertIn("codex -c model=NAME", result.errors)
