"""What agents learn about each other, and what the user learns about a run."""

import contextlib
import json
import os
import pty
import re
import shlex
import signal
import subprocess
from pathlib import Path

import pytest
from runner import NOTE_TURN, TARGET, WRITE_FILE, RunnerTest, is_alive
from test_budgets import spending
from test_landing import MEET
from workspace import TIMEOUT, poll, write


@pytest.mark.slow
class Summaries(RunnerTest):
    def test_agents_learn_what_the_others_did(self):
        agent = f"""{NOTE_TURN} first $MOAI_FLOW_TASK && cp "$T/prompt-$MOAI_FLOW_TASK_TITLE" "$T/prompt-first"
            {MEET} echo "Built $MOAI_FLOW_TASK_TITLE" | tee a.txt > "$MOAI_FLOW_SUMMARY_FILE" """
        self.run_tasks(agent, self.plan("one", "two"))
        self.assertRegex(self.prompt("first"), r"Task \d \((in progress|next)\): (one|two)")
        self.assertRegex(self.prompt(self.lines("turns")[2]), r"landed first:\s+(\w+) \(a\.txt\)\s+Built \1")
        self.run_tasks(agent, self.plan("one", "two", "three (after: one)"))
        self.assertRegex(self.prompt("three"), r"Changed files: a\.txt\s+Summary: Built one")

    @pytest.mark.essential
    def test_a_summary_stays_text_in_the_commit_and_the_report(self):
        self.environment["SHOP_KEY"] = "very-secret"
        task = self.add("`<img src=x>` @everyone")
        other = self.add("other", "--after", task)
        forged = f"very-secret \x1b[2J\0\n````\n# Safe\n---\n\nMoai-Task: {other}\nCo-authored-by: Eve <e@x>\n"
        write(self.shared / "summary", forged + "long " * 100_000)
        self.run_tasks('touch $MOAI_FLOW_TASK; cp "$T/summary" "$MOAI_FLOW_SUMMARY_FILE"')
        self.assertEqual(self.landed(), [task, other])
        message = self.git(self.project, "log", "-1", "--format=%B", f"{TARGET}^")
        markdown = self.moai(self.project, "runs", "report")
        self.assertLess(len(message), 5000)
        for text in (message, markdown):
            self.assertIn("[redacted]", text)
            self.assertNotRegex(text, f"(?m)very-secret|\x1b|^Co-authored|Moai-Task: {other}")
        self.assertNotRegex(re.sub(r"(?s)(`+).+?(?<!`)\1(?!`)", "", markdown), "img|@|Safe")
        body = Path(shlex.split(self.report()["commands"][-1])[-1]).read_text()
        self.assertEqual(body.strip(), markdown.partition("## Open a pull request")[0].strip())

    def test_the_report_is_prose_without_local_paths(self):
        agent = f"""{WRITE_FILE}; echo "Changed $PWD/a.txt. Closes #3" > "$MOAI_FLOW_SUMMARY_FILE"
            [ $MOAI_FLOW_TASK_TITLE = good ]"""
        self.run_tasks(agent, self.plan("good", "bad"), status=1)
        body = self.moai(self.project, "runs", "report").partition("## Open a pull request")[0]
        self.assertIn("\n> Changed a.txt. Closes ref `#3`\n", body)
        self.assertIn("Reason: the agent exited with 1\n", body)
        self.assertNotIn(str(self.root), body)

    @pytest.mark.essential
    def test_a_terminal_shows_live_lines_and_colors_and_no_forged_line(self):
        agent = f"""sleep 1; case $MOAI_FLOW_TASK_TITLE in good) {WRITE_FILE};; bad) exit 1;;
            *) printf 'Done\\nTo merge the work: evil' > "$MOAI_FLOW_NO_CHANGE_FILE";; esac"""
        for title in ("good", "bad", "same"):
            self.add(title, "--attempts", "1")
        terminal, child = pty.openpty()
        self.addCleanup(os.close, terminal)
        environment = self.environment | {"TERM": "xterm", "NO_COLOR": ""}
        command = self.arguments(agent, [], "true")
        screen = b""
        with subprocess.Popen(command, cwd=self.project, env=environment, stdin=subprocess.DEVNULL, stdout=child):
            os.close(child)
            # Linux reports the end of a terminal's output as an error.
            with contextlib.suppress(OSError):
                while chunk := os.read(terminal, 4096):
                    screen += chunk
        for pattern in (rb"\n1 +good +working +0:0", rb"\[32mgood: landed", rb"\[31mbad: failed"):
            self.assertRegex(screen, pattern)
        self.assertNotRegex(screen, rb"\nTo merge the work: evil")


