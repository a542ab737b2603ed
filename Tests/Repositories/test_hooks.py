"""The hooks, with the input that the documentation or the source of each client describes."""

import json
import resource

import pytest
from moaiflow import Hub
from workspace import WorkspaceTest, claude_refusal, poll, server_command, write


class CodexSharedServerTests(WorkspaceTest):
    """Codex can start one MCP server for all windows of a folder. Each tool call names its session."""

    def start_server(self, **variables):
        self.shop, self.variables = self.set_up(self.repository(), ["codex"]), variables
        self.server = self.connect(self.shop, ["moai-flow", "mcp"], "codex-mcp-client", **variables)

    def call(self, session, tool, thread=None, **arguments):
        meta = {"sessionId": session, "threadId": thread or session}
        result = self.server.request("tools/call", name=tool, arguments=arguments, _meta=meta)
        self.assertFalse(result["isError"], result)
        return result["structuredContent"]

    def reserve(self, session, file, thread=None):
        """Returns the agent's name."""
        return self.call(session, "reserve", thread, files=[file])["agent_id"]

    def codex_hook(self, event, session, **fields):
        payload = {"hook_event_name": event, "session_id": session, "cwd": str(self.shop)} | fields
        return self.hook(self.shop, "codex", event, payload, **self.variables)

    def refusal(self, session, file):
        patch = {"command": f"*** Begin Patch\n*** Update File: {file}\n@@\n-one\n+two\n*** End Patch"}
        return claude_refusal(self.codex_hook("PreToolUse", session, tool_name="apply_patch", tool_input=patch))

    def agents(self):
        return {line.split("\t")[0] for line in self.moai(self.shop, "agents", "list").splitlines()}

    def test_each_window_is_an_agent_until_its_session_ends(self):
        self.start_server()
        first, second = self.reserve("one", "src/a.py"), self.reserve("two", "src/b.py")
        self.assertEqual(self.reserve("one", "src/c.py", thread="subagent"), first)
        self.assertIn(f"reserved by {first}", self.refusal("two", "src/a.py"))
        self.assertEqual(self.refusal("two", "src/b.py"), "")
        self.assertNotIn(first, self.server.request("initialize", protocolVersion="2025-06-18")["instructions"])

        self.codex_hook("SessionEnd", "one")
        self.assertTrue(poll(lambda: self.agents() == {second}), "only the closed window's agent leaves")
        self.assertIn("src/b.py", self.moai(self.shop, "reservations"))
        self.assertEqual(self.reserve("one", "src/a.py"), first, "a resumed session keeps its name")
        self.server.close()
        self.assertEqual(self.agents(), set())

    @pytest.mark.slow
    def test_a_chosen_name_goes_to_one_window_at_a_time(self):
        self.start_server(MOAI_FLOW_AGENT="ann")
        self.assertEqual([self.reserve("one", "src/a.py"), self.reserve("two", "src/b.py")], ["ann", "ann-2"])
        self.assertIn("reserved by ann", self.refusal("two", "src/a.py"))
        self.assertEqual(self.refusal("two", "src/b.py"), "")
        self.codex_hook("SessionEnd", "one")
        self.assertEqual(self.reserve("three", "src/a.py"), "ann")
        self.assertEqual(self.refusal("three", "src/a.py"), "")
        self.assertIn("reserved by ann-2", self.refusal("three", "src/b.py"))

    @pytest.mark.slow
    def test_sessions_that_never_end_are_bounded(self):
        self.start_server()
        names = [self.reserve(f"window {number}", f"src/{number}.py") for number in range(66)]
        self.assertEqual(self.agents(), set(names[2:]))


