"""The messages that both Python drivers send to the harness. ../README.md describes the protocol."""

import asyncio
import json
import os
import sys
import threading
from typing import Any

from moaiflow import Batch, HubError, NotTheHub, Unreachable, WaitEnded

HOUR_MS = 3_600_000
_output = threading.Lock()


def report(call: dict[str, Any], **message: Any) -> None:
    with _output:
        print(json.dumps({"id": call["id"], **message}), flush=True)


def report_batch(call: dict[str, Any], batch: Batch) -> None:
    changes = [
        {"key": change.key} | ({"value": change.value} if change.ops is None else {"ops": change.ops})
        for change in batch.changes]
    report(call, batch=changes, snapshot=batch.snapshot)


def report_error(call: dict[str, Any], error: BaseException) -> None:
    if isinstance(error, Unreachable | NotTheHub):
        kind = "no_hub"
    elif isinstance(error, HubError):
        kind = error.code
    else:
        kind = "cancelled" if isinstance(error, WaitEnded | asyncio.CancelledError) else "unexpected"
    report(call, error=kind, detail=repr(error))


def next_call() -> dict[str, Any]:
    """Reads a call. At the end of the input, exits without waiting for the calls that are still running."""
    line = sys.stdin.readline()
    if not line:
        os._exit(0)
    call: dict[str, Any] = json.loads(line)
    return call


def edit_copies(copies: dict[str, Any], name: str, amount: int) -> None:
    with copies["counter"].edit() as draft:
        draft.value += amount
    with copies["set"].edit() as draft:
        draft.value = list(set(draft.value) ^ {name})
    with copies["map"].edit() as draft:
        draft.value[name] = draft.value.get(name, 0) + amount
