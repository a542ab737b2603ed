"""How the runner talks to an ACP agent, and what it does after each kind of ending."""

import itertools
import json

import pytest
from runner import WRITE_FILE, RunnerTest
from workspace import write

BREAK_THEN_FIX = "say('Working'); write('one.txt', 'broken' if first('turn') else 'fixed')"
CHECK = "! git grep -h broken"
NOTE_START = "import time; note('starts', time.time())\n"


class Sessions(RunnerTest):
    def fix_check(self, resume):
        """Returns the prompt of the second turn."""
        self.add("one", "--attempts", "1")
        self.run_tasks(self.acp(BREAK_THEN_FIX, resume=resume), check=CHECK)
        self.assertEqual(self.show("one.txt"), "fixed")
        _, second = self.prompts()
        self.assertRegex(second, r"(?s)The check failed.*    broken")
        return second

    def test_feedback_resumes_the_session(self):
        self.assertNotIn("# Task", self.fix_check("resume"))
        self.assertEqual(len({request["sessionId"] for request in self.received("session/prompt")}), 1)

    @pytest.mark.slow
    def test_a_loaded_session_does_not_repeat_its_history(self):
        self.fix_check("load")
        self.assertEqual(len(self.received("session/load")), 1)
        self.assertNotIn("replayed history", self.moai(self.project, "runs", "log", "r1"))

    @pytest.mark.slow
    def test_a_broken_session_is_resumed_once_and_then_starts_afresh(self):
        self.assertIn("# Task: one", self.fix_check("broken"))
        self.assertEqual([len(self.received(method)) for method in ("session/resume", "session/new")], [1, 2])

    @pytest.mark.slow
    def test_unknown_messages_are_not_fatal(self):
        task = self.add("one")
        self.run_tasks(
            self.acp(r"""
            sys.stdout.buffer.write(b'Starting up\n\n42\n[]\n{"id": 3}\n{"broken\n\xff\xfe\n')
            send(method="future/event", params=[1])
            send(id="never asked", error={"code": 1, "message": "A response to no request"})
            update("future_update", content=7)
            update("usage_update", used=-1, cost={"amount": "much", "currency": "USD"})
            for method in ("fs/read_text_file", "terminal/create"):
                note("codes", request(method)["error"]["code"])
            say("It is already done.\nNO CHANGE: a.txt has it")
            """)
        )
        self.assertEqual(self.lines("codes"), ["-32601"] * 2)
        self.assertEqual(self.task(task)["result"], {"no_change": "a.txt has it"})


@pytest.mark.slow
class Endings(RunnerTest):
    def gaps(self):
        starts = [float(line) for line in self.lines("starts")]
        return [later - earlier for earlier, later in itertools.pairwise(starts)]

    def test_an_authentication_error_stops_the_run_with_advice_and_a_notice(self):
        task = self.add("one", "--attempts", "1")
        agent = self.acp("first('login') and fail('Authentication required', -32000); write('one.txt')")
        self.assertIn("log in to the agent", self.run_tasks(agent, status=1))
        self.assertEqual((self.task(task)["state"], self.task(task)["attempt"]), ("ready", 0))
        self.assertRegex(self.question()["question"], "The run has stopped: .*log in to the agent")
        self.run_tasks(agent)
        self.assertEqual(self.open_questions(), [])

    def test_an_agent_that_does_not_start_costs_no_attempt(self):
        task = self.add("one", "--attempts", "1")
        self.assertIn("did not start", self.run_tasks("acp:no-such-agent", status=1))
        self.assertEqual(self.task(task)["state"], "ready")

    def test_a_usage_limit_and_an_outage_pause_and_cost_no_attempt(self):
        task = self.add("one", "--attempts", "1")
        script = "first('limit') and fail('Usage limit reached'); first('outage') and fail('Overloaded'); write('x')"
        output = self.run_tasks(self.acp(NOTE_START + script), "--pause", "2s")
        self.assertRegex(output, r"(?s)usage limit is reached\. Paused until.*is unavailable\. Paused until")
        self.assertEqual([gap >= 2 for gap in self.gaps()], [True, True])
        self.assertEqual(self.landed(), [task])

    @pytest.mark.real_time
    def test_a_crash_or_silence_before_the_first_response_costs_no_attempt(self):
        task = self.add("one", "--attempts", "1")
        script = "import time; first('crash') and os._exit(3); first('silence') and time.sleep(600); write('x')"
        output = self.run_tasks(self.acp(script), "--pause", "1s", "--stall", "3s")
        self.assertRegex(output, r"(?s)before its model responded.*exited with 3.*was silent")
        self.assertEqual(self.landed(), [task])

    def test_a_refusal_is_a_response_and_costs_an_attempt(self):
        task = self.add("one", "--attempts", "1")
        agent = self.acp("raise TurnEnded({'result': {'stopReason': 'refusal'}})")
        self.assertIn("refused the task", self.run_tasks(agent, status=1))
        self.assertEqual(self.task(task)["state"], "dead")

    @pytest.mark.real_time
    def test_three_quick_failures_pause_the_agent(self):
        self.add("one", "--attempts", "5")
        runner = self.start_runner(self.acp("say('Working'); fail('Something new')"))
        self.wait_for_output(runner, "failed quickly three times in a row. Paused until")
        self.assertEqual(len(self.prompts()), 3)

    @pytest.mark.real_time
    def test_silence_stops_an_agent_except_inside_a_tool(self):
        silent, building = self.add("silent", "--attempts", "1"), self.add("building")
        # The tool starts before the other agent falls silent, and ends after that agent was stopped.
        agent = self.acp("""
            import time
            update("tool_call", toolCallId="1", title="make", status="in_progress")
            note(title)
            while not (SHARED / ("building" if title == "silent" else "stopped")).exists():
                time.sleep(0.05)
            write(f"{title}.txt")
            update("tool_call_update", toolCallId="1", status="completed")
            if title == "silent":
                time.sleep(600)
            """)
        runner = self.start_runner(agent, "--stall", "3s")
        self.wait_for_output(runner, "silent: failed: the agent was silent for longer than --stall")
        (self.shared / "stopped").touch()
        self.finish(runner, status=1)
        self.assertEqual((self.task(silent)["state"], self.landed()), ("dead", [building]))
        self.assertEqual(self.show("silent.txt", self.saved()[0]["commit"]), "done")


