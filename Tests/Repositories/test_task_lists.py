"""Task lists and mailboxes that outlive sessions."""

import json

import pytest
from moaiflow import Hub, HubError
from workspace import Session, WorkspaceTest, poll, server_command


class PriorityTests(WorkspaceTest):
    def tasks(self, *arguments, **variables):
        return self.moai(self.root, "tasks", *arguments, "--data", "data", "--agent", "kim", **variables)

    def add_backlog(self, priority):
        """Adds the tasks a, b and c ten minutes ago, and returns their ids."""
        earlier = self.shifted_clock(-600)
        return [self.tasks("add", name, "--priority", priority, **earlier) for name in "abc"]

    def assert_claimed_in_order(self, *payloads):
        self.assertEqual(tuple(json.loads(self.tasks("claim").split("\t")[-1]) for _ in payloads), payloads)

    def test_a_new_critical_task_comes_before_old_background_tasks(self):
        self.add_backlog("background")
        self.tasks("add", "outage", "--priority", "critical")
        self.assert_claimed_in_order("outage", "a", "b", "c")

    def test_a_task_that_is_made_critical_comes_first(self):
        self.tasks("change", self.add_backlog("medium")[1], "--priority", "critical")
        self.assert_claimed_in_order("b", "a", "c")

    def test_a_task_keeps_its_place_when_its_title_changes(self):
        self.tasks("change", self.add_backlog("medium")[0], "--title", "a better title")
        self.assert_claimed_in_order("a", "b", "c")


class EndedSessionTests(WorkspaceTest):
    def setUp(self):
        super().setUp()
        self.shop = self.set_up(self.repository())

    def test_a_task_assigned_to_an_ended_session_goes_to_another_agent(self):
        ann, ben = self.claude(self.shop, "aaaaaaaa"), self.claude(self.shop, "bbbbbbbb")
        ben.call("task_plan", tasks=[{"payload": "write it", "assigned_to": "claude-aaaaaaaa"}])
        self.assertEqual(ben.call("task_claim")["tasks"], [])
        self.claude_hook(self.shop, ann.id, "SessionEnd", reason="prompt_input_exit")
        ann.close()
        self.assertEqual([task["payload"] for task in ben.call("task_claim", wait_ms=25_000)["tasks"]], ["write it"])

    def test_an_assignment_can_be_cleared(self):
        ben = self.claude(self.shop, "bbbbbbbb")
        self.moai(self.shop, "agents", "register", "ann")
        task = ben.call("task_add", payload="write it", assigned_to="ann")["id"]
        ben.call("task_change", id=task, assigned_to="")
        self.assertEqual([claimed["id"] for claimed in ben.call("task_claim")["tasks"]], [task])

    @pytest.mark.slow
    def test_the_full_mailbox_of_a_killed_session_does_not_block_broadcasts(self):
        swarm = Hub(self.serve(self.data_folder(self.shop))[1]).swarm()
        server = self.start(self.shop, *server_command(self.shop / ".mcp.json"), CLAUDE_CODE_SESSION_ID="aaaaaaaa")
        Session(server, "claude-code", "aaaaaaaa").call("catch_up")
        server.kill()
        ann, ben = swarm.join("ann"), swarm.join("ben")
        for agent in (ann, ben):
            agent.register(heartbeat_interval_ms=60_000)

        def broadcast(hundreds):
            for _ in range(hundreds):
                # Completing a task sends many messages in one write.
                token = ann.add_task("news", lease_ms=60_000)["lease"]["token"]
                ann.complete(token, messages=[{"to": "*", "body": "merged"}] * 100)
                ben.acknowledge(*(message["id"] for message in ben.receive(100)))

        # A mailbox holds 10,000 messages.
        broadcast(99)
        self.assertTrue(poll(lambda: swarm.agent("claude-aaaaaaaa")["health"] == "failed", 60))
        broadcast(1)
        self.claude(self.shop, "cccccccc").call("send_message", to="*", body="main is broken")
        self.assertEqual([message["body"] for message in ben.inbox()], ["main is broken"])


class HubTests(WorkspaceTest):
    def test_a_clock_that_jumps_forward_takes_nothing_from_a_live_holder(self):
        """A virtual machine's clocks stop while the laptop sleeps, and the time of day is corrected afterwards."""
        swarm = Hub(self.serve(self.root / "data", **self.shifted_clock(0))[1]).swarm()
        ann, ben = swarm.join("ann"), swarm.join("ben")
        ann.register()
        ann.add_task("a long job")
        (lease,) = ann.claim(lease_ms=600_000)
        ann.lock("src/a.py", lease_ms=600_000)
        self.assertEqual(ben.claim(wait_ms=1_500), [])
        self.shifted_clock(3_600)
        self.assertEqual(ben.claim(wait_ms=1_500), [])
        ann.heartbeat()
        self.assertEqual(ben.claim(), [])
        self.assertEqual(len(list(swarm.reservations())), 1)
        self.assertEqual(ann.complete(lease.token, "done")["state"], "completed")

    def test_adding_a_completed_task_again_reports_that_it_is_completed(self):
        boss = Hub(self.serve(self.root / "data")[1]).swarm().join("boss")
        first = boss.add_task({"refresh": 42}, id="refresh-user-42")
        boss.complete(boss.claim()[0].token)
        second = boss.add_task({"refresh": 42}, id="refresh-user-42")
        self.assertEqual((second["id"], second["state"]), (first["id"], "completed"))
        with self.assertRaises(HubError):
            boss.add_task({"refresh": 43}, id="refresh-user-42")


class NumberTests(WorkspaceTest):
    def plan(self, attempts):
        plan = f'[{{"payload": "work", "max_attempts": {attempts}}}]'
        return self.attempt(self.root, "moai-flow", "tasks", "plan", plan, "--data", "data", "--agent", "kim")

    def test_a_plan_accepts_whole_numbers_in_any_spelling(self):
        for attempts in ("2", "2.0", '"2"'):
            result = self.plan(attempts)
            self.assertEqual(result.status, 0, result.text)
        self.assertEqual(self.plan("2.5").status, 2)
        tasks = self.moai(self.root, "tasks", "list", "--data", "data").splitlines()
        self.assertEqual([task.split("\t")[3] for task in tasks], ["0/2"] * 3)

    def test_resolve_accepts_a_version_with_a_decimal_point(self):
        def resolve(number):
            version = {"state_key": "n", "value": 7, "timestamp": "2025-11-29T10:00:00Z", "agent_id": "a"}
            versions = json.dumps([version | {"version": number}])
            return self.attempt(self.root, "moai-flow", "resolve", "--strategy", "lww", input=versions)

        self.assertEqual(resolve(1).json["value"], 7)
        self.assertEqual(resolve(1.0), resolve(1))
        self.assertEqual(resolve(1.5).status, 2)
