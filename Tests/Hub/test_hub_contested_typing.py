"""A copy marks its typing as contested if another agent has typed in place of the same characters."""

import contextlib
import sys
from pathlib import Path

import pytest
from moaiflow import EditRejected, Hub
from real_hub import RealHub, eventually

TESTS = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(TESTS / "Scenarios"))

from fault_proxy import FaultProxy  # noqa: E402


def test_two_retyped_digits_do_not_become_a_number() -> None:
    with contextlib.ExitStack() as stack:
        hub = stack.enter_context(contextlib.closing(RealHub(holds_time=True)))
        proxy = stack.enter_context(contextlib.closing(FaultProxy(hub.port)))
        near = stack.enter_context(contextlib.closing(Hub(hub.url))).swarm()
        far = stack.enter_context(contextlib.closing(Hub(f"http://127.0.0.1:{proxy.port}"))).swarm()
        near.set_policy({"pattern": "doc", "merge": {"/text": "text"}})
        ann = near.join("ann").state.copy("doc", initial={"text": "Wait 5 seconds."})
        bob = far.join("bob").state.copy("doc")
        proxy.silence()
        ann.replace_text("/text", 5, 6, "").wait()
        bob.replace_text("/text", 5, 6, "9")
        proxy.disconnect()
        eventually(lambda: ann.value["text"] == "Wait 9 seconds.")
        ann.replace_text("/text", 5, 5, "6")
        with pytest.raises(EditRejected):
            ann.close()
        assert near.state.value("doc") == {"text": "Wait 9 seconds."}
        assert len(list(near.state.conflicts())) == 1
