"""Reading other threads' stacks does not deadlock with the garbage collector."""

import pathlib
import subprocess
import sys

SOURCES = pathlib.Path(__file__).resolve().parents[1] / "src"
# Freeing a `threading.local` takes the lock that `sys._current_frames` holds while it allocates frames.
PROGRAM = """
import gc, threading
from moaiflow._core.frames import _current_frames

for threshold in range(1, 20):
    done = threading.Event()
    threads = [threading.Thread(target=done.wait) for _ in range(20)]
    for thread in threads:
        thread.start()
    gc.collect()
    gc.set_threshold(threshold)
    garbage = [threading.local()]
    garbage.append(garbage)
    del garbage
    assert _current_frames().keys() >= {thread.ident for thread in threads}
    assert gc.isenabled()
    done.set()
"""


def test_a_collection_is_due_while_the_stacks_are_read():
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=SOURCES, check=True, timeout=60)