class Access(RunnerTest):
    @pytest.mark.slow
    def test_denied_permissions_appear_in_the_outcome(self):
        task = self.add("one", "--attempts", "1")
        agent = self.acp("""
            note("answers", is_permitted("edit", "Edit inside", os.path.abspath("a.txt")))
            note("answers", is_permitted("edit", "Edit outside", str(SHARED / "file")))
            note("answers", is_permitted("execute", "make install"))
            """)
        output = self.run_tasks(agent, "--permissions", "edit", "--rounds", "0", status=1)
        self.assertIn("may not run commands", output)
        self.assertEqual(self.lines("answers"), ["True", "False", "False"])
        self.assertRegex(json.dumps(self.task(task)), "--permissions denied: Edit outside ?, make install")
        self.assertRegex(self.moai(self.project, "runs", "show", task), r"denied\W+make install")

    def test_the_environment_is_an_allow_list_and_the_wrapper_applies(self):
        self.add("one")
        passed = {"LANG": "C", "JAVA_HOME": "/java", "WANTED": "1", "APP_MODE": "test"}
        withheld = {"SSH_AUTH_SOCK": str(self.root / "none"), "GITHUB_TOKEN": "x", "ANTHROPIC_API_KEY": "x"}
        self.environment |= passed | withheld
        agent = self.acp("write('environment', json.dumps(dict(os.environ)))")
        output = self.run_tasks(agent, "--env", "WANTED", "--env", "APP_*", "--wrap", "env WRAPPED=yes")
        self.assertIn("inside 'env WRAPPED=yes'", output)
        seen = json.loads(self.show("environment"))
        self.assertEqual({name: seen.get(name) for name in [*passed, "WRAPPED"]}, passed | {"WRAPPED": "yes"})
        self.assertEqual(seen.keys() & withheld.keys(), set())

    @pytest.mark.slow
    def test_a_capability_chooses_the_agent(self):
        for title, name in [("one", "beta"), ("two", "alpha"), ("three", "command")]:
            self.add(title, "--capability", name)
        alpha, beta = (self.acp("write(title, BASE.name)", name) for name in ("alpha", "beta"))
        self.run_tasks("echo command > $MOAI_FLOW_TASK_TITLE", "--with", alpha, "--with", beta)
        self.assertEqual([self.show(title) for title in ("one", "two", "three")], ["beta", "alpha", "command"])

    def test_the_agent_gets_the_swarms_tools_but_cannot_claim_tasks(self):
        self.add("one")
        self.run_tasks(
            self.acp("""
            if title == "one":
                write("tools", " ".join(tool["name"] for tool in swarm("tools/list")["result"]["tools"]))
                write("claim", swarm("tools/call", name="task_claim", arguments={}))
                swarm("tools/call", name="task_add", arguments={"payload": "follow-up"})
            write(f"{title}.txt")
            """)
        )
        tools = set(self.show("tools").split())
        self.assertLessEqual({"ask", "task_add", "task_note", "state_set"}, tools)
        self.assertEqual(tools & {"task_claim", "task_complete"}, set())
        self.assertIn("there is no tool task_claim", self.show("claim"))
        self.assertIn("follow-up.txt", self.files())
        self.assertEqual([run["phase"] for run in self.runs()], ["landed", "landed"])

    @pytest.mark.slow
    def test_each_slot_has_its_env_file_dependencies_and_ports(self):
        self.commit_files({".worktreeinclude": ".env\n"})
        write(self.project / ".env", "MODE=test\n")
        self.add("one")
        self.add("two")
        agent = f"""touch "$T/$MOAI_FLOW_TASK_TITLE"; await one; await two
            echo $MOAI_FLOW_PORT $(cat .env installed) >> "$T/seen"; {WRITE_FILE}"""
        self.run_tasks(agent, "--setup", "echo library > installed")
        (low, *first), (high, *second) = sorted(line.split() for line in self.lines("seen"))
        self.assertEqual([first, second], [["MODE=test", "library"]] * 2)
        self.assertGreaterEqual(int(high) - int(low), 10)
