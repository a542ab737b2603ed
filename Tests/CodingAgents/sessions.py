"""Sessions of Claude Code and Codex, headless or in a terminal, behind one interface."""

from __future__ import annotations

import abc
import itertools
import json
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from mock_model import TIMEOUT
from user_machine import Machine, Process, Terminal, poll

NUMBERS = itertools.count(2)


class Session(abc.ABC):
    """A client whose model does only what the test tells it. Start it with `run_headless` or `open_window`."""

    title: str
    quit_command: str
    process: Process
    terminal: Terminal

    def __init__(self, machine: Machine, folder: Path | None = None) -> None:
        self.machine, self.folder = machine, folder or machine.project
        self.name = f"{type(self).__name__}{next(NUMBERS)}"
        self.model = machine.model.conversation(self.name)
        self.prompt = f"ROLE:{self.name} go"
        self.last_edit_result = ""

    @abc.abstractmethod
    def headless_command(self, options: Sequence[str]) -> list[str]: ...

    @abc.abstractmethod
    def open_window(self, *options: str) -> None:
        """Starts the client in a terminal and accepts its dialogs."""

    @abc.abstractmethod
    def start_tool(self, tool: str, /, **arguments: Any) -> str:
        """Starts a call of one of the swarm's tools and returns the call's id."""

    @abc.abstractmethod
    def shell(self, command: str) -> str: ...

    @abc.abstractmethod
    def edit(self, path: Path, old: str, new: str) -> str: ...

    def run_headless(self, *options: str, **variables: str) -> None:
        self.process = Process(self.machine, self.name, self.headless_command(options), self.folder, variables)

    def finish(self, timeout: float = TIMEOUT) -> int:
        """Ends the turn of a headless client and returns its exit code."""
        self.model.end_turn()
        return self.process.child.wait(timeout)

    def begin_turn(self) -> None:
        self.terminal.type(self.prompt)
        self.model.request()

    def end_turn(self) -> None:
        """Leaves a window idle."""
        text = f"finished{next(NUMBERS)}"
        self.model.end_turn(text)
        self.terminal.wait_for(text)

    def close_window(self) -> None:
        self.terminal.type(self.quit_command)
        self.terminal.wait_for_exit()

    @property
    def context(self) -> str:
        """Everything that the model has been sent, as JSON."""
        return self.model.request().text

    def tool(self, tool: str, /, **arguments: Any) -> str:
        return self.model.result(self.start_tool(tool, **arguments))

    def reserve(self, file: str) -> str:
        """Reserves a file and returns the name of the session's agent."""
        return granted("agent_id", self.tool("reserve", files=[file], purpose="a test"))

    def claim(self, **arguments: Any) -> str:
        """Adds a task, claims one and returns the name of the session's agent."""
        self.machine.moai("tasks", "add", "work", "--agent", "boss")
        claimed = granted("id", self.tool("task_claim", **arguments))
        return next(task[4] for task in self.machine.tasks() if task[0] == claimed)

    def can_edit(self, file: str) -> bool:
        """Tries an edit and returns whether the file changed."""
        path = self.folder / file
        before = path.read_text()
        self.last_edit_result = self.edit(path, before.splitlines()[0], f"x = {next(NUMBERS)}")
        return path.read_text() != before


def granted(field: str, result: str) -> str:
    """A field of a reservation or a claimed task. Codex shows the result as JSON inside JSON."""
    match = re.search(rf'"{field}\\?": ?\\?"([\w-]+)', result)
    if not match or "handle" not in result:
        raise AssertionError(f"the tool granted nothing: {result}")
    return match[1]


class Claude(Session):
    title = "Claude Code"
    quit_command = "/exit"
    permissions: Sequence[str] = ("--permission-mode", "acceptEdits", "--allowedTools", "mcp__swarm,Bash")

    def headless_command(self, options: Sequence[str]) -> list[str]:
        return ["claude", "-p", self.prompt, "--output-format=stream-json", "--verbose", *self.permissions, *options]

    def open_window(self, *options: str) -> None:
        self.terminal = Terminal(self.machine, self.name, ["claude", *self.permissions, *options], self.folder)
        answers = {"Trust this folder": "Yes, I trust", "MCP server found": "Use this MCP server"}
        for _ in range(20):
            screen = self.terminal.wait_for(*answers, "shift+tab", "for shortcuts")
            dialog = next((dialog for dialog in answers if dialog in screen), None)
            if dialog is None:
                return
            is_selected = re.search(rf"\u276f (\d\. )?{answers[dialog]}", screen)
            press_and_wait(self.terminal, "Enter" if is_selected else "Down", screen)
        raise AssertionError(f"cannot answer this dialog:\n{self.terminal.screen()}")

    def start_tool(self, tool: str, /, **arguments: Any) -> str:
        return self.model.start(f"mcp__swarm__{tool}", arguments)

    def shell(self, command: str) -> str:
        return self.model.call("Bash", {"command": command})

    def edit(self, path: Path, old: str, new: str) -> str:
        self.model.call("Read", {"file_path": str(path)})
        return self.model.call("Edit", {"file_path": str(path), "old_string": old, "new_string": new})


class Codex(Session):
    """Its default models have one tool, `exec`, which runs JavaScript that calls the other tools."""

    title = "Codex"
    quit_command = "/quit"

    def headless_command(self, options: Sequence[str]) -> list[str]:
        return ["codex", "exec", "--json", "-s", "workspace-write", *options, self.prompt]

    def open_window(self, *options: str) -> None:
        self.terminal = Terminal(self.machine, self.name, ["codex", *options], self.folder)
        for _ in range(20):
            screen = self.terminal.wait_for("Trust this folder", "Hooks need review", "GPT-")
            if "Trust this folder" in screen:
                press_and_wait(self.terminal, "Enter", screen)
            elif "Hooks need review" in screen:
                press_and_wait(self.terminal, "Enter" if re.search(r"\u203a 2\.", screen) else "Down", screen)
            elif "GPT-" in screen:
                return
        raise AssertionError(f"cannot answer this dialog:\n{self.terminal.screen()}")

    def start_script(self, tool: str, argument: Any) -> str:
        # By default a script returns to the model after 30 seconds, with or without a result.
        options = '// @exec: {"yield_time_ms": 90000}'
        return self.model.start("exec", f"{options}\ntext(await tools.{tool}({json.dumps(argument)}))")

    def start_tool(self, tool: str, /, **arguments: Any) -> str:
        return self.start_script(f"mcp__swarm__{tool}", arguments)

    def shell(self, command: str) -> str:
        return self.model.result(self.start_script("exec_command", {"cmd": command}))

    def patch(self, body: str) -> str:
        return self.model.result(self.start_script("apply_patch", f"*** Begin Patch\n{body}\n*** End Patch"))

    def edit(self, path: Path, old: str, new: str) -> str:
        return self.patch(f"*** Update File: {path}\n@@\n-{old}\n+{new}")


def press_and_wait(terminal: Terminal, key: str, screen: str) -> None:
    """Presses a key and waits briefly for a reaction. The caller tries again if the client ignored the key."""
    terminal.press(key)
    poll(lambda: terminal.screen() != screen, 3)
