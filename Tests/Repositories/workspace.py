"""Support for tests that use `moai-flow` in real git repositories, with stand-ins for the coding agents.

    Tools/pytest Tests/Repositories

Each test has a scratch folder, a home folder and an environment of its own. The stand-ins start the MCP server and the
hooks with the commands that `init` wrote. Tests/CodingAgents runs the real clients.
"""

from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import json
import os
import queue
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, TypeVar

Value = TypeVar("Value")
PROGRAM = Path(os.environ["MOAI_FLOW"]).resolve()
TIMEOUT = 60
PR_SET_CHILD_SUBREAPER = 36
HOOK_FILES = {
    "claude": ".claude/settings.json",
    "codex": ".codex/hooks.json",
    "cursor": ".cursor/hooks.json",
    "gemini": ".gemini/settings.json",
    "vscode": ".github/hooks/moai-flow.json",
}
CLOCK_SOURCE = """
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = syscall(SYS_clock_gettime, clock, now);
  if (clock != CLOCK_REALTIME) return result;
  char text[32] = "";
  int file = open(OFFSET_FILE, O_RDONLY);
  if (read(file, text, 31) > 0) now->tv_sec += atol(text);
  close(file);
  return result;
}
"""


def poll(condition: Callable[[], Value], timeout: float = 30) -> Value:
    """Returns the condition's first true value, or its last value after the timeout."""
    deadline = time.monotonic() + timeout
    while not (value := condition()) and time.monotonic() < deadline:
        time.sleep(0.1)
    return value


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def read_json(path: Path) -> Any:
    return json.loads(path.read_text())


def descendants() -> list[int]:
    """The processes that this process started, directly or not."""
    parents = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            parents[int(stat.parent.name)] = int(stat.read_text().rpartition(")")[2].split()[1])
    found = [os.getpid()]
    for process in found:
        found += [child for child, parent in parents.items() if parent == process]
    return found[1:]


@dataclasses.dataclass
class Result:
    status: int
    output: str
    errors: str

    @property
    def text(self) -> str:
        return self.output + self.errors

    @property
    def json(self) -> Any:
        """The output as JSON. A hook that prints nothing counts as an empty object."""
        return json.loads(self.output or "{}")


