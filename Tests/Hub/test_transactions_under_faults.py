"""Transactions stay serializable and apply once, while hubs are killed and responses are lost.

Each run of a function stores its name in the keys that it changes, and records the names that it has read. The checker
builds the serialization graph from those names (Adya, "Weak Consistency", 1999).
"""

import contextlib
import dataclasses
import functools
import graphlib
import itertools
import json
import random
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import pytest
from faulty_clients import DEADLINE, Faults
from moaiflow import Lease, Member, Transaction
from real_hub import RealHub, together

ACCOUNTS = [f"accounts/{number}" for number in range(4)]
OPENING_BALANCE = 100

Body = dict[str, Any]


@dataclasses.dataclass
class Record:
    # The run that wrote this version. It is empty for an absent key.
    writer: str = ""
    balance: int = OPENING_BALANCE
    entries: list[str] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Run:
    """One run of a function. It reads each key before it writes it."""

    name: str
    tx: Transaction | None = None
    # The writer of each version that it has seen.
    reads: dict[str, str] = dataclasses.field(default_factory=dict)
    writes: set[str] = dataclasses.field(default_factory=set)

    def read(self, key: str) -> Record:
        record = self.tx.read(key, Record, default=Record())
        self.reads.setdefault(key, record.writer)
        return record

    def edit(self, key: str) -> Record:
        record = self.tx.edit(key, Record)
        self.reads.setdefault(key, record.writer)
        self.writes.add(key)
        record.writer = self.name
        return record


class History:
    def __init__(self) -> None:
        self.runs: list[Run] = []
        # The runs whose callers were told that they had committed.
        self.committed: set[str] = set()
        self._numbers = itertools.count()

    def recording(self, function: Callable[[Run], object]) -> Callable[[Transaction], str]:
        def run(tx: Transaction) -> str:
            started = Run(f"run-{next(self._numbers)}", tx)
            self.runs.append(started)
            function(started)
            return started.name

        return run

    def transact(self, member: Member, function: Callable[[Run], object]) -> None:
        self.committed.add(member.state.transact(self.recording(function)))

    def read_all(self, member: Member, keys: Sequence[str]) -> list[Record]:
        records: dict[str, Record] = {}
        self.transact(member, lambda run: records.update({key: run.read(key) for key in keys}))
        return list(records.values())

    def anomaly(self) -> str | None:
        """Returns None if a serial order explains all reads, including those of runs that did not commit."""
        successors: dict[tuple[str, str], str] = {}
        for run in self.runs:
            for key in run.writes if run.name in self.committed else ():
                if successors.setdefault((key, run.reads[key]), run.name) != run.name:
                    return f"lost update: two runs have replaced one version of {key}"
        order: graphlib.TopologicalSorter[str] = graphlib.TopologicalSorter()
        for run in self.runs:
            for key, writer in run.reads.items():
                if writer and writer not in self.committed:
                    return f"aborted read: {run.name} has read {key} from {writer}"
                order.add(run.name, writer)
                if (successor := successors.get((key, writer), run.name)) != run.name:
                    order.add(successor, run.name)
        try:
            order.prepare()
        except graphlib.CycleError as error:
            return f"cycle: {error.args[1]}"
        return None


def transfer(source: str, target: str, amount: int, run: Run) -> None:
    if run.read(source).balance >= amount:
        run.edit(source).balance -= amount
        run.edit(target).balance += amount


