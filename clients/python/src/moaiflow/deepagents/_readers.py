"""Tells apart the models, tools and programs that share one backend."""

from __future__ import annotations

import weakref
from collections.abc import Hashable
from typing import Any

from langgraph._internal._constants import CONFIG_KEY_READ
from langgraph.config import get_config
from langgraph.runtime import get_runtime

from .._files.contents import Content
from .._files.reader import Change, Read, Reader, SeenFiles
from .._files.seen import Seen
from ._turns import ModelTurn


class Readers:
    def __init__(self, files: SeenFiles, read_bytes: int) -> None:
        self._files = files
        self._read_bytes = read_bytes
        # LangGraph gives each tool call its own function for reading the state, and drops it after the call.
        self._calls: weakref.WeakKeyDictionary[object, SeenFiles] = weakref.WeakKeyDictionary()

    def caller(self) -> Reader:
        """The agent or subagent whose tool is running, or else the program."""
        configurable = _configurable()
        read_state = configurable.get(CONFIG_KEY_READ)
        turn = ModelTurn.current(_messages(read_state))
        if turn is None:
            return self.program()
        own = self._calls.setdefault(read_state, SeenFiles(self._read_bytes))
        return _ToolCall(self._files, ("model", _agent(configurable)), turn, Reader(own))

    def program(self) -> Reader:
        """Middleware reads files that the model never sees, such as the body of a skill."""
        return Reader(self._files, ("program", _agent(_configurable())))


class _ToolCall(Reader):
    """A custom tool can write what it has just read or computed. The model then has not seen the file's new text."""

    def __init__(self, files: SeenFiles, name: Hashable, turn: ModelTurn, tool: Reader) -> None:
        super().__init__(files, name, turn)
        self._has_written = turn.has_written
        self._tool = tool

    def get(self, key: str) -> Seen | None:
        return self._tool.get(key) or super().get(key)

    def show(self, key: str, read: Read) -> None:
        self._tool.show(key, read)
        super().show(key, read)

    def update(self, key: str, change: Change, words: Content | None = None) -> tuple[Seen | None, Seen | None]:
        current = self.get(key)
        versions = self._tool.update(key, lambda seen: change(seen or current))
        return super().update(key, change) if words is None or self._has_written(words) else versions


def is_write_file_call(text: str) -> bool:
    """Whether the running write is a model's `write_file`, whose result goes to the model and to no program."""
    turn = ModelTurn.current(_messages(_configurable().get(CONFIG_KEY_READ)))
    return turn is not None and turn.calls_write_file(text)


def _configurable() -> dict[str, Any]:
    try:
        return get_config().get("configurable", {})
    except RuntimeError:
        return {}


def _messages(read_state: Any) -> object:
    """Returns None outside a graph, and in a graph without messages."""
    try:
        return read_state("messages") if read_state else None
    except KeyError:
        return None


def _agent(configurable: dict[str, Any]) -> Hashable:
    """Returns None outside a graph."""
    if "checkpoint_ns" not in configurable:
        return None
    # The namespace lists the tasks that started each subagent. Its last part is the current step, which changes.
    graph = configurable["checkpoint_ns"].rpartition("|")[0]
    thread = configurable.get("thread_id")
    # Without a thread, all top-level runs have the same namespace, but each has its own control object.
    return (getattr(get_runtime(), "control", None) if thread is None else str(thread), graph)
