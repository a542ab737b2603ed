"""Decides which caller of a copy learns of each rejected edit."""

from __future__ import annotations

import weakref
from collections.abc import Iterable
from dataclasses import dataclass, field

from .._core.callers import _Caller
from .._core.errors import EditRejected

_MAX_OTHER_REJECTIONS = 100


@dataclass
class _Rejections:
    """The number of some rejected edits, and the oldest of them by their numbers."""

    count: int = 0
    oldest: dict[int, EditRejected] = field(default_factory=dict)

    def add(self, other: _Rejections) -> None:
        self.count += other.count
        self.oldest |= other.oldest
        for number in sorted(self.oldest)[_MAX_OTHER_REJECTIONS + 1:]:
            del self.oldest[number]

    def take(self) -> _Rejections:
        taken = _Rejections(self.count, self.oldest)
        self.count = 0
        self.oldest = {}
        return taken


@dataclass(eq=False)
class _Author:
    """What one copy knows of one caller."""

    caller: weakref.ref[_Caller]
    # Whether it has begun an edit since its previous flush.
    has_edited: bool = False
    # The number of its calls that wait for the hub.
    waits: int = 0
    unreported: _Rejections = field(default_factory=_Rejections)
    # Those that only another caller has got so far.
    reported_elsewhere: _Rejections = field(default_factory=_Rejections)

    @property
    def has_left(self) -> bool:
        caller = self.caller()
        return not self.waits and (caller is None or caller.has_ended)


class _RejectionRouter:
    """A flush always gets the rejections of its caller's edits. The caller of these methods locks.

    A rejection must not go unnoticed if its author never flushes. So every flush also gets the rejections whose author
    has ended without learning of them. A caller that has not edited cannot mistake a rejection for its own, so its
    flush gets all that no other caller is waiting for.
    """

    def __init__(self) -> None:
        self._authors: weakref.WeakKeyDictionary[_Caller, _Author] = weakref.WeakKeyDictionary()
        self._pending: dict[int, _Author] = {}
        # The authors that have unreported rejections.
        self._rejected: set[_Author] = set()
        # The rejections of authors that have left, by whether `EditOutcome.wait` had raised them.
        self._abandoned = _Rejections()
        self._awaited = _Rejections()

    def author(self, caller: _Caller) -> _Author:
        return self._authors.get(caller) or self._authors.setdefault(caller, _Author(weakref.ref(caller)))

    def expect(self, number: int, author: _Author) -> None:
        self._pending[number] = author

    def receive(self, decided: list[int], rejections: dict[int, EditRejected]) -> None:
        """Takes the outcomes of the edits with the numbers `decided`."""
        for number in decided:
            author = self._pending.pop(number, None)
            if number in rejections:
                kept = self._abandoned if author is None else author.unreported
                kept.add(_Rejections(1, {number: rejections[number]}))
                self._rejected.update([author] if author else [])
        if rejections:
            self._forget_authors_that_left()

    def take_for_flush(self, author: _Author) -> EditRejected | None:
        own = author.reported_elsewhere.take()
        own.add(author.unreported.take())
        self._rejected.discard(author)
        self._forget_authors_that_left()
        others = self._abandoned.take()
        if not author.has_edited:
            others.add(self._take_from([each for each in self._rejected if not each.waits]))
        author.has_edited = False
        return _combined_rejection(own, others)

    def take_all(self) -> EditRejected | None:
        rejections = self._abandoned.take()
        rejections.add(self._take_from(list(self._rejected)))
        return _combined_rejection(rejections)

    def _take_from(self, authors: Iterable[_Author]) -> _Rejections:
        rejections = self._awaited.take()
        for author in authors:
            self._rejected.remove(author)
            author.reported_elsewhere.add(author.unreported)
            rejections.add(author.unreported.take())
        return rejections

    def _forget_authors_that_left(self) -> None:
        for author in [each for each in self._rejected if each.has_left]:
            self._rejected.remove(author)
            was_awaited = all(rejection._was_awaited for rejection in author.unreported.oldest.values())
            (self._awaited if was_awaited else self._abandoned).add(author.unreported.take())


def _combined_rejection(*groups: _Rejections) -> EditRejected | None:
    """The oldest rejection of the first group that has one, with the rest as its `others`."""
    rejections = [group.oldest[number] for group in groups for number in sorted(group.oldest)]
    if not rejections:
        return None
    first = rejections[0]
    first.others = rejections[1:_MAX_OTHER_REJECTIONS + 1]
    first.other_count = sum(group.count for group in groups) - 1
    return first.with_traceback(None)
