"""The blocking and async memory tools."""

from __future__ import annotations

from typing import TYPE_CHECKING

from anthropic.tools.memory import BetaAbstractMemoryTool, BetaAsyncAbstractMemoryTool

from moaiflow import Member

from .._files.paths import Root
from .._files.tree import DEFAULT_READ_BYTES, Tree
from .._records.steps import Runner, Steps
from ._commands import MOUNT, Commands, with_tool_errors
from ._turns import Turns

if TYPE_CHECKING:
    from anthropic.types.beta import (
        BetaCacheControlEphemeralParam,
        BetaMemoryTool20250818CreateCommand,
        BetaMemoryTool20250818DeleteCommand,
        BetaMemoryTool20250818InsertCommand,
        BetaMemoryTool20250818RenameCommand,
        BetaMemoryTool20250818StrReplaceCommand,
        BetaMemoryTool20250818ViewCommand,
    )

    from moaiflow import AsyncMember


class SwarmMemoryTool(BetaAbstractMemoryTool):
    """Stores Claude's memory files in a swarm, where any number of conversations can edit them at once.

    The file `/memories/notes.md` is the key `PREFIX/notes.md`. Create one tool for each conversation, because the tool
    remembers what its conversation has read, in up to about `read_bytes` of memory. `create` and `insert` are merged
    with the changes since that read. A conflict, or a write over an unread file, raises the SDK's `ToolError`.
    """

    def __init__(
        self, member: Member, prefix: str = "memories", *, read_bytes: int = DEFAULT_READ_BYTES,
        cache_control: BetaCacheControlEphemeralParam | None = None,
    ) -> None:
        if not isinstance(member, Member):
            raise TypeError("SwarmMemoryTool needs a member from 'Hub'; with 'AsyncHub', use AsyncSwarmMemoryTool")
        super().__init__(cache_control=cache_control)
        self._runner = Runner(member)
        self._tree = Tree(member, Root(prefix, MOUNT), read_bytes)
        self._turns = Turns()

    def start_turn(self) -> None:
        """In a loop of your own, call this before you run the tool calls of each response. `tool_runner` needs no call.

        A view then counts as a read only from the next turn, when the model has its result.
        """
        self._turns.start()

    def view(self, command: BetaMemoryTool20250818ViewCommand) -> str:
        return self._run(self._commands().view(command))

    def create(self, command: BetaMemoryTool20250818CreateCommand) -> str:
        return self._run(self._commands().create(command))

    def str_replace(self, command: BetaMemoryTool20250818StrReplaceCommand) -> str:
        return self._run(self._commands().str_replace(command))

    def insert(self, command: BetaMemoryTool20250818InsertCommand) -> str:
        return self._run(self._commands().insert(command))

    def delete(self, command: BetaMemoryTool20250818DeleteCommand) -> str:
        return self._run(self._commands().delete(command))

    def rename(self, command: BetaMemoryTool20250818RenameCommand) -> str:
        return self._run(self._commands().rename(command))

    def clear_all_memory(self) -> str:
        return self._run(self._commands().clear())

    def _commands(self) -> Commands:
        return Commands(self._tree, self._turns.current())

    def _run(self, steps: Steps[str]) -> str:
        return self._runner.run(with_tool_errors(steps))


class AsyncSwarmMemoryTool(BetaAsyncAbstractMemoryTool):
    """`SwarmMemoryTool` for `AsyncAnthropic`. It needs asyncio. With a blocking member, it runs commands in threads."""

    def __init__(
        self, member: Member | AsyncMember, prefix: str = "memories", *, read_bytes: int = DEFAULT_READ_BYTES,
        cache_control: BetaCacheControlEphemeralParam | None = None,
    ) -> None:
        super().__init__(cache_control=cache_control)
        self._runner = Runner(member)
        self._tree = Tree(member, Root(prefix, MOUNT), read_bytes)
        self._turns = Turns()

    def start_turn(self) -> None:
        """In a loop of your own, call this before you run the tool calls of each response. `tool_runner` needs no call.

        A view then counts as a read only from the next turn, when the model has its result.
        """
        self._turns.start()

    async def view(self, command: BetaMemoryTool20250818ViewCommand) -> str:
        return await self._run(self._commands().view(command))

    async def create(self, command: BetaMemoryTool20250818CreateCommand) -> str:
        return await self._run(self._commands().create(command))

    async def str_replace(self, command: BetaMemoryTool20250818StrReplaceCommand) -> str:
        return await self._run(self._commands().str_replace(command))

    async def insert(self, command: BetaMemoryTool20250818InsertCommand) -> str:
        return await self._run(self._commands().insert(command))

    async def delete(self, command: BetaMemoryTool20250818DeleteCommand) -> str:
        return await self._run(self._commands().delete(command))

    async def rename(self, command: BetaMemoryTool20250818RenameCommand) -> str:
        return await self._run(self._commands().rename(command))

    async def clear_all_memory(self) -> str:
        return await self._run(self._commands().clear())

    def _commands(self) -> Commands:
        return Commands(self._tree, self._turns.current())

    async def _run(self, steps: Steps[str]) -> str:
        return await self._runner.arun(with_tool_errors(steps))