class CursorTests(WorkspaceTest):
    """Cursor starts MCP servers from a helper process that is not an ancestor of its hooks."""

    def setUp(self):
        super().setUp()
        self.shop = self.set_up(self.repository(), ["cursor"])

    def cursor(self, config=None, folder=None):
        command = server_command((config or self.shop) / ".cursor/mcp.json")
        command = [word.replace("${workspaceFolder}", str(self.shop)) for word in command]
        return self.connect(folder or self.shop, command, "cursor-vscode")

    def cursor_hook(self, event, conversation, **fields):
        common = {"cursor_version": "3.23.12", "conversation_id": conversation, "workspace_roots": [str(self.shop)]}
        return self.hook(self.shop, "cursor", event, {"hook_event_name": event} | common | fields).json

    def edit(self, conversation, file):
        edit = {"file_path": str(self.shop / file)}
        return self.cursor_hook("preToolUse", conversation, tool_name="Write", tool_input=edit)

    def call_with_hook(self, session, conversation, tool, **arguments):
        result = json.dumps(session.call(tool, **arguments))
        self.cursor_hook("postToolUse", conversation, tool_name=f"MCP:{tool}", tool_input=arguments, tool_output=result)

    def test_an_agent_edits_its_own_file_but_not_anothers(self):
        self.cursor().call("reserve", files=["src/a.py"])
        self.moai(self.shop, "reserve", "src/b.py", "--agent", "ann")
        self.assertEqual(self.edit("first", "src/a.py"), {"permission": "allow"})
        refusal = self.edit("first", "src/b.py")
        self.assertEqual(refusal["permission"], "deny")
        self.assertIn("reserved by ann", refusal["agent_message"])

    def test_two_windows_are_told_apart_once_they_have_reserved(self):
        for conversation, file in (("first", "src/a.py"), ("second", "src/b.py")):
            self.call_with_hook(self.cursor(), conversation, "reserve", files=[file])
        self.assertEqual(self.edit("second", "src/a.py")["permission"], "deny")
        self.assertEqual(self.edit("second", "src/b.py")["permission"], "allow")
        self.cursor_hook("sessionEnd", "first")
        reservations = self.moai(self.shop, "reservations")
        self.assertNotIn("src/a.py", reservations)
        self.assertIn("src/b.py", reservations)

    def test_only_the_end_of_its_own_conversation_releases_a_task(self):
        self.moai(self.shop, "tasks", "add", "work", "--agent", "ann")
        self.call_with_hook(self.cursor(), "first", "task_claim")
        self.cursor_hook("sessionEnd", "another")
        self.assertIn("\tleased\t", self.moai(self.shop, "tasks", "list"))
        self.cursor_hook("sessionEnd", "first")
        self.assertIn("\tready\t", self.moai(self.shop, "tasks", "list"))

    def test_a_server_that_starts_in_the_home_folder_joins_the_projects_swarm(self):
        self.moai(self.home, "init", "--user", "--yes", "--client", "cursor")
        self.moai(self.shop, "reserve", "src/a.py", "--agent", "ann")
        result = self.cursor(config=self.home, folder=self.home).attempt("reserve", files=["src/a.py"])
        self.assertIn("ann", result.get("error", "granted"))


