"""What `init` writes, as each client and each colleague will read it."""

from workspace import HOOK_FILES, WorkspaceTest, read_json, write

RULE = "Never push to main."


class SetupTests(WorkspaceTest):
    def test_hooks_block_nothing_on_a_machine_without_moai_flow(self):
        """Gemini CLI and Copilot deny a tool call if its hook exits with 127."""
        shop = self.set_up(self.repository(), list(HOOK_FILES), "--wake")
        self.program.unlink()
        edit = {"session_id": "s", "cwd": str(shop), "tool_name": "Write", "tool_input": {"file_path": "src/a.py"}}
        for client, file in HOOK_FILES.items():
            with self.subTest(client):
                for event in read_json(shop / file)["hooks"]:
                    result = self.hook(shop, client, event, edit, PATH=str(self.program.parent))
                    self.assertEqual((result.status, result.errors), (0, ""), event)
        self.assertEqual(self.hook(shop, "cursor", "preToolUse", edit).json, {"permission": "allow"})

    def test_opencode_still_reads_the_rules_in_claude_md(self):
        """opencode reads CLAUDE.md only if there is no AGENTS.md, or if its configuration lists the file."""
        for clients in (["opencode"], ["opencode", "codex"]):
            with self.subTest(clients):
                shop = self.repository(name="-".join(clients))
                write(shop / "CLAUDE.md", f"{RULE}\n")
                self.set_up(shop, clients)
                names = ["AGENTS.md" if (shop / "AGENTS.md").exists() else "CLAUDE.md"]
                names += read_json(shop / "opencode.json").get("instructions", [])
                instructions = "".join((shop / name).read_text() for name in names)
                self.assertIn(RULE, instructions)
                self.assertIn("## Other agents", instructions)

    def test_opencode_still_reads_the_users_own_rules(self):
        write(self.home / ".claude/CLAUDE.md", f"{RULE}\n")
        self.moai(self.home, "init", "--user", "--yes", "--client", "opencode")
        files = self.home / ".config/opencode/AGENTS.md", self.home / ".claude/CLAUDE.md"
        instructions = next(file for file in files if file.exists()).read_text()
        self.assertIn(RULE, instructions)
        self.assertIn("## Other agents", instructions)

    def test_gemini_gets_the_instructions_in_a_file_that_it_reads(self):
        shop = self.set_up(self.repository(), ["gemini"])
        self.assertIn("## Other agents", self.git(shop, "show", "HEAD:GEMINI.md"))

    def test_user_setup_follows_the_clients_variables(self):
        config, gemini = self.root / "config", self.root / "gemini"
        clients = ["--client=vscode", "--client=opencode", "--client=gemini"]
        self.moai(self.home, "init", "--user", "--yes", *clients, XDG_CONFIG_HOME=config, GEMINI_CLI_HOME=gemini)
        files = {
            config / "Code/User/mcp.json": "servers",
            config / "opencode/opencode.json": "mcp",
            gemini / ".gemini/settings.json": "mcpServers",
        }
        for file, field in files.items():
            self.assertTrue(file.exists(), file)
            self.assertIn("swarm", read_json(file)[field])
        self.assertFalse((self.home / ".config").exists() or (self.home / ".gemini").exists())

    def test_tools_are_allowed_unless_an_option_says_otherwise(self):
        for options, is_allowed in (((), True), (("--no-allow-tools",), False)):
            with self.subTest(options):
                shop = self.set_up(self.repository(name=str(is_allowed)), ["claude", "codex"], *options)
                self.assertEqual("mcp__swarm" in (shop / ".claude/settings.json").read_text(), is_allowed)
                self.assertEqual('"approve"' in (shop / ".codex/config.toml").read_text(), is_allowed)
