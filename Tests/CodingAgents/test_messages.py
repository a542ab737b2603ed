"""How a message reaches an agent that is busy, waiting or idle."""

import pytest
from scenario import CLIENTS, Scenario
from sessions import Claude

pytestmark = pytest.mark.slow

NEW_MESSAGE = "You have a new message in the swarm. Call read_inbox."
BODY = "words of another agent"


class MessageTests(Scenario):
    def send(self, agent):
        self.machine.moai("send", agent, BODY, "--agent", "ann")

    def test_a_busy_agent_is_notified_after_its_next_tool_call(self):
        self.set_up_project()
        for client, file in zip(CLIENTS, ("src/a.py", "src/b.py"), strict=True):
            with self.subTest(client.title):
                session = self.headless(client)
                self.send(session.reserve(file))
                self.assert_not_told(session, NEW_MESSAGE)
                self.assert_can_edit(session, file)
                self.assert_told(session, NEW_MESSAGE)
                self.assert_not_told(session, BODY)
                self.assertIn("waiting", session.tool("task_list"))

    @pytest.mark.real_time
    def test_the_longest_wait_ends_before_the_clients_time_out(self):
        self.set_up_project()
        sessions = [self.headless(client) for client in CLIENTS]
        for session in sessions:
            session.tool("catch_up")
        calls = [session.start_tool("wait", wait_ms=60_000) for session in sessions]
        for session, call in zip(sessions, calls, strict=True):
            with self.subTest(session.title):
                self.assertIn("kinds", session.model.result(call, timeout=90))

    def test_a_message_ends_a_wait(self):
        self.machine.moai("init", "--yes")
        session = self.headless(Claude)
        agent = session.reserve("src/a.py")
        call = session.start_tool("wait")
        self.assertFalse(session.model.has_request(timeout=2), "the wait ended without a reason")
        self.send(agent)
        self.assertIn('["message"]', session.model.result(call, timeout=5))

    @pytest.mark.essential
    def test_a_message_wakes_an_idle_window_without_showing_its_text(self):
        self.set_up_project("--wake")
        for client, file in zip(CLIENTS, ("src/a.py", "src/b.py"), strict=True):
            with self.subTest(client.title):
                session = self.window(client)
                agent = session.reserve(file)
                session.end_turn()
                self.send(agent)
                self.assert_told(session, "a message. Call catch_up")
                self.assert_not_told(session, BODY)