class CopilotTests(WorkspaceTest):
    """Copilot runs its own hooks, and also those in .claude/settings.json."""

    def setUp(self):
        super().setUp()
        self.shop = self.set_up(self.repository(), ["claude", "vscode"], "--wake")
        self.moai(self.shop, "reserve", "src/a.py", "--agent", "ann")

    def run_claudes_hook(self, event, **fields):
        common = {"session_id": "aaaaaaaa", "timestamp": "2026-11-01T10:00:00Z", "cwd": str(self.shop)}
        return self.hook(self.shop, "claude", event, {"hook_event_name": event} | common | fields)

    def assert_denied(self, result):
        self.assertEqual(result.json.get("permissionDecision"), "deny", result.text)
        self.assertIn("reserved by ann", result.json["permissionDecisionReason"])

    def test_its_own_hook_guards_edits(self):
        def edit(file):
            call = {"toolName": "edit", "toolArgs": json.dumps({"path": file})}
            return self.hook(self.shop, "vscode", "preToolUse", {"sessionId": "s", "cwd": str(self.shop)} | call)

        self.assert_denied(edit("src/a.py"))
        self.assertEqual(edit("src/b.py").text, "")

    def test_claudes_hook_refuses_in_copilots_format(self):
        self.assert_denied(self.run_claudes_hook("PreToolUse", tool_name="Edit", tool_input={"path": "src/a.py"}))

    def test_every_file_of_a_multiple_replacement_is_checked(self):
        edits = {"replacements": [{"filePath": str(self.shop / file)} for file in ("src/b.py", "src/a.py")]}
        result = self.run_claudes_hook("PreToolUse", tool_name="multi_replace_string_in_file", tool_input=edits)
        self.assertIn("reserved by ann", claude_refusal(result))

    def test_the_wake_hook_does_not_hold_up_the_end_of_a_turn(self):
        self.claude(self.shop, "aaaaaaaa").call("catch_up")
        self.environment["MOAI_FLOW_AGENT"] = "claude-aaaaaaaa"
        result = self.run_claudes_hook("Stop")
        self.assertEqual((result.status, result.text), (0, ""))


class GeminiTests(WorkspaceTest):
    def setUp(self):
        super().setUp()
        self.shop = self.set_up(self.repository("src/parser.swift", "src/lexer.swift"), ["gemini"])

    def gemini_hook(self, event, **fields):
        payload = {"hook_event_name": event, "session_id": "s", "cwd": str(self.shop)} | fields
        return self.hook(self.shop, "gemini", event, payload)

    def test_paths_are_read_as_gemini_corrects_them(self):
        self.moai(self.shop, "reserve", "src/parser.swift", "--agent", "ann")
        cases = [
            ("replace", "src/parser.swift", "deny"),
            ("replace", "parser.swift", "deny"),
            ("replace", "@src/parser.swift", "deny"),
            ("write_file", "@src/parser.swift", "deny"),
            ("replace", "lexer.swift", None),
            ("write_file", "parser.swift", None),
        ]
        for tool, path, decision in cases:
            with self.subTest(tool=tool, path=path):
                result = self.gemini_hook("BeforeTool", tool_name=tool, tool_input={"file_path": path})
                self.assertEqual((result.status, result.json.get("decision")), (0, decision))

    def test_news_is_not_marked_as_read_after_clear(self):
        """Gemini CLI drops the hook's output after /clear."""
        self.moai(self.shop, "agents", "register", "gem")
        self.moai(self.shop, "tasks", "add", "run the tests", "--agent", "gem")
        ann = self.connect(self.shop, ["moai-flow", "mcp", "--agent", "ann"], "another-client")
        token = ann.call("task_claim")["tasks"][0]["lease"]["handle"]
        ann.call("task_complete", token=token, result="main is broken")
        self.environment["MOAI_FLOW_AGENT"] = "gem"
        self.gemini_hook("SessionStart", source="clear")
        self.assertIn("main is broken", self.gemini_hook("SessionStart", source="resume").output)