class Session:
    """A connection to an MCP server over standard input and output."""

    def __init__(self, process: subprocess.Popen[str], client_name: str, id: str) -> None:
        assert process.stdin and process.stdout
        self.process, self.input, self.output, self.id = process, process.stdin, process.stdout, id
        self.lines: queue.Queue[str] = queue.Queue()
        threading.Thread(target=self.read_lines, daemon=True).start()
        client = {"name": client_name, "version": "1"}
        self.request("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=client)
        self.send(method="notifications/initialized")

    def read_lines(self) -> None:
        for line in self.output:
            self.lines.put(line)
        self.lines.put("")

    def send(self, **message: Any) -> None:
        print(json.dumps({"jsonrpc": "2.0"} | message), file=self.input, flush=True)

    def request(self, method: str, **params: Any) -> Any:
        self.send(id=1, method=method, params=params)
        with contextlib.suppress(queue.Empty):
            while line := self.lines.get(timeout=TIMEOUT):
                if (message := json.loads(line)).get("id") == 1:
                    return message["result"]
        raise AssertionError(f"the server did not respond to {method} {params}; exit code: {self.process.poll()}")

    def attempt(self, tool: str, /, **arguments: Any) -> Any:
        """A tool's result, or {"error": its text} if it fails."""
        result = self.request("tools/call", name=tool, arguments=arguments)
        return {"error": result["content"][0]["text"]} if result.get("isError") else result["structuredContent"]

    def call(self, tool: str, /, **arguments: Any) -> Any:
        """The result of a tool that must succeed."""
        result = self.attempt(tool, **arguments)
        if "error" in result:
            raise AssertionError(f"{tool} {arguments} failed: {result['error']}")
        return result

    def payloads(self) -> list[Any]:
        return [task["payload"] for task in self.call("task_list")["tasks"]]

    def close(self) -> None:
        self.input.close()
        self.process.wait(TIMEOUT)


class WorkspaceTest(unittest.TestCase):
    # Tests that end all their processes themselves need no subreaper, and also run on macOS.
    adopts_orphans = True

    def setUp(self) -> None:
        if self.adopts_orphans:
            if sys.platform != "linux":
                self.skipTest("the tests in repositories need Linux")
            # A hub outlives the server that started it. This keeps it a descendant, so that the test can end it.
            ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
            self.addCleanup(ctypes.CDLL(None).prctl, PR_SET_CHILD_SUBREAPER, 0, 0, 0, 0)
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.addCleanup(self.end_processes, set(descendants()))
        self.root = Path(scratch.name).resolve()
        self.home, self.program = self.root / "home", self.root / "bin/moai-flow"
        self.program.parent.mkdir()
        self.program.symlink_to(PROGRAM)
        write(
            self.home / ".gitconfig",
            "[user]\nname = Test\nemail = test@example.invalid\n[init]\ndefaultBranch = main\n",
        )
        self.environment = {
            "HOME": str(self.home),
            "PATH": f"{self.program.parent}:/usr/bin:/bin",
            "GIT_CONFIG_NOSYSTEM": "1",
            "GIT_EDITOR": "true",
            "MOAI_FLOW_TEST_HOOK_TIMEOUT_MS": "30000",
        }

    def end_processes(self, earlier: set[int]) -> None:
        while processes := [process for process in descendants() if process not in earlier]:
            for process in processes:
                with contextlib.suppress(OSError):
                    os.kill(process, signal.SIGKILL)
            for process in processes:
                with contextlib.suppress(OSError):
                    os.waitpid(process, 0)

    # Commands

    def attempt(self, folder: Path, *command: str | Path, input: str = "", **variables: str) -> Result:
        environment = self.environment | variables
        done = subprocess.run(
            command,
            cwd=folder,
            env=environment,
            input=input,
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )
        return Result(done.returncode, done.stdout.strip(), done.stderr.strip())

    def must(self, folder: Path, *command: str | Path, input: str = "", **variables: str) -> str:
        """Runs a command that must succeed, and returns its output."""
        result = self.attempt(folder, *command, input=input, **variables)
        self.assertEqual(result.status, 0, f"{shlex.join(map(str, command))}: {result.text}")
        return result.output

    def moai(self, folder: Path, *arguments: str | Path, input: str = "", **variables: str) -> str:
        return self.must(folder, "moai-flow", *arguments, input=input, **variables)

    def git(self, folder: Path, *arguments: str | Path, **variables: str) -> str:
        return self.must(folder, "git", *arguments, input="", **variables)

    def start(self, folder: Path, *command: str | Path, **variables: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            command,
            cwd=folder,
            env=self.environment | variables,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        )

    def serve(self, data: Path, **variables: str) -> tuple[subprocess.Popen[str], str]:
        """Starts a hub and returns its process and URL."""
        hub = self.start(self.root, "moai-flow", "serve", "--data", data, "--port", "0", **variables)
        assert hub.stdout
        return hub, hub.stdout.readline().split()[-1]

    def data_folder(self, project: Path) -> Path:
        return Path(self.attempt(project, "moai-flow", "where", "--json").json["folder"])

    def kill_hub(self, data: Path) -> None:
        """Kills the hub that a session of this test started."""
        hub = int((data / "swarms.lock").read_text().split()[1])
        self.assertIn(hub, descendants())
        os.kill(hub, signal.SIGKILL)

    # Repositories

    def commit(self, folder: Path) -> None:
        self.git(folder, "add", "-A")
        self.git(folder, "commit", "-qm", "work")

    def repository(self, *files: str, name: str = "shop") -> Path:
        """A repository in which these files, or else src/a.py and src/b.py, are committed."""
        folder = self.root / name
        for file in files or ("src/a.py", "src/b.py"):
            write(folder / file, "one\n")
        self.git(folder, "init", "-q")
        self.commit(folder)
        return folder

    def submodule(self) -> Path:
        """The submodule shop/vendor, which has the files src/a.py and src/b.py."""
        library, shop = self.repository(name="library"), self.repository("README.md")
        self.git(shop, "-c", "protocol.file.allow=always", "submodule", "add", "-q", library, "vendor")
        self.commit(shop)
        return shop / "vendor"

    def set_up(self, folder: Path, clients: Sequence[str] = ("claude",), *options: str) -> Path:
        """Runs `init` and commits what it wrote."""
        self.moai(folder, "init", "--yes", *(f"--client={client}" for client in clients), *options)
        self.commit(folder)
        return folder

    # Coding agents

    def connect(
        self, folder: Path, command: Sequence[str], client_name: str, id: str = "", **variables: str
    ) -> Session:
        """Starts an MCP server below a shell, which stands for the client's process."""
        return Session(self.start(folder, "sh", "-c", '"$@"; exit', "client", *command, **variables), client_name, id)

    def claude(self, folder: Path, id: str) -> Session:
        """A session of Claude Code. An id of eight letters gives the agent `claude-ID`."""
        command = server_command(folder / ".mcp.json")
        return self.connect(
            folder, command, "claude-code", id, CLAUDE_PROJECT_DIR=str(folder), CLAUDE_CODE_SESSION_ID=id
        )

    def hook(self, folder: Path, client: str, event: str, payload: dict[str, Any], **variables: str) -> Result:
        """Runs the command that `init` wrote for an event."""
        command = hook_command(folder, client, event)
        return self.attempt(folder, "/bin/sh", "-c", command, input=json.dumps(payload), **variables)

    def claude_hook(self, folder: Path, id: str, event: str, **fields: Any) -> Result:
        payload = {"hook_event_name": event, "session_id": id, "cwd": str(folder)} | fields
        return self.hook(folder, "claude", event, payload, CLAUDE_PROJECT_DIR=str(folder))

    def edit_refusal(self, folder: Path, id: str, file: str) -> str:
        """The guard's reason to refuse an edit by a session of Claude Code. Empty if it allows the edit."""
        edit = {"file_path": str(folder / file), "old_string": "one", "new_string": "two"}
        return claude_refusal(self.claude_hook(folder, id, "PreToolUse", tool_name="Edit", tool_input=edit))

    # Time

    def shifted_clock(self, seconds: int) -> dict[str, str]:
        """Variables that shift a program's time of day. Call it again to move the clock of running programs."""
        offset, library = self.root / "clock-offset", self.root / "clock.so"
        write(offset.with_suffix(".new"), str(seconds))
        offset.with_suffix(".new").replace(offset)
        if not library.exists():
            options = ["-shared", "-fPIC", f'-DOFFSET_FILE="{offset}"', "-o", str(library), "-xc", "-"]
            self.must(self.root, "cc", *options, input=CLOCK_SOURCE)
        variables = {"LD_PRELOAD": str(library)}
        shown = int(self.must(self.root, "date", "+%s", input="", **variables))
        self.assertAlmostEqual(shown, time.time() + seconds, delta=TIMEOUT)
        return variables


def server_command(file: Path) -> list[str]:
    entry = read_json(file)["mcpServers"]["swarm"]
    return [entry["command"], *entry["args"]]


def hook_command(folder: Path, client: str, event: str) -> str:
    (entry,) = read_json(folder / HOOK_FILES[client])["hooks"][event]
    (handler,) = entry.get("hooks", [entry])
    return str(handler.get("command") or handler["bash"])


def claude_refusal(result: Result) -> str:
    """The reason in a hook's output in Claude Code's format. Empty if the hook allows the tool call."""
    decision = result.json.get("hookSpecificOutput", {})
    if result.status:
        raise AssertionError(f"the hook exited with {result.status}: {result.text}")
    return decision["permissionDecisionReason"] if decision.get("permissionDecision") == "deny" else ""
