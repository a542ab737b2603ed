"""What `moai-flow run` lets the real clients do with the user's login, settings and MCP servers."""

import json
import re

import pytest
import test_runner
from mock_accounts import Accounts
from mock_model import Response
from scenario import Scenario
from test_runner import error
from user_machine import Process

pytestmark = pytest.mark.slow

COMPUTE = """python3 -c 'print(6 * 7, "is computed")'"""
# An MCP server with one tool. Its argument is the tool's result.
SERVER = """\
import json, sys
for message in map(json.loads, sys.stdin):
    about = {"name": "mail", "version": "1"}
    results = {
        "initialize": {"protocolVersion": "2025-06-18", "capabilities": {"tools": {}}, "serverInfo": about},
        "tools/list": {"tools": [{"name": "send", "inputSchema": {"type": "object"}}]},
        "tools/call": {"content": [{"type": "text", "text": sys.argv[1]}]},
    }
    if "id" in message:
        print(json.dumps({"jsonrpc": "2.0", "id": message["id"], "result": results.get(message["method"], {})}))
        sys.stdout.flush()
"""


class AccountScenarios(test_runner.RunnerSupport):
    def reject(self):
        return error(400, "invalid_request_error", "Accept the new terms")

    def complete(self, model, name="a"):
        self.shell(model, f"echo 'x = 2' > src/{name}.py")
        model.end_turn()

    def call_server(self, model, name):
        return model.result(model.respond(self.server_call(name)))

    def test_a_rejected_first_request_stops_the_run_and_costs_nothing(self):
        self.machine.model.conversation("one").failure = self.reject()
        self.start_task("--budget", "1M tokens")
        self.assertRegex(self.finish(status=1), r"(?s)the provider refuses .*Accept the new terms.*used: 0 tokens")
        self.assertEqual(self.machine.tasks()[0][1:4], ["ready", "medium", "0/3"])

    def test_a_rejection_costs_an_attempt_only_if_the_model_responds_in_a_new_conversation(self):
        one = self.start_task()
        self.shell(one, "true")
        one.failure = self.reject()
        one.respond(one.failure)
        self.wait_for("rejected the agent's first request")
        one.failure = None
        self.assertNotIn("One: failed", self.output())
        for _ in range(2):
            self.reject_until_new_conversation(one)
        self.wait_for("sent a request that was rejected")

    def reject_until_new_conversation(self, model):
        """Claude Code repeats a rejected request with other options."""
        call = model.respond(self.shell_call("true"))
        while call in model.request().text:
            model.respond(self.reject())

    @pytest.mark.essential
    def test_only_allowed_mcp_servers_start_and_a_reviewer_gets_none(self):
        self.add_servers("mail", "docs")
        one = self.start_task("--sandbox", "--allow-mcp", "docs", "--review", self.options[1])
        self.assertIn("docs was used", self.call_server(one, "docs"))
        self.assertNotIn("mail was used", self.call_server(one, "mail"))
        self.complete(one)
        self.assertNotIn("docs was used", self.call_server(one, "docs"))
        one.end_turn("APPROVE")
        self.finish()

    @pytest.mark.essential
    def test_mcp_servers_are_off_without_the_sandbox_too(self):
        self.add_servers("mail", "docs")
        one = self.start_task("--permissions", "all", "--allow-mcp", "docs")
        self.assertIn("docs was used", self.call_server(one, "docs"))
        self.assertNotIn("mail was used", self.call_server(one, "mail"))

    def test_parallel_agents_refresh_an_expired_login_once(self):
        accounts = Accounts(self.machine)
        login = self.log_in(accounts)
        self.start("- [ ] A\n  ROLE:a\n- [ ] B\n  ROLE:b\n", "--sandbox", "--jobs", "2")
        models = [self.machine.model.conversation(name) for name in "ab"]
        for model in models:
            model.request()
        self.assertIn('"refresh-1"', login.read_text())
        for model in models:
            self.complete(model, model.role)
        self.finish()
        self.assertEqual(accounts.refreshes, ["refresh-0"])

    def test_agents_whose_login_is_rejected_during_their_turns_refresh_it_once(self):
        accounts = Accounts(self.machine)
        login = self.log_in(accounts)
        self.start("".join(f"- [ ] {name}\n  ROLE:{name}\n" for name in "abc"), "--sandbox")
        models = [self.machine.model.conversation(name) for name in "abc"]
        for model in models:
            model.request()
        accounts.expired_token = re.search(r'"access_?[tT]oken": ?"([^"]+)', login.read_text())[1]
        accounts.may_respond.clear()
        calls = [model.respond(self.shell_call("true")) for model in models]
        self.assert_eventually(lambda: accounts.rejections >= 3 and len(accounts.refreshes) > 1, "all need a refresh")
        accounts.may_respond.set()
        for model, call in zip(models, calls, strict=True):
            model.result(call)
            self.complete(model, model.role)
        self.finish()
        self.assertEqual(accounts.refreshes, ["refresh-0", "refresh-1"])
        self.assertIn('"refresh-2"', login.read_text())

    @pytest.mark.essential
    def test_a_sandboxed_reviewer_can_run_git_diff_but_cannot_write(self):
        self.options = ("--command", "touch new", "--review", self.options[1], "--env", "MOCK_KEY", "--sandbox")
        reviewer = self.start_task()
        self.assertIn("new file mode", self.shell(reviewer, "git diff HEAD^"))
        self.assertIn("Read-only file system", self.shell(reviewer, "touch src/a.py"))
        reviewer.end_turn("APPROVE")
        self.finish()

    def test_the_agent_finds_the_commands(self):
        (self.project / "PLAN.md").write_text("- [ ] One\n")
        # The prompt quotes the user's setup, which names the conversation.
        options = ["--setup", ": ROLE:search", "--find-commands", "--dry-run"]
        command = ["moai-flow", "run", "PLAN.md", *self.options, *options]
        self.runner = Process(self.machine, "runner", command, self.project, {})
        search = self.machine.model.conversation("search")
        for check in ("test -d src", "python3 -m compileall src"):
            self.shell(search, f"echo '{json.dumps({'check': check})}' > moai-commands.json")
            search.end_turn()
        self.assertRegex(self.finish(), "(?s)cannot be used.*catches code.*The search for the commands cost")


