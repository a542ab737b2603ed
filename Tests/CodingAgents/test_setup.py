"""`doctor`, `init --undo` and the command line, compared with what the real clients do."""

import pytest
from scenario import CLIENTS, Scenario
from sessions import Claude, Codex

pytestmark = pytest.mark.slow


class DoctorTests(Scenario):
    def assert_doctor_reports(self, client, problem):
        report = self.machine.moai("doctor", check=False)
        self.assertNotIn(f"{client.title}: set up", report)
        self.assertIn(problem, report)

    def test_it_reports_an_untrusted_codex_project(self):
        self.machine.moai("init", "--yes")
        self.assertNotIn("handle", self.headless(Codex).tool("catch_up"))
        self.assert_doctor_reports(Codex, "not trusted")

    def test_it_reports_codex_hooks_that_are_not_approved(self):
        self.machine.moai("init", "--yes")
        self.machine.moai("reserve", "src/a.py", "--agent", "ann")
        self.assert_can_edit(self.headless(Codex, "--trust"), "src/a.py")
        self.assert_doctor_reports(Codex, "not approved")

    def test_it_reports_a_server_that_was_declined_in_claude_code(self):
        self.machine.moai("init", "--yes")
        # The default answer in Claude Code's dialog writes this.
        (self.project / ".claude/settings.local.json").write_text('{"disabledMcpjsonServers": ["swarm"]}')
        self.assertNotIn("handle", self.headless(Claude).tool("catch_up"))
        self.assert_doctor_reports(Claude, "disabledMcpjsonServers")

    def test_it_passes_after_the_dialogs_were_accepted(self):
        self.set_up_project()
        window = Claude(self.machine)
        window.open_window()
        window.close_window()
        report = self.machine.moai("doctor")
        for client in CLIENTS:
            self.assertIn(f"{client.title}: set up", report)


class SetupTests(Scenario):
    def test_commands_in_codexs_sandbox_do_not_mislead(self):
        self.set_up_project()
        codex = self.headless(Codex)
        codex.reserve("src/a.py")
        self.machine.moai("tasks", "add", "the plan", "--agent", "boss")
        self.assertIn("the plan", codex.shell("moai-flow tasks list"))
        report = codex.shell("moai-flow doctor")
        self.assertIn("because of a sandbox", report)
        self.assertNotIn("end that process", report)

    def test_undo_leaves_no_trace(self):
        self.set_up_project()
        self.headless(Claude).finish()
        self.machine.moai("init", "--undo", "--yes")
        self.assertEqual(self.machine.shell("git status --short"), "")
        for client in CLIENTS:
            with self.subTest(client.title):
                self.assert_not_told(self.headless(client), "swarm")
