"""Projects that `init --wake` of an earlier release set up keep working."""

import hashlib
import json
import re
from pathlib import Path

from workspace import HOOK_FILES, WorkspaceTest, read_json, server_command, write

RELEASED = Path(__file__).resolve().parents[1] / "Released"


class ReleasedSetupTests(WorkspaceTest):
    files = read_json(RELEASED / "80292beb/init.json")
    data = ".moai-flow"

    def setUp(self):
        super().setUp()
        self.shop = self.repository()
        for name, text in self.files.items():
            write(self.shop / name, text.replace("@PROJECT@", str(self.shop)))
        self.commit(self.shop)

    def test_the_server_entry_and_the_hooks_work(self):
        shop = self.shop
        ann = self.claude(shop, "aaaaaaaa")
        ann.call("reserve", files=["src/a.py"])
        self.assertEqual(self.data_folder(shop), shop / self.data)
        self.assertIn("src/a.py", self.moai(shop, "reservations", "--data", self.data))
        self.moai(shop, "send", "claude-aaaaaaaa", "main is broken", "--agent", "kim")
        self.assertEqual(self.claude_hook(shop, "aaaaaaaa", "Stop").status, 2)
        self.assertIn("main is broken", self.claude_hook(shop, "aaaaaaaa", "SessionStart").output)
        self.assertEqual(self.edit_refusal(shop, "aaaaaaaa", "src/a.py"), "")
        for client, event in (
            ("claude", "PreToolUse"),
            ("codex", "PreToolUse"),
            ("cursor", "preToolUse"),
            ("gemini", "BeforeTool"),
        ):
            with self.subTest(client):
                edit = {"session_id": "bbbbbbbb", "tool_name": "Write", "tool_input": {"file_path": "src/a.py"}}
                result = self.hook(shop, client, event, {"hook_event_name": event, "cwd": str(shop)} | edit)
                self.assertIn('"deny"', result.output)
                self.assertIn("reserved by claude-aaaaaaaa", result.output)
        self.claude_hook(shop, "aaaaaaaa", "SessionEnd")
        self.assertNotIn("src/a.py", self.moai(shop, "reservations"))

    def test_a_clone_does_not_follow_the_committed_path(self):
        self.moai(self.shop, "tasks", "add", "the plan", "--agent", "ann")
        clone = self.root / "clone"
        self.git(self.root, "clone", "-q", self.shop, clone)
        self.assertEqual(self.claude(clone, "aaaaaaaa").payloads(), [])
        # This client names its project in no variable.
        gemini = self.connect(clone, server_command(clone / ".gemini/settings.json"), "gemini-cli-mcp-client")
        self.assertEqual(gemini.payloads(), [])

    def trust_codex(self):
        """Writes what Codex writes when its user trusts the folder and approves the hooks."""
        config = f'[projects."{self.shop}"]\ntrust_level = "trusted"\n'
        file = self.shop / HOOK_FILES["codex"]
        for event, (group,) in read_json(file)["hooks"].items():
            name = re.sub(r"\B(?=[A-Z])", "_", event).lower()
            definition = group | {"event_name": name, "hooks": [{"async": False} | group["hooks"][0]]}
            digest = hashlib.sha256(json.dumps(definition, sort_keys=True, separators=(",", ":")).encode()).hexdigest()
            config += f'[hooks.state."{file}:{name}:0:0"]\ntrusted_hash = "sha256:{digest}"\n'
        write(self.home / ".codex/config.toml", config)

    def assert_doctor_passes(self):
        self.trust_codex()
        self.assertIn("Codex", self.moai(self.shop, "doctor"))

    def test_doctor_checks_the_entries(self):
        self.trust_codex()
        result = self.attempt(self.shop, "moai-flow", "doctor")
        self.assertEqual(result.status, 1)
        self.assertIn("GEMINI.md lacks our lines; run 'moai-flow init'", result.output)

    def test_init_upgrades_the_entries_without_duplicates(self):
        shop = self.shop
        self.moai(shop, "tasks", "add", "the plan", "--agent", "ann")
        self.moai(shop, "init", "--yes", "--wake")
        for name in self.files:
            if not name.startswith(self.data):
                self.assertNotIn(str(shop), (shop / name).read_text(), name)
        for name in HOOK_FILES.values():
            hooks = read_json(shop / name)["hooks"]
            self.assertEqual({event: len(entries) for event, entries in hooks.items()}, dict.fromkeys(hooks, 1), name)
            self.assertIn("hook after-tool", (shop / name).read_text())
        self.assertEqual((shop / ".codex/config.toml").read_text().count("[mcp_servers.swarm]"), 1)
        self.assertEqual((shop / "AGENTS.md").read_text().count("## Other agents"), 1)
        self.assertIn("Nothing to change.", self.moai(shop, "init", "--yes", "--wake"))
        self.assertEqual(self.claude(shop, "aaaaaaaa").payloads(), ["the plan"])
        self.assert_doctor_passes()

    def assert_undo_removes_everything(self):
        self.moai(self.shop, "init", "--undo", "--yes")
        self.assertEqual({path.name for path in self.shop.iterdir()}, {".git", "src"})

    def test_undo_removes_the_entries(self):
        self.assert_undo_removes_everything()

    def test_undo_removes_upgraded_entries(self):
        self.moai(self.shop, "init", "--yes")
        self.assert_undo_removes_everything()


class Release030SetupTests(ReleasedSetupTests):
    files = read_json(RELEASED / "cd6175dc/init.json")
    data = ".git/moai-flow"

    def setUp(self):
        super().setUp()
        (self.shop / ".moai-flow").symlink_to(self.data)

    def test_doctor_checks_the_entries(self):
        self.assert_doctor_passes()


class Release070SetupTests(Release030SetupTests):
    files = read_json(RELEASED / "de6dcbf1/init.json")
