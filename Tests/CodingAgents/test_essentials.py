"""The main scenarios of a swarm of real coding agents."""

import json
import re

import pytest
from scenario import CLIENTS, Scenario
from sessions import Claude, Codex


class EssentialTests(Scenario):
    def test_server_and_hooks_load_and_agree_on_the_agent(self):
        self.set_up_project()
        for client in CLIENTS:
            with self.subTest(client.title):
                session = self.headless(client)
                first_request = session.context
                agent = session.reserve("src/a.py")
                introduction = f"You are agent {agent} of a swarm"
                # The hook's greeting depends on whether the server has registered the agent by then.
                greeting = rf"{introduction}(( in \S+)?\. You are new to this swarm|\. Nothing has happened)"
                for pattern in ("## Other agents", f"{introduction} in ", greeting):
                    self.assertTrue(re.search(pattern, first_request), f"the first request lacks {pattern!r}")
                self.assert_can_edit(session, "src/a.py")
                self.assertEqual(session.finish(), 0)

    def test_editing_tools_cannot_change_reserved_files(self):
        self.set_up_project()
        source, new, notebook = (self.project / "src" / name for name in ("a.py", "new.py", "n.ipynb"))
        cell = {"id": "c", "cell_type": "code", "source": "x", "metadata": {}, "outputs": [], "execution_count": None}
        notebook.write_text(json.dumps({"cells": [cell], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}))
        self.machine.moai("reserve", "src/a.py", "src/new.py", "src/n.ipynb", "--agent", "ann")
        before = {path: path.read_text() for path in source.parent.iterdir()}
        claude, codex = self.headless(Claude), self.headless(Codex)
        claude.model.call("ToolSearch", {"query": "select:NotebookEdit"})
        claude.model.call("Read", {"file_path": str(notebook)})
        cell_edit = {"notebook_path": str(notebook), "cell_id": "c", "new_source": "y"}
        hunk = "@@\n-x = 1\n+x = 2"
        results = {
            "Edit": claude.edit(source, "x = 1", "x = 2"),
            "Write": claude.model.call("Write", {"file_path": str(new), "content": "y"}),
            "NotebookEdit": claude.model.call("NotebookEdit", cell_edit),
            "add": codex.patch("*** Add File: src/new.py\n+y"),
            "update": codex.patch(f"*** Update File: src/a.py\n{hunk}"),
            "move from": codex.patch(f"*** Update File: src/a.py\n*** Move to: src/z.py\n{hunk}"),
            "move onto": codex.patch(f"*** Update File: src/b.py\n*** Move to: src/a.py\n{hunk}"),
            "delete": codex.patch("*** Delete File: src/a.py"),
        }
        for edit, result in results.items():
            with self.subTest(edit):
                self.assertIn("is reserved by ann", result)
        self.assertEqual({path: path.read_text() for path in source.parent.iterdir()}, before)

    @pytest.mark.slow
    def test_a_nested_client_leaves_its_parents_task_files_and_messages_alone(self):
        self.set_up_project()
        for client, command in ((Claude, "claude -p"), (Codex, "codex exec")):
            with self.subTest(command):
                parent, child = self.headless(Claude), client(self.machine)
                agent = parent.reserve("src/a.py")
                parent.claim()
                self.machine.moai("send", agent, "for the parent", "--agent", "ann")
                call = parent.model.start("Bash", {"command": f"{command} '{child.prompt}' < /dev/null"})
                self.assert_not_told(child, "for the parent")
                self.assert_not_told(child, f"You are agent {agent} ")
                child.model.end_turn()
                parent.model.result(call)
                self.assertTrue(self.machine.is_reserved("src/a.py"))
                self.assertIn(agent, self.machine.task_holders())
                parent.finish()

    @pytest.mark.slow
    def test_a_headless_run_ends_although_waking_is_on(self):
        self.set_up_project("--wake")
        for client in CLIENTS:
            with self.subTest(client.title):
                session = self.headless(client)
                self.assertIn("handle", session.tool("catch_up"))
                self.assertEqual(session.finish(timeout=30), 0)

    @pytest.mark.slow
    def test_headless_runs_may_call_the_tools_without_options(self):
        self.set_up_project()
        # Claude Code ignores a project's permissions until the folder is trusted.
        window, claude = Claude(self.machine), Claude(self.machine)
        window.permissions, claude.permissions = ("--permission-mode", "acceptEdits"), ()
        window.open_window()
        window.close_window()
        claude.run_headless()
        for session in (claude, self.headless(Codex)):
            with self.subTest(session.title):
                self.assertIn("handle", session.tool("catch_up"))
                self.assertIn("revision", session.tool("state_set", state_key=session.name, value=1))
                self.assertIn("revision", session.tool("memory_store", namespace="n", key=session.name, value=1))
