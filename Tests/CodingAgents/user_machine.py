"""A user's machine inside the namespaces: a home folder, a git project, the mock model and terminals."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

from isolation import SCRATCH
from mock_model import TIMEOUT, MockModel

Value = TypeVar("Value")
DUMMY_KEY = "dummy-key-of-the-harness-0000000000"
# Outside a run, the first model request omits the tools of a server that takes more than a second to start.
CODEX_GRACE = "mcp_optional_startup_grace_ms = 30000\n"
CODEX_CONFIG = """\
model_provider = "mock"
check_for_update_on_startup = false
analytics.enabled = false
feedback.enabled = false
# The sandbox lets commands write below /tmp, where a real project would not be.
sandbox_workspace_write.exclude_slash_tmp = true
[model_providers.mock]
name = "mock"
base_url = "{url}/v1"
env_key = "MOCK_KEY"
wire_api = "responses"
"""


def poll(condition: Callable[[], Value], timeout: float = 30) -> Value:
    """Returns the condition's first true value, or its last value after the timeout."""
    deadline = time.monotonic() + timeout
    while not (value := condition()) and time.monotonic() < deadline:
        time.sleep(0.2)
    return value


class Machine:
    """The project has the committed files src/a.py, src/b.py and src/c.py."""

    def __init__(self, codex_settings: str) -> None:
        self.root = Path(os.environ[SCRATCH])
        self.home, self.project, temporary = self.root / "home", self.root / "shop", self.root / "tmp"
        for folder in (self.home / ".codex", self.project / "src", temporary):
            folder.mkdir(parents=True)
        self.model = MockModel(self.root / "requests.jsonl")
        self.environment = {
            "HOME": str(self.home),
            "MOAI_FLOW_TEST_HOOK_TIMEOUT_MS": "30000",
            "PATH": f"{self.root}/bin:/usr/bin:/bin",
            "TMPDIR": str(temporary),
            "LANG": "C.UTF-8",
            "SHELL": "/bin/bash",
            "TERM": "xterm-256color",
            "ANTHROPIC_BASE_URL": self.model.url,
            "ANTHROPIC_API_KEY": DUMMY_KEY,
            "MOCK_KEY": DUMMY_KEY,
            "CLAUDE_CODE_TMPDIR": str(temporary),
            "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC": "1",
            "DISABLE_TELEMETRY": "1",
            "DISABLE_AUTOUPDATER": "1",
        }
        approved_keys = {"approved": [DUMMY_KEY[-20:]], "rejected": []}
        claude_state = {"hasCompletedOnboarding": True, "theme": "dark", "customApiKeyResponses": approved_keys}
        (self.home / ".claude.json").write_text(json.dumps(claude_state))
        (self.home / ".codex/config.toml").write_text(codex_settings + CODEX_CONFIG.format(url=self.model.url))
        (self.home / ".gitconfig").write_text("[user]\nname = Ann\nemail = ann@example.invalid\n")
        (self.home / ".profile").write_text(f"PATH={self.environment['PATH']}\n")
        for name in "abc":
            (self.project / f"src/{name}.py").write_text("x = 1\n")
        self.shell("git init -q -b main && git add . && git commit -qm start")

    def run(self, *command: str, check: bool = True) -> str:
        """Runs a command in the project and returns its standard output."""
        done = subprocess.run(
            command,
            cwd=self.project,
            env=self.environment,
            input="",
            capture_output=True,
            text=True,
            timeout=TIMEOUT,
            check=False,
        )
        if check and done.returncode:
            raise AssertionError(f"{shlex.join(command)} exited with {done.returncode}: {done.stdout}{done.stderr}")
        return done.stdout.strip()

    def shell(self, script: str) -> str:
        return self.run("sh", "-c", script)

    def moai(self, *arguments: str, check: bool = True) -> str:
        return self.run("moai-flow", *arguments, check=check)

    def is_reserved(self, file: str) -> bool:
        return file in self.moai("reservations")

    def tasks(self) -> list[list[str]]:
        """The columns of `tasks list`: id, state, priority, attempts, holder and so on."""
        return [line.split("\t") for line in self.moai("tasks", "list").splitlines()]

    def task_holders(self) -> list[str]:
        return [task[4] for task in self.tasks() if task[1] == "leased"]


class Process:
    """A headless client. Its output goes to NAME.out and NAME.err in the scratch folder."""

    def __init__(self, machine: Machine, name: str, command: list[str], folder: Path, variables: dict[str, str]):
        self.output = machine.root / f"{name}.out"
        with self.output.open("w") as output, self.output.with_suffix(".err").open("w") as errors:
            self.child = subprocess.Popen(
                command,
                cwd=folder,
                env=machine.environment | variables,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
                start_new_session=True,
            )

    def events(self) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.output.read_text().splitlines() if line.startswith("{")]


class Terminal:
    """An interactive client, in its own tmux server, whose socket is in the scratch folder."""

    # Clients ignore keys while they draw a dialog, and take an Enter right after other keys for part of a paste.
    QUIET_SECONDS = 0.7

    def __init__(self, machine: Machine, name: str, command: list[str], folder: Path) -> None:
        self.machine = machine
        self.name = name
        # A server exits with its last session, and a new session that reaches it meanwhile fails. So none is shared.
        self._socket = Path(tempfile.mkdtemp(prefix="tmux-", dir=machine.root), "socket")
        self.tmux("new-session", "-d", "-s", name, "-x150", "-y50", "-c", str(folder), f"exec {shlex.join(command)}")
        self.pid = int(self.tmux("display", "-p", "-t", name, "#{pane_pid}"))

    def tmux(self, *arguments: str) -> str:
        return self.machine.run("tmux", "-f", "/dev/null", "-S", str(self._socket), *arguments)

    def screen(self) -> str:
        return "\n".join(line for line in self.tmux("capture-pane", "-p", "-t", self.name).splitlines() if line.strip())

    def settled_screen(self) -> str:
        """The screen once it has stopped changing, or after five seconds if it is animated."""
        last, since = self.screen(), time.monotonic()

        def is_quiet() -> bool:
            nonlocal last, since
            if (screen := self.screen()) != last:
                last, since = screen, time.monotonic()
            return time.monotonic() - since >= self.QUIET_SECONDS

        poll(is_quiet, 5)
        return last

    def wait_for(self, *texts: str) -> str:
        """Waits until one of the texts is shown, and returns the settled screen."""
        if not poll(lambda: any(map(self.screen().__contains__, texts)), TIMEOUT):
            raise AssertionError(f"the terminal {self.name} shows none of {texts}:\n{self.screen()}")
        return self.settled_screen()

    def press(self, key: str) -> None:
        self.tmux("send-keys", "-t", self.name, key)

    def type(self, line: str) -> None:
        self.tmux("send-keys", "-t", self.name, "-l", line)
        self.wait_for(line)
        self.press("Enter")

    def wait_for_exit(self) -> None:
        if not poll(lambda: not Path(f"/proc/{self.pid}/cwd").exists(), TIMEOUT):
            raise AssertionError(f"the client in the terminal {self.name} did not exit:\n{self.screen()}")
