"""Remembers the version of each file that a reader knows. That version is the base of the reader's next write.

A model chooses all tool calls of a turn before it gets any of their results, so a read counts from its next turn.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Hashable
from dataclasses import dataclass, replace

from .._core.cache import Cache
from .contents import Content
from .seen import Seen

Change = Callable[[Seen | None], Seen | None]

# Beyond this many reads and changes of one file in one turn, the turn's reads do not count.
_MAX_EVENTS = 100


@dataclass(frozen=True)
class Read:
    content: Content
    # The characters in the result, or None for the whole file.
    shown: range | None = None

    def __call__(self, seen: Seen | None) -> Seen:
        if self.shown is None or isinstance(self.content, bytes):
            return Seen(self.content)
        return (seen or Seen.unread(self.content)).showing(self.content, self.shown)


class Turn:
    """One response of a model. A subclass can check against the conversation what the model has received."""

    def __init__(self, id: Hashable) -> None:
        self.id = id

    def follows(self, earlier: Hashable) -> bool:
        """Whether an earlier turn is part of this turn's conversation."""
        return True

    def received(self, earlier: Hashable, read: Read) -> Read | None:
        """The part of an earlier turn's read that has reached the model."""
        return read


@dataclass(frozen=True)
class _Record:
    # The turn that last used the file. It is None for a program, whose reads count at once.
    turn: Hashable
    # The version that counts in that turn.
    seen: Seen | None
    # The version before the turn's first read, and the reads and changes since then.
    before: Seen | None = None
    events: tuple[Change, ...] = ()

    def in_turn(self, turn: Turn) -> _Record:
        if turn.id == self.turn:
            return self
        if not turn.follows(self.turn):
            return _Record(turn.id, None)
        seen = self.before if self.events else self.seen
        for event in self.events:
            change = turn.received(self.turn, event) if isinstance(event, Read) else event
            seen = change(seen) if change else seen
        return _Record(turn.id, seen)

    def adding(self, event: Change) -> _Record:
        is_deferred = isinstance(event, Read) and self.turn is not None
        seen = self.seen if is_deferred else event(self.seen)
        if not (is_deferred or self.events) or len(self.events) >= _MAX_EVENTS:
            return _Record(self.turn, seen)
        return replace(self, seen=seen, before=self.before if self.events else self.seen, events=(*self.events, event))

    @property
    def size(self) -> int:
        versions = [seen for seen in (self.seen, self.before) if seen]
        holders: list[Seen | Read] = [*versions, *(event for event in self.events if isinstance(event, Read))]
        contents = {id(holder.content): holder.content for holder in holders}
        return sum(map(sys.getsizeof, contents.values())) + 100 * sum(len(seen.gaps) for seen in versions)


class SeenFiles:
    """Forgets the least recently used versions, which is safe because their readers must then read again."""

    def __init__(self, capacity: int) -> None:
        self.records: Cache[_Record] = Cache(capacity)
        # A model can call several tools at once.
        self.lock = threading.Lock()


class Reader:
    """A model during one of its turns, or a program if there is no turn."""

    def __init__(self, files: SeenFiles, name: Hashable = None, turn: Turn | None = None) -> None:
        self._files = files
        self._name = name
        self._turn = turn or Turn(None)

    def get(self, key: str) -> Seen | None:
        return self._record(key).seen

    def show(self, key: str, read: Read) -> None:
        self._add(key, read)

    def set(self, key: str, seen: Seen | None, words: Content | None = None) -> None:
        self.update(key, lambda _: seen, words)

    def update(self, key: str, change: Change, words: Content | None = None) -> tuple[Seen | None, Seen | None]:
        """Records the reader's own change, which has put `words` into the file. Returns the versions around it."""
        return self._add(key, change)

    def _record(self, key: str) -> _Record:
        record = self._files.records.get((self._name, key))
        return record.in_turn(self._turn) if record else _Record(self._turn.id, None)

    def _add(self, key: str, event: Change) -> tuple[Seen | None, Seen | None]:
        with self._files.lock:
            before = self._record(key)
            after = before.adding(event)
            if after.seen or after.events:
                self._files.records.put((self._name, key), after, after.size)
            else:
                self._files.records.discard((self._name, key))
            return before.seen, after.seen