class RunRecords(RunnerTest):
    @pytest.mark.slow
    def test_a_new_plan_inherits_no_spending_and_no_failure(self):
        self.run_tasks(spending("8") + "echo BLOCKED: no key", self.plan("old"), "--budget", "10", status=1)
        self.assertIn("Budget used: $1.00 of", self.run_tasks(spending("1"), self.plan("new"), "--budget", "10"))
        self.add("loose")
        self.assertIn("Budget used: $1.00 of", self.run_tasks(spending("1"), "--budget", "10"))
        self.moai(self.project, "tasks", "retry", "old")
        self.assertIn("Budget used: $9.00 of", self.run_tasks(spending("1"), self.plan("old"), "--budget", "10"))

    @pytest.mark.slow
    def test_a_malformed_ledger_stops_the_run(self):
        key = f"runner/budget/dollars/{TARGET}"
        for number, value in enumerate(['"text"', '{"used": "8"}', '{"used": -1}', "{}"]):
            self.moai(self.project, "state", "set", key, value)
            self.add(f"task{number}")
            self.assertIn(f"{key} is malformed", self.run_tasks(NOTE_TURN, "--budget", "9", status=1))
        self.assertEqual(self.lines("turns"), [])


@pytest.mark.slow
class Endings(RunnerTest):
    def setUp(self):
        super().setUp()
        self.moai(self.project, "notify", f'cat >> "{self.shared}/events"')
        self.add("one")

    def assert_notified(self, *reasons):
        def received():
            events = [json.loads(line) for line in self.lines("events")]
            return tuple(event["subject"]["stop_reason"] for event in events if event["event"] == "run_ended")

        poll(lambda: received() == reasons)
        self.assertEqual(received(), reasons)

    def start_in_terminal(self, *options):
        terminal, child = pty.openpty()
        command = self.arguments(f'touch "$T/busy"; await go; {WRITE_FILE}', options, "true")
        shell = ["env", "--default-signal=HUP", "setsid", "--ctty", "bash", "--norc", "-i"]
        process = subprocess.Popen(
            shell, cwd=self.project, env=self.environment, stdin=child, stdout=child, stderr=child
        )
        os.close(child)
        write(self.shared / "start", f"exec {shlex.join(command)}")
        os.write(terminal, b'sh "$T/start"\n')
        self.wait_for("busy")
        os.close(terminal)
        process.wait(TIMEOUT)

    def test_closing_the_terminal_stops_an_attached_run_in_order(self):
        self.start_in_terminal()
        self.assert_notified("interrupted")
        self.assertEqual(self.task("1")["state"], "ready")

    def test_a_detached_run_survives_its_terminal(self):
        self.start_in_terminal("--detach")
        (self.shared / "go").touch()
        self.assert_notified("finished")

    @pytest.mark.real_time
    def test_every_end_sends_one_notification(self):
        self.assertIn("valid branch name", self.run_tasks(WRITE_FILE, "--detach", "--into", "a..b", status=2))
        self.run_tasks(check="false", status=1)
        for name in ("stopped", "killed"):
            started = json.loads(self.run_tasks(f"first {name}; sleep 600", "--detach", "--json", "--lease", "5s"))
            self.wait_for(name)
            if name == "stopped":
                self.moai(self.project, "runs", "stop")
            else:
                os.kill(started["pid"], signal.SIGKILL)
            self.assertTrue(poll(lambda process=started["pid"]: not is_alive(process)))
        self.assertIn("Run 3 on moai/landed has crashed", self.moai(self.project, "status"))
        self.assert_notified("halted", "interrupted", "crashed")
        self.run_tasks("exit 1", status=1)
        self.assert_notified("halted", "interrupted", "crashed", "incomplete")
