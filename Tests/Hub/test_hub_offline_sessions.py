"""Rules 5.12 to 5.14: an offline edit applies to what its author saw, or not at all."""

import contextlib

import pytest
from offline_sessions import play
from real_hub import RealHub
from test_hub_protected_data import run


@pytest.mark.parametrize("is_trimmed", [False, True])
def test_sessions_store_nothing_wrong_after_a_crash(tmp_path, is_trimmed):
    with contextlib.closing(RealHub()) as hub:

        def crash():
            if is_trimmed:
                run("swarms", "trim", "default", "--yes", "--data", hub.data)
            hub.kill()
            hub.start()

        play(tmp_path, [hub], range(20 * is_trimmed, 20 * is_trimmed + 20), crash, is_trimmed)
        hub.kill()
        run("check", "--data", hub.data)
