"""The timer that the requests of a connection share."""

import asyncio
import contextvars
import types
from collections.abc import Callable
from typing import Any, cast

from moaiflow._http.alarm import _Alarm


class ManualLoop:
    """An event loop's timers, with a time that the test sets."""

    def __init__(self) -> None:
        self.timers: dict[object, tuple[float, Callable[[], None]]] = {}
        self.started = 0
        self.alarm = _Alarm(cast(asyncio.AbstractEventLoop, self))

    def call_at(self, when: float, callback: Callable[[], None], *, context: contextvars.Context) -> Any:
        self.started += 1
        key = object()
        self.timers[key] = when, callback
        return types.SimpleNamespace(cancel=lambda: self.timers.pop(key))

    def run_until(self, time: float) -> None:
        while due := [key for key, (when, _) in self.timers.items() if when <= time]:
            self.timers.pop(due[0])[1]()


def test_later_times_reuse_the_timer_and_only_the_last_one_counts() -> None:
    loop = ManualLoop()
    calls: list[int] = []
    for time in range(10, 20):
        loop.alarm.clear()
        loop.alarm.set(time, lambda time=time: calls.append(time))
    assert loop.started == 1
    loop.run_until(18)
    assert calls == []
    loop.run_until(19)
    assert (calls, loop.timers) == ([19], {})


def test_an_earlier_time_replaces_the_timer() -> None:
    loop = ManualLoop()
    calls: list[str] = []
    loop.alarm.set(10, lambda: calls.append("late"))
    loop.alarm.set(1, lambda: calls.append("early"))
    loop.run_until(1)
    assert (calls, loop.timers) == (["early"], {})


def test_a_cleared_alarm_calls_nothing_and_a_closed_one_leaves_no_timer() -> None:
    loop = ManualLoop()
    calls: list[int] = []
    loop.alarm.set(1, lambda: calls.append(1))
    loop.alarm.clear()
    loop.run_until(1)
    loop.alarm.set(2, lambda: calls.append(2))
    loop.alarm.close()
    assert (calls, loop.timers) == ([], {})
