"""Hubs and MCP servers whose folder, binary or network changes under them."""

import shutil
import socket
import sys
import time

import pytest
from workspace import PROGRAM, WorkspaceTest, poll

# Enables loopback in a new network namespace, as sandboxes do, and runs the command.
ENABLE_LOOPBACK = """
import fcntl, os, socket, struct, sys
SIOCSIFFLAGS, IFF_UP, IFF_RUNNING = 0x8914, 0x1, 0x40
fcntl.ioctl(socket.socket(), SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP | IFF_RUNNING))
os.execvp(sys.argv[1], sys.argv[1:])
"""


class FolderTests(WorkspaceTest):
    @pytest.mark.real_time
    def test_the_swarm_survives_git_clean(self):
        shop = self.set_up(self.repository())
        ann = self.claude(shop, "aaaaaaaa")
        ann.call("reserve", files=["src/a.py"])
        self.git(shop, "clean", "-fdx")
        ben = self.claude(shop, "bbbbbbbb")
        self.assertIn("claude-aaaaaaaa", ben.attempt("reserve", files=["src/a.py"]).get("error", "granted"))
        start = time.monotonic()
        ann.call("task_add", payload="after")
        self.assertLess(time.monotonic() - start, 10)
        self.assertEqual(ben.payloads(), ["after"])
        self.assertIn("after", self.moai(shop, "tasks", "list", "--data", ".moai-flow"))

    def test_a_renamed_project_keeps_its_tasks(self):
        shop = self.set_up(self.repository())
        ann = self.claude(shop, "aaaaaaaa")
        ann.call("task_add", payload="the plan")
        ann.close()
        renamed = shop.rename(self.root / "webshop")
        self.moai(renamed, "init", "--yes")
        self.assertEqual(self.claude(renamed, "bbbbbbbb").payloads(), ["the plan"])
        self.moai(renamed, "doctor")
        self.assertFalse(shop.exists())

    def test_a_running_session_follows_a_renamed_project(self):
        shop = self.set_up(self.repository())
        ann = self.claude(shop, "aaaaaaaa")
        ann.call("task_add", payload="before")
        renamed = shop.rename(self.root / "webshop")
        ben = self.claude(renamed, "bbbbbbbb")
        ann.call("task_add", payload="after")
        self.assertEqual(ben.payloads(), ["before", "after"])
        self.assertFalse(shop.exists())

    def test_a_hub_exits_when_it_loses_its_folder(self):
        changes = {"deleted": shutil.rmtree, "moved": lambda folder: folder.rename(self.root / "elsewhere")}
        for name, change in changes.items():
            with self.subTest(name):
                data = self.root / name
                hub, url = self.serve(data)
                self.moai(self.root, "tasks", "add", "work", "--hub", url, "--agent", "ann")
                change(data)
                self.assertEqual(poll(hub.poll, 10), 3)
                self.assertFalse(data.exists())
        self.assertIn("work", self.moai(self.root, "tasks", "list", "--data", "elsewhere"))


class BinaryTests(WorkspaceTest):
    def check_session_survives(self, change):
        self.program.unlink()
        shutil.copy(PROGRAM, self.program)
        shop = self.set_up(self.repository())
        # Another session starts the first hub, so that this server has not looked for its own binary yet.
        self.claude(shop, "aaaaaaaa").close()
        session = self.claude(shop, "bbbbbbbb")
        session.call("task_add", payload="before")
        data = self.data_folder(shop)
        change()
        self.kill_hub(data)
        session.call("task_add", payload="after")
        self.assertEqual(session.payloads(), ["before", "after"])

    def test_a_session_restarts_its_hub_after_an_upgrade(self):
        self.check_session_survives(lambda: shutil.copy(PROGRAM, self.root / "upgrade").replace(self.program))

    def test_a_session_restarts_its_hub_after_the_binary_moved(self):
        self.check_session_survives(lambda: self.program.rename(self.root / "moved"))

    def test_a_session_restarts_its_hub_after_an_uninstall(self):
        self.check_session_survives(self.program.unlink)


class NetworkTests(WorkspaceTest):
    @pytest.mark.slow
    def test_commands_in_a_sandbox_work_or_name_the_cause(self):
        sandbox = ["unshare", "--map-root-user", "--net", sys.executable, "-c", ENABLE_LOOPBACK]
        if not shutil.which("unshare") or self.attempt(self.root, *sandbox, "true").status:
            self.skipTest("network namespaces are unavailable, so commands in a sandbox are not tested")
        shop = self.set_up(self.repository())
        ann = self.claude(shop, "aaaaaaaa")
        ann.call("task_add", payload="the plan")
        ann.call("reserve", files=["src/a.py"])

        def sandboxed(*arguments):
            return self.attempt(shop, *sandbox, "moai-flow", *arguments)

        self.assertIn("the plan", sandboxed("tasks", "list").output)
        self.assertEqual(sandboxed("guard", "src/a.py", "--agent", "ben").status, 1)
        for result in (sandboxed("tasks", "add", "more", "--agent", "ben"), sandboxed("doctor")):
            self.assertNotEqual(result.status, 0)
            self.assertIn("because of a sandbox or a container", result.text)
            self.assertNotRegex(result.text, r"\bkill\b|\bend (that|its) process")
        self.assertEqual(ann.payloads(), ["the plan"])

    @pytest.mark.real_time
    def test_a_hanging_first_hub_does_not_delay_commands_or_the_guard(self):
        del self.environment["MOAI_FLOW_TEST_HOOK_TIMEOUT_MS"]
        shop = self.set_up(self.repository())
        _, url = self.serve(self.root / "data")
        self.moai(shop, "reserve", "src/a.py", "--hub", url, "--agent", "ann")
        # The kernel accepts connections to this socket, and nothing reads them.
        with socket.create_server(("127.0.0.1", 0)) as hanging:
            self.environment["MOAI_FLOW_HUB"] = f"http://127.0.0.1:{hanging.getsockname()[1]},{url}"
            start = time.monotonic()
            self.moai(shop, "tasks", "add", "work", "--agent", "ann")
            self.assertLess(time.monotonic() - start, 8)
            self.assertIn("reserved by ann", self.edit_refusal(shop, "bbbbbbbb", "src/a.py"))

    @pytest.mark.real_time
    def test_the_guard_allows_an_edit_if_its_only_hub_hangs(self):
        del self.environment["MOAI_FLOW_TEST_HOOK_TIMEOUT_MS"]
        shop = self.set_up(self.repository())
        with socket.create_server(("127.0.0.1", 0)) as hanging:
            self.environment["MOAI_FLOW_HUB"] = f"http://127.0.0.1:{hanging.getsockname()[1]}"
            start = time.monotonic()
            self.assertEqual(self.edit_refusal(shop, "bbbbbbbb", "src/a.py"), "")
            self.assertLess(time.monotonic() - start, 8)
