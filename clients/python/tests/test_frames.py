"""Reading the stacks of running threads does not corrupt memory."""

import gc
import queue
import subprocess
import sys
import threading
import weakref

import pytest
from moaiflow._core.frames import _has_gil, _local_variable, _thread_stacks

# Each collection releases the GIL, as a finalizer can. The other thread then reuses its stack for other frames.
COLLECTING_PROGRAM = """
import gc, sys, threading, time
from moaiflow._workers.thread_waits import _threads_awaiting_current

def narrow(depth):
    return narrow(depth - 1) if depth else time.sleep(0)

def wide(depth, lock):
    a = b = c = d = e = f = g = h = i = j = k = l = m = lock
    return wide(depth - 1, lock) if depth else time.sleep(0)

def run():
    while True:
        narrow(30)
        wide(10, threading.Lock())

threading.Thread(target=run, daemon=True).start()
gc.callbacks.append(lambda *_: threading.current_thread() is threading.main_thread() and time.sleep(0.0001))
gc.set_threshold(1, 10**6, 10**6)
for _ in range(50):
    assert list(_threads_awaiting_current()) == []
gc.callbacks.clear()
"""


def test_a_collection_during_a_read_does_not_crash() -> None:
    subprocess.run([sys.executable, "-B", "-c", COLLECTING_PROGRAM], check=True, timeout=300)


@pytest.mark.skipif(not _has_gil(), reason="no stacks are read without the GIL")
def test_reading_a_variable_again_does_not_finalize_its_earlier_value() -> None:
    steps: queue.SimpleQueue[None] = queue.SimpleQueue()
    done: queue.SimpleQueue[None] = queue.SimpleQueue()
    finalizing_threads = []

    def assign() -> None:
        for _ in range(2):
            value = threading.Event()
            weakref.finalize(value, lambda: finalizing_threads.append(threading.get_ident()))
            done.put(None)
            steps.get()

    thread = threading.Thread(target=assign, daemon=True)
    thread.start()
    for _ in range(2):
        done.get(timeout=60)
        (frame,) = (each for each in _thread_stacks()[thread.ident] if each.f_code is assign.__code__)
        assert isinstance(_local_variable(frame, "value"), threading.Event)
        assert threading.get_ident() not in finalizing_threads
        steps.put(None)
    thread.join()


@pytest.mark.parametrize("is_enabled", [True, False])
def test_the_collector_keeps_its_setting(is_enabled: bool) -> None:
    try:
        (gc.enable if is_enabled else gc.disable)()
        _thread_stacks()
        assert gc.isenabled() == is_enabled
    finally:
        gc.enable()