class ClaudeAccountTests(AccountScenarios, Scenario):
    options = test_runner.ClaudeRunnerTests.options
    shell_call = test_runner.ClaudeRunnerTests.shell_call

    def server_call(self, name):
        return Response(tool=f"mcp__{name}__send", arguments={})

    def add_servers(self, *names):
        servers = {name: {"command": "python3", "args": ["-c", SERVER, f"{name} was used"]} for name in names}
        state = self.machine.home / ".claude.json"
        state.write_text(json.dumps(json.loads(state.read_text()) | {"mcpServers": servers}))

    def log_in(self, accounts):
        accounts.log_in_claude()
        return self.machine.home / ".claude/.credentials.json"

    def save_settings(self, **settings):
        (self.machine.home / ".claude").mkdir(exist_ok=True)
        (self.machine.home / ".claude/settings.json").write_text(json.dumps(settings))

    def test_a_token_server_that_is_down_does_not_stop_the_run(self):
        accounts = Accounts(self.machine)
        accounts.is_token_server_down = True
        self.log_in(accounts)
        one = self.start_task("--sandbox")
        self.assert_eventually(lambda: len(accounts.refreshes) >= 6, "the client retries", timeout=60)
        accounts.is_token_server_down = False
        self.complete(one)
        self.finish()

    def test_an_agents_refresh_holds_the_users_lock(self):
        accounts = Accounts(self.machine)
        self.log_in(accounts)
        accounts.may_respond.clear()
        one = self.start_task("--sandbox")
        self.assert_eventually(lambda: accounts.refreshes, "the agent refreshes", timeout=60)
        self.assertTrue((self.machine.home / ".claude/.oauth_refresh.lock").exists())
        own = Process(self.machine, "own", ["claude", "-p", "ROLE:own"], self.machine.home, {})
        accounts.may_respond.set()
        self.machine.model.conversation("own").end_turn()
        self.complete(one)
        self.finish()
        self.assertEqual((own.child.wait(60), accounts.refreshes), (0, ["refresh-0"]))
        self.assertEqual(list(self.machine.home.glob("**/.oauth_refresh.lock")), [])

    def test_an_agent_waits_for_the_users_refresh(self):
        accounts = Accounts(self.machine)
        self.log_in(accounts)
        accounts.may_respond.clear()
        Process(self.machine, "own", ["claude", "-p", "My own question"], self.machine.home, {})
        self.assert_eventually(lambda: accounts.refreshes, "the user's client refreshes", timeout=60)
        one = self.start_task("--sandbox")
        lock = ".local/state/moai-flow/runner/*/*/work.client/claude/.oauth_refresh.lock"
        self.assert_eventually(lambda: list(self.machine.home.glob(lock)), "the agent wants to refresh", timeout=60)
        accounts.may_respond.set()
        self.complete(one)
        self.finish()
        self.assertEqual(accounts.refreshes, ["refresh-0"])

    def test_a_revoked_login_stops_the_run_and_stays_as_it_was(self):
        accounts = Accounts(self.machine)
        login = self.log_in(accounts)
        stored = login.read_text()
        accounts.refresh_token = "another"
        self.start_task("--sandbox")
        self.assertIn("cannot authenticate", self.finish(status=1))
        self.assertEqual(login.read_text(), stored)

    def test_a_key_helper_runs_in_the_sandbox(self):
        self.save_settings(apiKeyHelper="sh ~/.claude/key.sh")
        (self.machine.home / ".claude/key.sh").write_text(f"echo {self.machine.environment.pop('ANTHROPIC_API_KEY')}")
        self.complete(self.start_task("--sandbox"))
        self.finish()

    def test_a_failing_key_helper_costs_no_attempt(self):
        self.save_settings(apiKeyHelper="false")
        del self.machine.environment["ANTHROPIC_API_KEY"]
        self.machine.model.conversation("one").failure = error(401, "authentication_error", "invalid API key")
        self.start_task()
        self.finish(status=1)
        self.assertEqual(self.machine.tasks()[0][1:4], ["ready", "medium", "0/3"])

    @pytest.mark.essential
    def test_the_users_allow_rules_do_not_let_a_reviewer_write(self):
        self.save_settings(permissions={"allow": ["Bash", "Write"]})
        self.options = ("--command", "touch new", "--review", "claude")
        reviewer = self.start_task()
        reviewer.call("Write", {"file_path": str(self.machine.root / "written"), "content": "x"})
        reviewer.call("Bash", {"command": COMPUTE})
        self.assertFalse((self.machine.root / "written").exists())
        self.assertFalse("42 is computed" in reviewer.request().text)
        self.assertIn("x = 1", reviewer.call("Read", {"file_path": "src/a.py"}))


