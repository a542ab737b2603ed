"""Numbers the versions of channels.

New threads use integers. A thread that was copied from one of LangGraph's savers has strings, which start with a
zero-padded number. LangGraph compares the versions of different channels, so each thread must keep to one type.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable
from typing import Any

from langgraph.checkpoint.base import ChannelVersions, Checkpoint


def _as_string(version: int) -> str:
    return f"{version:032}.0"


class _Undecided(int):
    """A version that compares with both types, because LangGraph asks for a first version without naming the thread."""

    def like(self, other: object) -> Any:
        # A float keeps Python from also calling the other version's reflected comparison.
        return _as_string(self) if isinstance(other, str) else float(self)

    def __lt__(self, other: object) -> bool:
        return bool(self.like(other) < other)

    def __le__(self, other: object) -> bool:
        return bool(self.like(other) <= other)

    def __gt__(self, other: object) -> bool:
        return bool(self.like(other) > other)

    def __ge__(self, other: object) -> bool:
        return bool(self.like(other) >= other)


def next_version(current: str | float | None) -> str | float:
    if current is None or isinstance(current, _Undecided):
        return _Undecided((current or 0) + 1)
    if not isinstance(current, str):
        return current + 1
    number = current.partition(".")[0]
    # If the thread is copied back, LangGraph's savers need the random part to tell forks apart.
    return f"{int(number) + 1:0{len(number)}}.{secrets.randbelow(10 ** 16):016}"


def with_plain_versions(checkpoint: Checkpoint) -> Checkpoint:
    """Gives new versions the type of the checkpoint's other versions."""
    has_strings = str in map(type, checkpoint["channel_versions"].values())
    decide: Callable[[int], str | int] = _as_string if has_strings else int

    def convert(versions: ChannelVersions) -> ChannelVersions:
        return {
            channel: decide(version) if type(version) is _Undecided else version
            for channel, version in versions.items()}

    plain = checkpoint.copy()
    plain["channel_versions"] = convert(checkpoint["channel_versions"])
    if seen := checkpoint.get("versions_seen"):
        plain["versions_seen"] = {node: convert(versions) for node, versions in seen.items()}
    return plain