def check_bank(faults: Faults, transfers: int) -> None:
    """Three tellers each make some transfers, while an auditor adds up all accounts."""
    history = History()
    totals = []
    finished = []

    def pay(teller: Member) -> None:
        choices = random.Random(teller.agent)
        try:
            for _ in range(transfers):
                source, target = choices.sample(ACCOUNTS, 2)
                history.transact(teller, functools.partial(transfer, source, target, choices.randint(1, 40)))
        finally:
            finished.append(teller)

    def audit(auditor: Member) -> None:
        while len(finished) < 3:
            history.transact(auditor, lambda run: totals.append(sum(run.read(key).balance for key in ACCOUNTS)))

    faults.kill_at(transfers // 2, transfers * 3 // 2)
    tellers = [functools.partial(pay, faults.join(f"teller-{number}")) for number in range(3)]
    together(*tellers, functools.partial(audit, faults.join("auditor")), seconds=DEADLINE)
    records = history.read_all(faults.join("reader", consistency="linearizable"), ACCOUNTS)
    assert {*totals, sum(record.balance for record in records)} == {OPENING_BALANCE * len(ACCOUNTS)}
    assert min(record.balance for record in records) >= 0
    assert history.anomaly() is None
    assert totals and faults.kills >= 2


def sell_seat(history: History, sellers: Sequence[Member], seat: str) -> list[str]:
    """Each seller has its own key of tickets, so only checks can keep two from selling. Returns those keys."""
    keys = [f"tickets/{seat}/{seller.agent}" for seller in sellers]
    all_have_looked = threading.Barrier(len(sellers), timeout=DEADLINE)
    waiting = set(keys)

    def sell(own_key: str, run: Run) -> None:
        if not any(run.read(key).entries for key in keys):
            run.edit(own_key).entries.append(seat)
        if own_key in waiting:
            waiting.remove(own_key)
            all_have_looked.wait()

    together(*(
        functools.partial(history.transact, seller, functools.partial(sell, key))
        for seller, key in zip(sellers, keys, strict=True)), seconds=DEADLINE)
    return keys


def check_seats(faults: Faults, count: int) -> None:
    history = History()
    seats = [f"{row}A" for row in range(count)]
    sellers = [faults.join(f"seller-{number}") for number in range(3)]
    faults.kill_at(count // 2)
    keys = [key for seat in seats for key in sell_seat(history, sellers, seat)]
    records = history.read_all(faults.join("reader", consistency="linearizable"), keys)
    assert [seat for record in records for seat in record.entries] == seats
    assert history.anomaly() is None
    assert faults.kills >= 1


def check_findings(faults: Faults, count: int) -> None:
    history = History()
    reports = [f"reports/{number}" for number in range(15)]
    handled = []

    def investigate(lease: Lease) -> Callable[[Transaction], str]:
        handled.append(lease.payload)
        # Two neighbouring tasks run at the same time, and compete for one report.
        report = reports[lease.payload // 2 % len(reports)]
        return history.recording(lambda run: run.edit(report).entries.append(f"finding {lease.payload}"))

    reader = faults.join("reader", consistency="linearizable")
    reader.add_plan([{"payload": number} for number in range(count)])
    faults.kill_at(count // 3, count * 2 // 3)
    workers = [faults.join(f"worker-{number}") for number in range(3)]
    together(*(
        functools.partial(worker.work, investigate, concurrency=2, until_empty=True, lease_ms=DEADLINE * 1000)
        for worker in workers), seconds=DEADLINE)
    history.committed.update(task["result"] for task in reader.swarm.tasks("completed"))
    findings = [entry for record in history.read_all(reader, reports) for entry in record.entries]
    assert sorted(findings) == sorted(f"finding {number}" for number in range(count))
    assert sorted(handled) == list(range(count))
    assert history.anomaly() is None
    assert faults.kills >= 2 and faults.lost_commits >= 2


@pytest.fixture(scope="module")
def hub() -> Iterator[RealHub]:
    with contextlib.closing(RealHub()) as started:
        yield started


@pytest.fixture
def faults(hub: RealHub) -> Iterator[Faults]:
    with hub.client as client:
        client.delete_swarm("default")
        client.create_swarm("default")
    with contextlib.closing(Faults([hub])) as made:
        yield made


def test_bank_transfers_keep_their_total_in_every_read(faults: Faults) -> None:
    check_bank(faults, transfers=30)


def test_a_seat_is_sold_once(faults: Faults) -> None:
    check_seats(faults, count=10)


def test_300_findings_appear_once(faults: Faults) -> None:
    check_findings(faults, count=300)


def plant_bug(member: Member, route: str, rewrite: Callable[[Body], Body]) -> Member:
    """Makes the member's client rewrite its requests to one route."""
    client = member.swarm.hub
    exchange = client._exchange

    def faulty(method: str, path: str, data: bytes | None, *rest: Any) -> Any:
        if path.endswith(route):
            data = json.dumps(rewrite(json.loads(data))).encode()
        return exchange(method, path, data, *rest)

    client._exchange = faulty
    return member


def test_the_checker_catches_a_client_that_checks_only_what_it_writes(faults: Faults) -> None:
    def without_read_checks(body: Body) -> Body:
        written = {write["state_key"] for write in body["writes"]}
        return body | {"checks": [check for check in body["checks"] if check["state_key"] in written]}

    history = History()
    sell_seat(history, [plant_bug(faults.join(name), "/batch", without_read_checks) for name in "ab"], "12A")
    assert history.anomaly().startswith("cycle")


def test_the_checker_catches_a_client_that_does_not_confirm_its_reads(faults: Faults) -> None:
    history = History()

    def audit(run: Run) -> None:
        run.read(ACCOUNTS[0])
        history.transact(faults.join("teller"), functools.partial(transfer, ACCOUNTS[0], ACCOUNTS[1], 10))
        run.read(ACCOUNTS[1])

    history.transact(plant_bug(faults.join("auditor"), "/read", lambda _: {}), audit)
    assert history.anomaly().startswith("cycle")


@pytest.mark.parametrize(("second_read", "committed", "expected"), [
    ("first", {"first", "second"}, None),
    ("", {"first", "second"}, "lost update: two runs have replaced one version of k"),
    ("first", {"second"}, "aborted read: second has read k from first"),
])
def test_the_checker_catches_a_lost_update_and_a_run_that_applied_twice(
    second_read: str, committed: set[str], expected: str | None
) -> None:
    history = History()
    history.runs = [Run("first", None, {"k": ""}, {"k"}), Run("second", None, {"k": second_read}, {"k"})]
    history.committed = committed
    assert history.anomaly() == expected