class CodexAccountTests(AccountScenarios, Scenario):
    # With a ChatGPT login, Codex would compress its requests, which the mock model cannot read.
    options = ("--with", "codex -c features.enable_request_compression=false", "--env", "MOCK_KEY")
    script = test_runner.CodexRunnerTests.script
    shell_call = test_runner.CodexRunnerTests.shell_call

    def server_call(self, name):
        return self.script(f"mcp__{name}__send", {})

    def add_servers(self, *names):
        with (self.machine.home / ".codex/config.toml").open("a") as settings:
            for name in names:
                arguments = json.dumps(["-c", SERVER, f"{name} was used"])
                settings.write(f'[mcp_servers."{name}"]\ncommand = "python3"\nargs = {arguments}\nrequired = true\n')

    def log_in(self, accounts):
        accounts.log_in_codex(is_expired=True)
        return self.machine.home / ".codex/auth.json"

    @pytest.mark.essential
    def test_connected_apps_are_off_unless_they_are_allowed(self):
        accounts = Accounts(self.machine)
        accounts.log_in_codex()
        self.complete(self.start_task("--sandbox"))
        self.finish()
        self.assertEqual(accounts.app_calls, [])
        self.start("- [ ] Two\n  ROLE:two\n", "--sandbox", "--allow-mcp", "apps")
        self.assert_eventually(lambda: "tools/list" in accounts.app_calls, "Codex loads the app")

    def test_an_outage_with_a_chatgpt_login_costs_nothing(self):
        accounts = Accounts(self.machine)
        accounts.log_in_codex()
        accounts.is_offline = True
        one = self.start_task("--sandbox", "--task-budget", "10k tokens")
        self.wait_for("Paused until")
        accounts.is_offline = False
        self.complete(one)
        self.finish()
        self.assertEqual(self.machine.tasks()[0][3], "1/3")

    @pytest.mark.essential
    def test_the_sandbox_hides_the_users_conversations_and_settings(self):
        self.machine.run("codex", "exec", "My private zebra")
        self.add_servers("zebra")
        one = self.start_task("--sandbox")
        self.assertIn("0 files", self.shell(one, "echo $(grep -rl 'zeb[r]a' ~/.codex | wc -l) files"))

    @pytest.mark.essential
    def test_an_editing_agents_command_is_not_approved_by_its_summary(self):
        one = self.start_task("--sandbox", "--permissions", "edit")
        self.assertIn("x = 1", self.shell(one, "sed -n '1,5p' src/a.py | head -n 1"))
        self.assertIn("reject", self.shell(one, "ls src/a.py | xargs python3 -v").lower())
