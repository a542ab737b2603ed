"""Which agent a session is, and when its tasks and files are released."""

import json
import time

import pytest
from scenario import CLIENTS, Scenario
from sessions import Claude, Codex

pytestmark = pytest.mark.slow


class IdentityTests(Scenario):
    def test_claude_code_keeps_its_name_after_clear_and_resume(self):
        self.machine.moai("init", "--yes")
        session = self.window(Claude)
        agent = session.reserve("src/a.py")
        session.claim()
        session.end_turn()
        session.terminal.type("/clear")
        self.assert_eventually(
            lambda: not self.machine.is_reserved("src/a.py") and not self.machine.task_holders(),
            "/clear releases the file and the task",
            timeout=15,
        )
        session.begin_turn()
        self.assertEqual(session.reserve("src/b.py"), agent)
        self.assert_can_edit(session, "src/b.py")
        session_id = session.shell("echo $CLAUDE_CODE_SESSION_ID")[:36]
        session.end_turn()
        session.close_window()
        self.assert_eventually(lambda: not self.machine.is_reserved("src/b.py"), "/exit releases the file")

        resumed = self.headless(Claude, "--resume", session_id)
        self.assertEqual(resumed.reserve("src/c.py"), agent)
        self.assert_can_edit(resumed, "src/c.py")

    def test_variables_reach_the_server_and_the_hooks(self):
        self.set_up_project()
        self.machine.moai("swarms", "create", "team")
        for client in CLIENTS:
            with self.subTest(client.title):
                session = self.headless(client, MOAI_FLOW_AGENT="ann", MOAI_FLOW_SWARM="team")
                self.assertEqual(session.reserve("src/a.py"), "ann")
                self.assertIn("src/a.py", self.machine.moai("reservations", "--swarm", "team"))
                self.assert_can_edit(session, "src/a.py")
                session.finish()

    def test_a_codex_subagent_shares_its_parents_agent_and_releases_nothing(self):
        self.set_up_project()
        parent, child = self.headless(Codex), Codex(self.machine)
        agent = parent.reserve("src/a.py")
        parent.claim()
        parent.model.call("spawn_agent", {"task_name": "helper", "message": child.prompt}, "collaboration")
        self.assertEqual(child.reserve("src/b.py"), agent)
        self.assert_can_edit(child, "src/a.py")
        child.model.end_turn("the subagent has finished")
        parent.model.call("wait_agent", {"timeout_ms": 30_000}, "collaboration")
        self.assert_told(parent, "the subagent has finished")

        self.assert_can_edit(parent, "src/b.py")
        self.assertIn("src/a.py", parent.tool("reservations_list"))
        self.assertEqual(self.machine.task_holders(), [agent])
        parent.finish()
        self.assert_eventually(lambda: not self.machine.task_holders(), "the parent's end releases the task", 5)


class EndingTests(Scenario):
    def assert_released(self, timeout):
        self.assert_eventually(
            lambda: not self.machine.task_holders() and not self.machine.is_reserved("src/a.py"),
            "the task and the file are released",
            timeout,
        )

    def working_session(self, client):
        session = self.headless(client)
        session.reserve("src/a.py")
        session.claim()
        return session

    @pytest.mark.real_time
    def test_a_client_that_exits_releases_at_once(self):
        self.set_up_project()
        for client in CLIENTS:
            with self.subTest(client.title):
                self.working_session(client).finish()
                self.assert_released(timeout=5)

    @pytest.mark.real_time
    def test_a_killed_client_releases_within_half_a_minute(self):
        self.set_up_project()
        for client in CLIENTS:
            with self.subTest(client.title):
                self.working_session(client).process.child.kill()
                self.assert_released(timeout=30)

    def test_closing_one_codex_window_leaves_the_other_alone(self):
        self.set_up_project()
        closed, remaining = self.window(Codex), self.window(Codex)
        closed.reserve("src/a.py")
        closed.claim()
        agent = remaining.reserve("src/b.py")
        remaining.claim()
        closed.end_turn()
        closed.close_window()
        # The daemon ends a session a minute after its window closes.
        self.assert_eventually(lambda: not self.machine.is_reserved("src/a.py"), "its file is released", 150)
        self.assertTrue(self.machine.is_reserved("src/b.py"))
        self.assertEqual(self.machine.task_holders(), [agent])
        self.assertEqual([(task[1], task[3]) for task in self.machine.tasks()], [("ready", "0/3"), ("leased", "1/3")])


class LeaseTests(Scenario):
    THINK_SECONDS = 8
    LEASE_SECONDS = 4
    LOST_LEASE = "You no longer hold a task that you claimed."

    def set_up_project_with_short_think_time(self):
        self.machine.moai("init", "--yes")
        for name in (".mcp.json", ".codex/config.toml"):
            file = self.project / name
            arguments = json.dumps(["mcp", "--think", f"{self.THINK_SECONDS}s"])
            self.assertIn('["mcp"', file.read_text())
            file.write_text(file.read_text().replace('["mcp"', arguments.removesuffix("]")))
        self.trust_codex()

    @pytest.mark.real_time
    def test_edits_and_shell_commands_keep_a_task(self):
        self.set_up_project_with_short_think_time()
        activities = {
            "edits": lambda session: self.assert_can_edit(session, "src/a.py"),
            "shell commands": lambda session: session.shell("sleep 1"),
        }
        for client in CLIENTS:
            session = self.headless(client)
            agent = session.claim(lease_ms=self.LEASE_SECONDS * 1000)
            for name, work in activities.items():
                with self.subTest(client.title, activity=name):
                    # Longer than an agent without activity keeps its task.
                    end = time.monotonic() + self.THINK_SECONDS + self.LEASE_SECONDS + 3
                    while time.monotonic() < end:
                        work(session)
                    self.assertEqual(self.machine.task_holders(), [agent])
            session.finish()

    def test_a_lost_lease_is_announced_once_after_the_next_tool_call(self):
        self.set_up_project_with_short_think_time()
        for client in CLIENTS:
            with self.subTest(client.title):
                session = self.headless(client)
                session.claim(lease_ms=self.LEASE_SECONDS * 1000)
                self.assert_not_told(session, self.LOST_LEASE)
                self.assert_eventually(lambda: not self.machine.task_holders(), "the idle agent's lease expires")
                session.shell("true")
                self.assert_told(session, self.LOST_LEASE)
                session.shell("true")
                self.assertEqual(session.context.count(self.LOST_LEASE), 1)
                session.finish()
