"""A person's everyday commands, and what agents get from the tools, in a real repository with a real hub."""

import concurrent.futures
import json
import os
import pty
import re
import subprocess
import urllib.request

import pytest
from workspace import WorkspaceTest, poll, write

PLAN = """# Shop

- [x] Set up
- [ ] Stripe webhook (name: stripe; files: src/a.py)
- [ ] Checkout page (after: stripe)
- [ ] Release (after: Checkout page)
"""


class DailyUseTest(WorkspaceTest):
    def setUp(self):
        super().setUp()
        self.shop = self.set_up(self.repository())
        self.git(self.shop, "config", "user.name", "Kim Lée")
        write(self.shop / "PLAN.md", PLAN)

    def ok(self, *arguments, **options):
        return self.moai(self.shop, *arguments, **options)

    def json(self, *arguments, **options):
        return json.loads(self.ok(*arguments, "--json", **options))

    def refused(self, *arguments, **options):
        result = self.attempt(self.shop, "moai-flow", *arguments, **options)
        self.assertIn(result.status, (1, 2), result.text)
        return result.errors

    def terminal(self, *arguments, **variables):
        """What a command shows on a terminal."""
        reader, writer = pty.openpty()
        environment = self.environment | {"NO_COLOR": "1"} | variables
        with subprocess.Popen(["moai-flow", *arguments], cwd=self.shop, env=environment, stdout=writer):
            os.close(writer)
            shown = b""
            try:
                while piece := os.read(reader, 4096):
                    shown += piece
            except OSError:
                os.close(reader)
        return shown.decode().replace("\r\n", "\n")

    def fail_task(self, task, reason="STRIPE_SECRET is not set"):
        token = self.ok("tasks", "claim", "--task", task, "--agent", "ann").split("\t")[0]
        self.ok("tasks", "fail", token, "--reason", reason, "--no-retry", "--agent", "ann")

    def states(self):
        return {task["name"]: task["state"] for task in self.json("tasks", "list")["tasks"]}

    def request(self, path, body=None):
        url = self.ok("open", "--print").strip() + "v1/swarms/default/" + path
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(url, data, {"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)


class Plans(DailyUseTest):
    def changes(self, text, *options):
        write(self.shop / "PLAN.md", text)
        return {task["name"]: task["change"] for task in self.json("tasks", "plan", "PLAN.md", *options)["tasks"]}

    def test_a_dry_run_and_an_error_add_nothing(self):
        self.assertIn("after: stripe", self.ok("tasks", "plan", "PLAN.md", "--dry-run"))
        write(self.shop / "PLAN.md", PLAN + "- [ ] Docs (after: nowhere)\n")
        self.assertIn("PLAN.md, line 7: ", self.refused("tasks", "plan", "PLAN.md"))
        self.assertIn("No tasks yet", self.ok("status"))

    @pytest.mark.slow
    def test_importing_again_updates_tasks(self):
        self.ok("open", "--print")
        self.changes(PLAN)
        self.assertEqual(set(self.changes(PLAN).values()), {"done", "unchanged"})
        self.ok("tasks", "change", "release", "--priority", "low")
        # The dependency is reversed, one task is checked, and one is new.
        edited = (
            "- [x] Stripe webhook (name: stripe)\n- [ ] Checkout page (after: Release, Docs, stripe)\n- [ ] Release\n"
        )
        self.assertEqual(
            self.changes(edited + "- [ ] Docs\n"),
            {"stripe": "cancelled", "checkout-page": "updated", "release": "updated", "docs": "added"},
        )
        self.assertEqual(
            self.states(), {"stripe": "cancelled", "checkout-page": "waiting", "release": "ready", "docs": "ready"}
        )
        self.assertEqual(self.json("tasks", "show", "release")["priority"], "low")

    def test_a_held_task_is_left_and_removed_items_are_cancelled(self):
        self.changes(PLAN)
        self.ok("tasks", "claim", "--agent", "ann")
        write(self.shop / "PLAN.md", "- [ ] Stripe webhook (name: stripe; priority: high)\n")
        remarks = self.attempt(self.shop, "moai-flow", "tasks", "plan", "PLAN.md").errors
        self.assertIn("not changed because it is in progress", remarks)
        self.assertIn('task 3 "Release", so it was cancelled', remarks)
        self.assertEqual(self.states(), {"stripe": "leased", "checkout-page": "cancelled", "release": "cancelled"})

    def test_concurrent_imports_add_each_task_once(self):
        self.ok("open", "--print")
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            list(pool.map(lambda _: self.ok("tasks", "plan", "PLAN.md"), range(6)))
        self.assertEqual(len(self.json("tasks", "list")["tasks"]), 3)

    def test_files_as_editors_save_them(self):
        self.changes(PLAN)
        for encoding in ("utf-8-sig", "utf-16"):
            (self.shop / "PLAN.md").write_bytes(PLAN.replace("\n", "\r\n").encode(encoding))
            tasks = self.json("tasks", "plan", "PLAN.md")["tasks"]
            self.assertEqual({task["change"] for task in tasks}, {"done", "unchanged"})

    def test_issues_on_standard_input_are_updated_but_plain_tasks_are_added(self):
        for text in 2 * ['[{"number": 4, "title": "Fix it", "body": ""}]', '[{"title": "Again"}]']:
            self.ok("tasks", "plan", "-", input=text)
        self.assertEqual([task["title"] for task in self.json("tasks", "list")["tasks"]], ["Fix it", "Again", "Again"])


class Commands(DailyUseTest):
    @pytest.mark.slow
    def test_a_blocked_task_names_its_root_cause_and_can_be_retried(self):
        self.ok("tasks", "plan", "PLAN.md")
        self.fail_task("1")
        self.assertRegex(self.ok("status"), r"3  Release  \(by failed task 1\)")
        self.assertIn('task 1 "Stripe webhook", which failed: "STRIPE_SECRET', self.ok("tasks", "show", "release"))
        self.assertIn("run 'moai-flow tasks retry 1'", self.refused("tasks", "claim", "--task", "2", "--agent", "ben"))
        self.assertIn("Stripe webhook", self.ok("search", "stripe_secret"))
        self.assertEqual(len(self.ok("tasks", "list", "--state", "failed").splitlines()), 1)
        self.ok("tasks", "retry", "3", "--note", "It is in .env")
        self.assertEqual(self.json("tasks", "claim", "--agent", "ben")["tasks"][0]["notes"][0]["text"], "It is in .env")

    def test_retrying_a_blocked_task_does_not_undo_a_cancellation(self):
        self.ok("tasks", "plan", "PLAN.md")
        self.ok("tasks", "cancel", "stripe")
        self.assertIn("which was cancelled", self.refused("tasks", "retry", "3"))
        self.assertEqual(self.states()["stripe"], "cancelled")

    def test_the_author_is_the_person_or_the_agent_whose_shell_it_is(self):
        self.assertEqual(self.json("tasks", "add", "a")["agent_id"], "kim-lee")
        self.claude(self.shop, "aaaaaaaa").call("catch_up")
        shell = {"CLAUDECODE": "1", "CLAUDE_CODE_SESSION_ID": "aaaaaaaa"}
        self.assertEqual(self.json("tasks", "add", "b", **shell)["agent_id"], "claude-aaaaaaaa")
        for variable in ("CLAUDECODE", "CURSOR_AGENT", "GEMINI_CLI", "OPENCODE", "CODEX_SANDBOX"):
            self.assertIn("coding agent's shell", self.refused("tasks", "add", "c", **{variable: "1"}))
        number = self.ok("ask", "Ship it?", "--agent", "ann").strip().split("-")[1]
        self.assertIn("only a person", self.refused("answer", number, "yes", **shell))
        self.assertIn(f"moai-flow answer {number} ", self.ok("status"))
        self.assertEqual(self.json("answer", number, "yes")["answered_by"], "kim-lee")

    def test_free_text_is_text(self):
        for text in ("2FA for admin login", "[api] fix paging", '"Quoted" words', "true north"):
            self.assertEqual(self.json("tasks", "add", text)["payload"], text)
        self.assertEqual(self.json("tasks", "add", "--title", "Only a title")["payload"], "Only a title")
        self.assertIn("not JSON", self.refused("tasks", "add", "{a: 1}"))

    def test_a_terminal_shows_open_work_first_with_numbers_and_local_times(self):
        self.request("tasks/plan", {"agent_id": "kim", "tasks": [{"payload": f"old {n}"} for n in range(110)]})
        for task in self.request("tasks/claim", {"agent_id": "ann", "count": 110})["tasks"]:
            last = task
            if task["number"] > 107:
                self.request(f"tasks/{task['number']}/complete", {"agent_id": "ann", "token": task["lease"]["token"]})
        self.ok("tasks", "add", "\x1b[2Jnew", "--after", str(last["number"]))
        rows = self.terminal("tasks", "list", "--limit", "200").splitlines()
        self.assertEqual([row.split()[0] for row in rows[-4:]], ["111", "110", "109", "108"])
        self.assertNotIn("\x1b", "".join(rows) + self.terminal("status") + self.terminal("tasks", "show", "111"))
        hours = [
            int(re.search(r"at (\d\d):", self.terminal("tasks", "show", "111", TZ=zone))[1])
            for zone in ("UTC0", "ABC-3")
        ]
        self.assertEqual((hours[1] - hours[0]) % 24, 3)

    @pytest.mark.slow
    def test_stop_and_prune(self):
        self.ok("tasks", "plan", "PLAN.md")
        self.ok("tasks", "cancel", self.ok("tasks", "add", "extra").strip())
        self.ok("agents", "register", "gone", "--interval", "100ms")
        self.ok("open", "--print")
        self.assertTrue(poll(lambda: self.json("prune", "--dry-run")["agents"] == ["gone"]))
        self.assertIn("--yes", self.refused("prune"))
        self.assertEqual(self.json("prune", "--older-than", "1h")["tasks"], 0)
        self.assertEqual(self.json("prune", "--yes"), {"tasks": 1, "agents": ["gone"], "dry_run": False})
        self.assertEqual([self.json("stop")["stopped"] for _ in range(2)], [True, False])
        status = self.json("status")
        self.assertEqual((status["hub"], status["agents"], status["counts"]["cancelled"]), (None, [], 0))
        self.ok("check")


@pytest.mark.slow
class History(DailyUseTest):
    def backwards(self, query):
        entries, before = [], "head"
        while before:
            page = self.request(f"log?limit=2&before={before}&{query}")
            entries, before = entries + page["entries"], page["next"]
        return entries[::-1]

    def test_filters_agree_in_both_directions_with_and_without_a_hub(self):
        self.ok("tasks", "plan", "PLAN.md")
        self.ok("agents", "register", "ben", "--interval", "1h")
        token = self.ok("tasks", "claim", "--agent", "ann", "--lease", "1h").split("\t")[0]
        for _ in range(2):  # §9.18: the same collision is recorded once.
            self.refused("reserve", "src/a.py", "--agent", "ben")
        self.ok("tasks", "complete", token, "--write", "k=1", "--tell", "ben=done", "--agent", "ann")
        self.ok("state", "set", "k", "2", "--agent", "ben")
        self.ok("send", "ben", "3 tests fail")
        times = [json.loads(line)["appended_at"] for line in self.ok("log", "--json").splitlines()]
        cases = {
            "": [1, 2, 3, 4, 5, 6, 7, 8],
            "agent=ben": [3, 5, 7],
            "task=stripe": [2, 4, 6],
            "key=k": [6, 7],
            "kind=conflict": [5],
            "kind=message": [6, 8],
            "kind=message&agent=ann&task=1": [6],
            f"from={times[2]}&until={times[4]}": [3, 4, 5],
        }
        for has_hub in (False, True):
            for query, expected in cases.items():
                options = ["--" + item.replace("from=", "since=") for item in query.split("&") if item]
                lines = self.ok("log", *options, MOAI_FLOW_AGENT="nobody").splitlines()
                self.assertEqual([int(line.split("\t")[0]) for line in lines], expected, query)
                if has_hub:
                    self.assertEqual(self.backwards(query), self.request(f"log?{query}")["entries"], query)
            self.assertIn("kim-lee to ben", self.ok("search", "TESTS", "3"))
            self.ok("open", "--print")
        self.assertEqual(self.ok("log", "--follow", "--agent", "ann", "--limit", "1").split("\t")[0], "4")

    def test_an_edit_that_the_guard_denies_is_a_conflict(self):
        for session in ("aaaaaaaa", "bbbbbbbb"):
            self.claude(self.shop, session).call("catch_up")
        self.assertEqual(self.edit_refusal(self.shop, "aaaaaaaa", "src/a.py"), "")
        self.assertIn("claude-aaaaaaaa", self.edit_refusal(self.shop, "bbbbbbbb", "src/a.py"))
        (entry,) = self.backwards("kind=conflict")
        self.assertEqual(entry["agent_id"], "claude-bbbbbbbb")
        self.assertEqual(entry["reservation"]["conflict"]["agent_id"], "claude-aaaaaaaa")


class Notifications(DailyUseTest):
    def test_each_event_runs_the_command_once_and_its_text_stays_data(self):
        events, texts = self.root / "events", self.root / "texts"
        self.assertIn("only a person", self.refused("notify", "true", CLAUDECODE="1"))
        self.ok("open", "--print")
        self.ok("notify", f'printf "%s\\n" "$MOAI_FLOW_TEXT" >> {texts}; cat >> {events}; exit 1')

        def kinds(count):
            self.assertTrue(poll(lambda: events.exists() and events.read_text().count("\n") >= count))
            return [json.loads(line)["event"] for line in events.read_text().splitlines()]

        write(self.shop / "PLAN.md", "- [ ] Only task\n")
        self.ok("tasks", "plan", "PLAN.md")
        self.fail_task("1", reason=f"$(touch {self.root}/ran) `touch {self.root}/ran`")
        kinds(1)
        self.ok("stop")
        self.ok("open", "--print")
        self.ok("ask", "Which key?", "--agent", "ann")
        kinds(2)
        self.ok("tasks", "retry", "--all")
        self.ok("tasks", "complete", self.ok("tasks", "claim").split("\t")[0])
        self.assertEqual(kinds(3), ["task_failed", "question", "plan_finished"])
        self.assertIn("$(touch", texts.read_text())
        self.assertFalse((self.root / "ran").exists())


class Tools(DailyUseTest):
    def setUp(self):
        super().setUp()
        self.ann, self.ben = self.claude(self.shop, "aaaaaaaa"), self.claude(self.shop, "bbbbbbbb")

    def test_numbers_and_handles_work_and_an_old_handle_is_fenced(self):
        planned = self.ann.call("task_plan", tasks=[{"payload": "a"}, {"name": "b", "payload": "b"}])["tasks"]
        self.assertEqual([task["number"] for task in planned], [1, 2])
        self.ann.call("task_add", payload="c", depends_on=[1, "b"])
        old = self.ann.call("task_claim", task=2)["tasks"][0]["lease"]["handle"]
        self.ann.call("task_note", id=2, text="half done")
        self.ok("tasks", "unassign", "2")
        (again,) = self.ann.call("task_claim", task="b")["tasks"]
        handle = again["lease"]["handle"]
        self.assertLess(len(handle), 16)
        self.assertEqual(again["notes"][0]["text"], "half done")
        self.assertIn("the lease on task 2 has ended", self.ann.attempt("task_complete", token=old)["error"])
        self.assertIn("lease_lost", self.ben.attempt("task_complete", token=handle)["error"])
        other_epoch = handle[:-1] + ("1" if handle.endswith("0") else "0")
        self.assertIn("error", self.ann.attempt("task_complete", token=other_epoch))
        self.ann.call("release", token=self.ann.call("reserve", files=["src/a.py"], lease=handle)["handle"])
        following = self.ann.call("task_complete", token=handle, result="use cents", next=True)["next"]["tasks"][0]
        last = self.ann.call("task_complete", token=following["lease"]["handle"], next=True)["next"]["tasks"][0]
        self.assertEqual([one.get("result") for one in last["dependencies"]], [None, "use cents"])

    def test_wait_returns_events_and_cursors_have_handles(self):
        self.ben.call("state_set", state_key="config", value={"a": 1, "b": 2})
        seen = self.ann.call("catch_up")["handle"]
        self.assertEqual(self.ann.call("catch_up", ack=seen)["items"], [])
        self.ben.call("state_update", state_key="config", ops=[{"op": "put", "field": "b", "value": 3}])
        self.assertEqual(self.ann.call("catch_up")["items"][0]["changed_fields"], ["b"])
        self.assertIn("may repeat", self.ann.call("catch_up", ack="A00000000")["warning"])
        since = self.ann.call("wait", wait_ms=0)["handle"]
        self.ben.call("send_message", to="claude-aaaaaaaa", body="hello")
        self.assertEqual([event["body"] for event in self.ann.call("wait", since=since)["events"]], ["hello"])
        self.assertNotIn("value", self.ben.call("state_set", state_key="long", value="x" * 1500))

    @pytest.mark.slow
    def test_a_failure_notice_says_why_and_what_was_freed(self):
        """§7.9"""
        self.ann.call("catch_up")
        self.ok("agents", "register", "dan", "--interval", "1h")
        self.ok("tasks", "add", "Parser", "--file", "src/a.py")
        self.ok("tasks", "claim", "--agent", "dan", "--lease", "1h")
        url = self.ok("open", "--print").strip() + "v1/swarms/default/agents/dan/presence"
        with urllib.request.urlopen(urllib.request.Request(url, headers={"Accept": "text/event-stream"})) as stream:
            stream.readline()

        def notices():
            return [item for item in self.ann.call("catch_up")["items"] if item["kind"] == "agent"]

        (notice,) = poll(notices, timeout=90)
        self.assertIn("connection closed", notice["reason"])
        self.assertEqual((notice["freed_tasks"][0]["number"], notice["freed_files"]), (1, ["src/a.py"]))
        self.ok("stop")
        self.assertEqual(poll(notices), [notice])

    @pytest.mark.slow
    def test_a_notice_says_that_an_idle_agents_session_has_ended(self):
        self.ann.call("catch_up")
        self.ok("agents", "register", "dan", "--interval", "1h")
        url = self.ok("open", "--print").strip() + "v1/swarms/default/agents/dan/presence"
        with urllib.request.urlopen(urllib.request.Request(url, headers={"Accept": "text/event-stream"})) as stream:
            stream.readline()
        (notice,) = poll(
            lambda: [item for item in self.ann.call("catch_up")["items"] if item["kind"] == "agent"], timeout=90)
        self.assertIn("its session has ended", notice["reason"])

    def test_votes_have_options_and_reasons(self):
        for agent in (self.ann, self.ben):
            agent.call("catch_up")
        proposal = self.ann.call("propose", body="Format?", options=["json", "toml"])["id"]
        self.assertEqual(self.ben.call("catch_up")["items"][0]["options"], ["json", "toml"])
        self.ann.call("vote", proposal=proposal, option="toml", reason="comments")
        self.assertEqual(self.ben.call("vote", proposal=proposal, option="toml")["decision"], "approved")
        self.assertIn('for "toml": "comments"', self.ok("proposals", "show", proposal))
        self.assertEqual(self.json("proposals", "show", proposal)["winner"], "toml")
