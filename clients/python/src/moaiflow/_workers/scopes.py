"""Tells the handlers and `locked` blocks of one agent apart, so that their reservations exclude each other.

Two reservations of one agent conflict unless one scope is a prefix of the other.
"""

from __future__ import annotations

import contextlib
import contextvars
import hashlib
import inspect
import sys
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from .._core.encoding import _idempotency_key
from .._core.fences import _NO_FENCE
from .._core.frames import _has_gil
from .thread_monitor import _ThreadMonitor
from .thread_waits import _publishing_wait, _threads_awaiting_current

_MAX_SCOPE_DEPTH = 32
# The first and the longest interval between checks whether a block's thread has begun to wait for this thread.
_FIRST_RECHECK_MS = 25
_MAX_RECHECK_MS = 500


@dataclass(frozen=True)
class _Scope:
    """The place in a program from which a reservation is requested."""

    # In a handler: one element for each `locked` block around its worker, and then its lease token.
    handler: tuple[str, ...] = ()
    # One element for each other enclosing `locked` block.
    blocks: tuple[str, ...] = ()
    # Whether one of `blocks` has reserved files.
    has_files: bool = False

    @staticmethod
    def current() -> _Scope:
        return _CURRENT_SCOPE.get(_OUTERMOST_SCOPE)

    @staticmethod
    def around_worker() -> _Scope:
        """The blocks whose reservations a worker's handlers share."""
        scope = _Scope.current()
        if _OPEN_BLOCKS and not scope.elements:
            scope = scope._within_awaiting_block()
        # Under another task's token, a handler would wait for the files of its own task.
        return _Scope() if scope.handler else scope

    @staticmethod
    def are_blocks_open() -> bool:
        """Whether any thread is in a `locked` block. If not, `around_worker` depends only on the context."""
        return bool(_OPEN_BLOCKS)

    @property
    def elements(self) -> tuple[str, ...]:
        return self.handler + self.blocks

    def enter_handler(self, token: str) -> None:
        """A handler has a context of its own, so it never leaves its scope."""
        _THREAD_MONITOR.start()
        _CURRENT_SCOPE.set(_Scope(handler=(*self.blocks[:_MAX_SCOPE_DEPTH - 1], token)))

    def nested(self, id: str | None, *, has_files: bool) -> _Scope:
        """The scope of a new block. It is random, except that a repeated `id` must send the same request."""
        element = hashlib.sha256(_idempotency_key(id).encode()).hexdigest()[:16]
        return _Scope(blocks=(element,), has_files=has_files)._within(self)

    def candidates(self) -> _ScopeCandidates:
        """The scopes with which a new block asks for its reservation.

        If a thread waits for this one from inside a block, the new block counts as nested in that block. Otherwise
        the two would wait for each other.
        """
        recheck_ms = _FIRST_RECHECK_MS
        while self._may_be_awaited():
            adopted = self._within_awaiting_block()
            if adopted != self and len(self.blocks) > 1:
                # This thread's own outer blocks share their reservations only with the original scope.
                yield self, 0
            yield adopted, recheck_ms
            recheck_ms = min(2 * recheck_ms, _MAX_RECHECK_MS)
        while True:
            yield self, None

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        _THREAD_MONITOR.start()
        token = _CURRENT_SCOPE.set(self)
        if self.blocks:
            _OPEN_BLOCKS[id(token)] = threading.get_ident(), self
        try:
            yield
        finally:
            _OPEN_BLOCKS.pop(id(token), None)
            with contextlib.suppress(ValueError):  # The block ends in another task or thread.
                _CURRENT_SCOPE.reset(token)

    def _may_be_awaited(self) -> bool:
        threads = {thread for thread, _ in _OPEN_BLOCKS.copy().values()}
        return not self.handler and bool(threads - {threading.get_ident()})

    def _within_awaiting_block(self) -> _Scope:
        if self._may_be_awaited():
            innermost = dict(_OPEN_BLOCKS.copy().values())
            for thread in _threads_awaiting_current():
                if outer := innermost.get(thread):
                    # A thread that has the block's context is nested already.
                    return self if outer.blocks[-1] in self.blocks else self._within(outer)
        return self

    def _within(self, outer: _Scope) -> _Scope:
        blocks = (outer.blocks + self.blocks)[:_MAX_SCOPE_DEPTH - len(outer.handler)]
        return _Scope(outer.handler, blocks, outer.has_files or self.has_files)


# For each request of a waiting call: its scope, and any limit for its wait in milliseconds.
_ScopeCandidates = Iterator[tuple[_Scope, int | None]]

_OUTERMOST_SCOPE = _Scope()
_CURRENT_SCOPE: contextvars.ContextVar[_Scope] = contextvars.ContextVar("moaiflow_scope")
# The thread and the scope of each open `locked` block in this process, oldest first.
_OPEN_BLOCKS: dict[int, tuple[int, _Scope]] = {}


@contextlib.contextmanager
def _outside_any_scope() -> Iterator[None]:
    token = _CURRENT_SCOPE.set(_Scope())
    try:
        with _NO_FENCE.entered():
            yield
    finally:
        _CURRENT_SCOPE.reset(token)


def _new_thread_monitor() -> _ThreadMonitor:
    """Makes locks behave as they do with the GIL, where it observes nothing."""
    starts = [threading.Thread.start] if getattr(sys.flags, "thread_inherit_context", False) else []
    # Every wait for a thread or a future blocks in one of these.
    waits: list[Callable[..., object]] = [] if _has_gil() else [threading.Thread.join, threading.Condition.wait]
    # Tracing libraries wrap these methods.
    return _ThreadMonitor({
        inspect.unwrap(method).__code__: _outside_any_scope if method in starts else _publishing_wait
        for method in (*starts, *waits)})


_THREAD_MONITOR = _new_thread_monitor()
