"""`moai-flow runs`, and what transcripts contain."""

import json
import stat

import pytest
from runner import HELPERS, WRITE_FILE, RunnerTest
from workspace import TIMEOUT, poll, write


class Watching(RunnerTest):
    @pytest.mark.slow
    def test_list_show_and_follow(self):
        task = self.add("one")
        runner = self.start_runner(
            f'echo early; touch "$T/started"; await go; echo late; {WRITE_FILE}', check="echo fine"
        )
        self.wait_for("started")
        self.assertEqual(self.moai(self.project, "runs").split("\t")[:4], ["r1", "1", "command", "working"])
        follower = self.start(self.project, "moai-flow", "runs", "log", task, "--follow")
        self.assertIn("output  early\n", follower.stdout)
        (self.shared / "go").touch()
        self.assertRegex(follower.stdout.read(), r"(?s)output  late.*\+one.*check   fine.*runner  landed as")
        self.assertEqual(follower.wait(TIMEOUT), 0)
        self.finish(runner)
        shown = json.loads(self.moai(self.project, "runs", "show", "1", "--json"))
        self.assertEqual((shown["phase"], shown["commit"]), ("landed", self.task(task)["result"]["commit"]))
        self.assertIn("+++ b/one.txt", shown["diff"])
        for message, *arguments in [("there is no attempt", "show", "r9"), ("has ended", "send", "r1", "Hello")]:
            result = self.attempt(self.project, "moai-flow", "runs", *arguments)
            self.assertEqual(result.status, 1)
            self.assertIn(message, result.errors)

    @pytest.mark.slow
    def test_the_run_of_a_killed_runner_shows_as_crashed(self):
        self.add("one")
        runner = self.start_runner('touch "$T/started"; sleep 600')
        self.wait_for("started")
        runner.kill()
        runner.wait()
        self.assertEqual([(run["phase"], run["has_unknown_cost"]) for run in self.runs()], [("crashed", True)])

    def test_secrets_are_in_no_transcript_log_or_journal(self):
        secrets = ["variable-secret", "file-secret", "url-secret"]
        self.environment["SHOP_API_KEY"] = secrets[0]
        write(
            self.project / ".env",
            f"export STRIPE_SECRET='{secrets[1]}' # live\nDB=postgres://shop:{secrets[2]}@db/shop\n",
        )
        self.add("client", "--attempts", "1", "--capability", "alpha")
        self.add("shell", "--capability", "command")
        client = self.acp("""
            text = os.environ["SHOP_API_KEY"] + " " + Path(".env").read_text()
            for character in text:
                say(character)
            print(text, file=sys.stderr, flush=True)
            print(text, flush=True)
            is_permitted("fetch", text)
            fail(text)
            """)
        leak = "cat .env; . ./.env; echo $SHOP_API_KEY $STRIPE_SECRET"
        shell = f'{leak}; ({leak}) > "$MOAI_FLOW_NO_CHANGE_FILE"'
        options = ["--with", client, "--copy", ".env", "--env", "SHOP_API_KEY", "--setup", leak]
        output = self.run_tasks(shell, *options, check=leak, status=1)
        files = [path for pattern in ("runs/*/*/*", "logs/*") for path in self.home.rglob(pattern)]
        texts = {str(path): path.read_text() for path in files}
        texts |= {"output": output, "journal": self.moai(self.project, "log", "--json")}
        self.assertEqual([(name, secret) for name, text in texts.items() for secret in secrets if secret in text], [])
        for run in ("r1", "r2"):
            self.assertIn("[redacted]", self.moai(self.project, "runs", "log", run))
        self.assertIn("[redacted]", texts["journal"])
        modes = {(stat.S_IMODE(path.stat().st_mode), stat.S_IMODE(path.parent.stat().st_mode)) for path in files}
        self.assertEqual(modes, {(0o600, 0o700)})

    def test_escape_sequences_are_shown_as_text(self):
        self.add("one\x1b[2J")
        agent = self.acp(r"""
            text = "before\x1b]0;title\x07\x9b2J after"
            say(text)
            is_permitted("fetch", text)
            write("one.txt", text)
            """)
        texts = [self.run_tasks(agent), *(self.moai(self.project, "runs", name, "r1") for name in ("show", "log"))]
        for text in texts:
            self.assertIn("before", text)
            self.assertNotRegex(text, "[\x1b\x07\x9b]")
        self.assertNotIn("\x1b", self.moai(self.project, "runs"))


class Steering(RunnerTest):
    def test_a_message_interrupts_an_acp_agent(self):
        task = self.add("one")
        runner = self.start_runner(self.acp("first('started') and await_cancel(); write('one.txt', prompt)"))
        self.wait_for("started")
        self.moai(self.project, "runs", "send", task, "Use tabs", "--agent", "ana")
        self.finish(runner)
        self.assertEqual(self.show("one.txt"), "Message from ana: Use tabs")

    @pytest.mark.slow
    def test_a_command_runs_again_with_a_message(self):
        self.add("one")
        runner = self.start_runner('cat > prompt; touch "$T/started"; await go')
        self.wait_for("started")
        self.moai(self.project, "runs", "send", "r1", "Use tabs", "--agent", "ana")
        self.assertTrue(poll(lambda: "Use tabs" in self.moai(self.project, "runs", "log", "r1")))
        (self.shared / "go").touch()
        self.finish(runner)
        self.assertRegex(self.show("prompt"), r"(?s)^# Task: one.*Message from ana: Use tabs$")

    @pytest.mark.slow
    def test_a_message_survives_a_pause_and_does_not_reach_the_reviewer(self):
        self.add("one")
        agent = "cat > prompt; if first started; then await go; exit 75; fi"
        reviewer = 'command:cat >> "$T/review"; echo APPROVE'
        check = HELPERS + 'if [ $(ls | wc -l) -gt 2 ]; then touch "$T/checking"; await checked; fi'
        runner = self.start_runner(agent, "--pause", "1s", "--review", reviewer, check=check)
        for run, moment, text, signal_file in (("r1", "started", "tabs", "go"), ("r2", "checking", "late", "checked")):
            self.wait_for(moment)
            self.moai(self.project, "runs", "send", run, text, "--agent", "ana")
            self.assertTrue(poll(lambda run=run: "message Message from" in self.moai(self.project, "runs", "log", run)))
            (self.shared / signal_file).touch()
        self.finish(runner)
        self.assertIn("Message from ana: tabs", self.show("prompt"))
        self.assertNotIn("Message from ana: late", (self.shared / "review").read_text())

    @pytest.mark.slow
    def test_stop_saves_the_work_and_retry_passes_a_hint(self):
        task = self.add("one")
        agent = "cat > prompt; if first started; then sleep 600; fi"
        runner = self.start_runner(agent)
        self.wait_for("started")
        self.moai(self.project, "runs", "stop", "r1", "--agent", "ana")
        self.assertIn("ana stopped the attempt", self.finish(runner, status=1))
        self.assertEqual(self.task(task)["state"], "dead")
        self.assertIn("prompt", self.files(self.saved()[0]["commit"]))
        self.moai(self.project, "tasks", "retry", task, "--note", "Use the existing parser")
        self.run_tasks(agent)
        self.assertIn("Use the existing parser", self.show("prompt"))
