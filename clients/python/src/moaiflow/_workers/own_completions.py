"""Tells a worker that a handler completes its task itself, through any client in this process."""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Iterable, Iterator
from dataclasses import dataclass


@dataclass(eq=False)
class _OwnCompletion:
    is_in_flight: bool = False
    has_succeeded: bool = False

    @property
    def may_have_ended_lease(self) -> bool:
        return self.is_in_flight or self.has_succeeded


# By lease token, for as long as a worker holds the task.
_OWN_COMPLETIONS: weakref.WeakValueDictionary[str, _OwnCompletion] = weakref.WeakValueDictionary()


@contextlib.contextmanager
def _completing(tokens: Iterable[object]) -> Iterator[set[str]]:
    """Surrounds a request. Add to the yielded set the tokens whose tasks it has completed."""
    watched = {token: own for token in tokens if isinstance(token, str) and (own := _OWN_COMPLETIONS.get(token))}
    completed: set[str] = set()
    for own in watched.values():
        own.is_in_flight = True
    try:
        yield completed
    finally:
        for token, own in watched.items():
            own.has_succeeded = own.has_succeeded or token in completed
            own.is_in_flight = False
