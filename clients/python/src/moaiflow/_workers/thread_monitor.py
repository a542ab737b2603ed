"""Observes the starts and waits of threads through `sys.monitoring`, for free-threaded Python.

There, reading another thread's stack can crash the interpreter, so each thread describes its own waits. A new thread
also inherits the context there, which would let it share the locks of the block that happened to start it.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager
from types import CodeType
from typing import Any

from .._core.errors import _log

# The other ids are reserved for debuggers, coverage tools, profilers and optimizers.
_MONITORING_IDS = (4, 3)


class _ThreadMonitor:
    """Runs each call of some functions in a context manager. The functions must not be generators."""

    def __init__(self, managers: dict[CodeType, Callable[[], AbstractContextManager[object]]]) -> None:
        # Hashing a code object is slow.
        self._managers = {id(code): manager for code, manager in managers.items()}
        self._codes = list(managers)
        self._calls = threading.local()
        self._lock = threading.Lock()
        self._is_pending = bool(managers)

    def start(self) -> None:
        """Only the first call has an effect."""
        if self._is_pending:
            with self._lock:
                if self._is_pending:
                    self._register(vars(sys)["monitoring"])
                    self._is_pending = False

    def _register(self, monitoring: Any) -> None:
        tool = next((each for each in _MONITORING_IDS if monitoring.get_tool(each) is None), None)
        if tool is None:
            _log.warning(
                "sys.monitoring has no free tool id, so a thread may share the locks of the block that started it; "
                "run Python with -X gil=1 -X thread_inherit_context=0")
            return
        events = monitoring.events
        monitoring.use_tool_id(tool, "moaiflow")
        monitoring.register_callback(tool, events.PY_START, self._enter)
        monitoring.register_callback(tool, events.PY_RETURN, self._leave)
        monitoring.register_callback(tool, events.PY_UNWIND, self._leave)
        # This event cannot be limited to some functions.
        monitoring.set_events(tool, events.PY_UNWIND)
        for code in self._codes:
            monitoring.set_local_events(tool, code, events.PY_START | events.PY_RETURN)

    def _enter(self, code: CodeType, _offset: int) -> None:
        manager = self._managers[id(code)]()
        manager.__enter__()
        vars(self._calls).setdefault("open", []).append((code, manager))

    def _leave(self, code: CodeType, _offset: int, _result: object) -> None:
        calls = getattr(self._calls, "open", None)
        if calls and calls[-1][0] is code:
            calls.pop()[1].__exit__(None, None, None)
