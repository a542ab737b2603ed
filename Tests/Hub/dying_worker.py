"""A worker process for test_workers_under_kills.py. It loses responses, and kills itself just after some writes.

    python dying_worker.py URL AGENT HANDLER
"""

import functools
import os
import random
import signal
import sys
import types
from collections.abc import Callable
from typing import Any

from faulty_clients import DEADLINE, Faults
from moaiflow import Lease, Member, OutOfBounds, PreparedChange, Transaction

MINIMUM = 10
DEATHS = 0.04


class WorkerFaults(Faults):
    """Prints a line for each lost completion."""

    def _exchange(self, exchange: Callable[..., Any], chance: random.Random, method: str, path: str, *rest: Any) -> Any:
        try:
            response = super()._exchange(exchange, chance, method, path, *rest)
        finally:
            if self.lost_commits:
                self.lost_commits = 0
                print("lost", flush=True)
        if path.endswith(("/complete", "/questions")) and chance.random() < DEATHS:
            os.kill(os.getpid(), signal.SIGKILL)
        return response


def take(member: Member, lease: Lease) -> None:
    def order(tx: Transaction) -> dict[str, int]:
        tx.increment("stock", -lease.payload, path="/kettles", min=MINIMUM)
        tx.increment("sold", lease.payload)
        tx.append("orders", lease.id)
        return {"taken": lease.payload}

    try:
        member.complete(lease.token, order, attempts=1)
    except OutOfBounds as error:
        member.complete(lease.token, {"refused_at": error.value})


def refund(member: Member, lease: Lease) -> object:
    def pay(tx: Transaction) -> None:
        tx.increment("till", -lease.payload, min=0)
        tx.append("paid", lease.payload)

    def approval() -> dict[str, PreparedChange[None]]:
        return {"yes": member.state.prepare(pay)}

    text = f"Refund {lease.payload}?"
    if lease.payload % 2:
        return lambda tx: tx.ask_person(text, choices=["yes", "no"], on_answer=approval())
    question = member.ask_person(
        text, choices=["yes", "no"], on_answer=approval(), name="refund", wait_ms=DEADLINE * 1000)
    return question["applied"]


if __name__ == "__main__":
    url, agent, handler = sys.argv[1:]
    worker = WorkerFaults([types.SimpleNamespace(url=url)]).join(agent)
    worker.work(functools.partial({"take": take, "refund": refund}[handler], worker), lease_ms=3000)
