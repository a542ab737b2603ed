"""Tells the handlers and `locked` blocks of one agent apart, so that their reservations exclude each other.

Two reservations of one agent conflict unless one scope is a prefix of the other.
"""

from __future__ import annotations

import contextlib
import contextvars
import hashlib
from collections.abc import Iterator
from dataclasses import dataclass

from ._encoding import _idempotency_key

_MAX_SCOPE_DEPTH = 32


@dataclass(frozen=True)
class _Scope:
    """The place in a program from which a reservation is requested."""

    # The lease token of the running handler, if there is one.
    handler: tuple[str, ...] = ()
    # One element for each enclosing `locked` block.
    blocks: tuple[str, ...] = ()

    @staticmethod
    def current() -> _Scope:
        return _CURRENT_SCOPE.get(_Scope())

    @property
    def elements(self) -> tuple[str, ...]:
        return self.handler + self.blocks

    def nested(self, id: str | None) -> _Scope:
        """The scope of a new block. It is random, except that a repeated `id` must send the same request."""
        if len(self.elements) >= _MAX_SCOPE_DEPTH:
            return self
        element = hashlib.sha256(_idempotency_key(id).encode()).hexdigest()[:16]
        return _Scope(self.handler, (*self.blocks, element))

    @contextlib.contextmanager
    def entered(self) -> Iterator[None]:
        token = _CURRENT_SCOPE.set(self)
        try:
            yield
        finally:
            with contextlib.suppress(ValueError):  # The block ends in another task or thread.
                _CURRENT_SCOPE.reset(token)


_CURRENT_SCOPE: contextvars.ContextVar[_Scope] = contextvars.ContextVar("moaiflow_scope")