class InputTests(WorkspaceTest):
    def setUp(self):
        super().setUp()
        self.shop = self.set_up(self.repository())
        self.moai(self.shop, "reserve", "src/a.py", "--agent", "ann")

    def guard(self, input, *options, client="claude"):
        return self.attempt(self.shop, "moai-flow", "guard", "--client", client, *options, input=input)

    def tool_call(self, tool, **arguments):
        call = {"tool_name": tool, "tool_input": arguments}
        return json.dumps({"hook_event_name": "PreToolUse", "session_id": "bbbbbbbb", "cwd": str(self.shop)} | call)

    def check_write(self, content):
        for options in ((), ("--strict",)):
            with self.subTest(options=options):
                reserved, free = (self.tool_call("Write", content=content, file_path=f"src/{name}.py") for name in "ab")
                self.assertIn("reserved by ann", claude_refusal(self.guard(reserved, *options)))
                self.assertEqual(claude_refusal(self.guard(free, *options)), "")

    def test_a_large_write_is_checked(self):
        self.check_write("x" * 3_000_000)

    def test_a_write_with_a_lone_surrogate_is_checked(self):
        self.check_write("half an emoji: \ud83d")

    def test_unreadable_input_is_refused_only_with_strict(self):
        for input in ("not JSON", "[]", '{"tool_name": "Write", "tool_input": {"fil', self.tool_call("Write")):
            with self.subTest(input):
                self.assertIn("cannot check", claude_refusal(self.guard(input, "--strict")))
                self.assertEqual(claude_refusal(self.guard(input)), "")
                self.assertEqual(self.guard(input, client="cursor").json, {"permission": "allow"})

    def test_patch_headings_are_trimmed_as_codex_trims_them(self):
        for heading in ("*** Delete File: src/a.py ", "  *** Delete File: src/a.py"):
            with self.subTest(heading):
                call = self.tool_call("apply_patch", command=f"*** Begin Patch\n{heading}\n*** End Patch")
                self.assertIn("reserved by ann", claude_refusal(self.guard(call, client="codex")))

    def test_git_commands_are_refused_only_if_they_discard_anothers_work(self):
        def refusal(command):
            return claude_refusal(self.guard(self.tool_call("Bash", command=command)))

        discarding = ("git stash", "git reset --hard", "git checkout -- .", "cd src && git restore a.py")
        for command in (*discarding, "git clean -fd"):
            self.assertEqual(refusal(command), "", f"{command}, without changes")
        write(self.shop / "src/a.py", "two\n")
        write(self.shop / "src/new.py", "two\n")
        self.moai(self.shop, "reserve", "src/new.py", "--agent", "ann")
        for command in (*discarding, "git clean -fd"):
            self.assertIn("reserved by ann", refusal(command), command)
        for command in ("git stash list", "git checkout -- src/b.py", "git clean -n", "git diff src/a.py"):
            self.assertEqual(refusal(command), "", command)


@pytest.mark.slow
class LargeSwarmTests(WorkspaceTest):
    """Without a hub, the guard reads a cache of the reservations in place of the whole swarm."""

    def project_after_a_hub_crash(self, name, task_count):
        shop = self.set_up(self.repository(name=name))
        hub, url = self.serve(self.data_folder(shop))
        ann = Hub(url).swarm().join("ann")
        for _ in range(task_count // 100):
            ann.add_plan([{"payload": "x" * 200}] * 100)
        ann.lock("src/a.py", lease_ms=3_600_000)
        if task_count:
            cache = self.cache(shop)
            self.assertTrue(poll(lambda: cache.exists() and "src/a.py" in cache.read_text(), 10), f"no {cache}")
        hub.kill()
        hub.wait()
        return shop

    def cache(self, shop):
        return self.data_folder(shop) / "sessions/default/reservations.json"

    def guard_seconds(self, shop):
        """The guard's processor time, which depends less on the machine's load than its duration does."""
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        self.assertIn("reserved by ann", self.edit_refusal(shop, "bbbbbbbb", "src/a.py"))
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    @pytest.mark.benchmark
    def test_the_guards_time_does_not_grow_with_the_swarm(self):
        projects = self.project_after_a_hub_crash("small", 0), self.project_after_a_hub_crash("large", 20_000)
        small, large = (min(self.guard_seconds(shop) for _ in range(5)) for shop in projects)
        self.assertLess(large, 3 * small)

    @pytest.mark.essential
    def test_an_outdated_or_damaged_cache_is_not_used(self):
        shop = self.project_after_a_hub_crash("large", 5_000)
        outdated = self.cache(shop).read_text()
        self.moai(shop, "reserve", "src/b.py", "--agent", "kim")
        for name, contents in (("outdated", outdated), ("damaged", outdated[: len(outdated) // 2])):
            with self.subTest(name):
                self.cache(shop).write_text(contents)
                self.assertIn("reserved by kim", self.edit_refusal(shop, "bbbbbbbb", "src/b.py"))
