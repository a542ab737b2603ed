"""Reservations against the real clients' edits and shell commands."""

import pytest
from scenario import CLIENTS, Scenario
from sessions import Claude, Codex

pytestmark = pytest.mark.slow

NEW_MESSAGE = "You have a new message in the swarm."


class EditTests(Scenario):
    def add_worktree(self):
        self.machine.shell("git add -A && git commit -qm setup && git worktree add -q ../tree")
        return self.machine.root / "tree"

    @pytest.mark.essential
    def test_two_codex_windows_cannot_edit_each_others_files(self):
        """All windows share one daemon, so their servers and hooks have the same parent process."""
        self.set_up_project()
        first, second = self.window(Codex), self.window(Codex)
        first_agent, second_agent = first.reserve("src/a.py"), second.reserve("src/b.py")
        self.assert_can_edit(second, "src/b.py")
        self.assert_cannot_edit(second, "src/a.py", first_agent)
        self.assert_cannot_edit(first, "src/b.py", second_agent)

    def test_a_linked_worktree_shares_the_reservations(self):
        self.set_up_project()
        worktree = self.add_worktree()
        self.machine.moai("reserve", "src/a.py", "--agent", "ann")
        for client in CLIENTS:
            with self.subTest(client.title):
                session = self.headless(client, folder=worktree)
                session.reserve("src/b.py")
                self.assertTrue(self.machine.is_reserved("src/b.py"))
                self.assert_can_edit(session, "src/b.py")
                self.assert_cannot_edit(session, "src/a.py", "ann")
                session.finish()

    def test_an_edit_blocks_other_sessions_only_in_the_same_checkout(self):
        self.set_up_project()
        worktree = self.add_worktree()
        for client, other_client, file in ((Claude, Codex, "src/a.py"), (Codex, Claude, "src/b.py")):
            with self.subTest(f"{client.title} edits first"):
                first, second = self.headless(client), self.headless(other_client)
                elsewhere = self.headless(other_client, folder=worktree)
                self.assert_can_edit(first, file)
                self.assert_cannot_edit(second, file, client.__name__.lower())
                self.assert_can_edit(elsewhere, file)
                self.assert_can_edit(first, file)
                first.finish()
                self.assert_can_edit(second, file)
                second.finish()
                elsewhere.finish()


class ShellTests(Scenario):
    def test_recognizable_commands_are_refused(self):
        self.set_up_project()
        self.machine.moai("reserve", "src/a.py", "--agent", "ann")
        file = self.project / "src/a.py"
        commands = (
            "sed -i s/x/y/ src/a.py",
            "echo y > src/a.py",
            "mv src/a.py src/z.py",
            "git checkout -- src/a.py",
            "apply_patch <<'EOF'\n*** Begin Patch\n*** Delete File: src/a.py\n*** End Patch\nEOF",
        )
        for client in CLIENTS:
            session = self.headless(client)
            for command in commands:
                with self.subTest(client.title, command=command):
                    file.write_text("x = 2\n")
                    self.assertIn("is reserved by ann", session.shell(command))
                    self.assertEqual(file.read_text(), "x = 2\n")
            session.finish()

    @pytest.mark.essential
    def test_git_stash_is_refused_over_another_agents_work(self):
        self.set_up_project()
        owner = self.headless(Claude)
        agent = owner.reserve("src/a.py")
        self.assert_can_edit(owner, "src/a.py")
        for client in CLIENTS:
            with self.subTest(client.title):
                result = self.headless(client).shell("git stash")
                self.assertIn(f"is reserved by {agent}", result)
                self.assertIn("'git stash' would discard", result)
                self.assertEqual(self.machine.shell("git stash list"), "")
        owner.shell("git stash")
        self.assertIn("stash@{0}", self.machine.shell("git stash list"))

    def test_a_script_that_changes_a_reserved_file_is_reported_to_both_agents(self):
        self.set_up_project()
        (self.project / "format.sh").write_text('for file in src/*.py; do echo "# formatted" >> "$file"; done\n')
        for client, other_client in ((Claude, Codex), (Codex, Claude)):
            with self.subTest(f"{client.title} runs the script"):
                writer, owner = self.headless(client), self.headless(other_client)
                agent = owner.reserve("src/a.py")
                writer.shell("sh format.sh")
                self.assert_told(writer, f"Files reserved by {agent} changed during this command")
                owner.shell("true")
                self.assert_told(owner, NEW_MESSAGE)
                message = owner.tool("read_inbox")
                self.assertIn("changed during a shell command of", message)
                self.assertIn("src/a.py", message)
                self.assertNotIn("src/b.py", message)
                writer.finish()
                owner.finish()
