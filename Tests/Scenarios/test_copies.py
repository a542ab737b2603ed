"""Rule 5.9: copies in Swift, Python and TypeScript count each edit once, under lost messages and hub restarts.

A seed fixes the sequence of edits and faults, but not the timing of the processes.
"""

import contextlib
import os
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parent))

import test_scenarios as scenarios
from driver_process import DriverProcess
from fault_proxy import Fault, FaultProxy
from moaiflow import HubError, Unreachable
from real_hub import eventually

CLIENTS = (scenarios.Swift, scenarios.SyncPython, scenarios.AsyncPython, scenarios.TypeScript)
KEYS = ("counter", "set", "map")
# Each client counts in its own digits of the counter, so that it can check its share at any time.
DIGITS = 1_000


class Client:
    def __init__(self, stack, hub, index):
        self.name = CLIENTS[index].__name__
        self.unit = DIGITS**index
        self.edits = {}
        self.proxy = stack.enter_context(contextlib.closing(FaultProxy(hub.port)))
        command = [*CLIENTS[index].command, f"http://127.0.0.1:{self.proxy.port}", "120000", "120000"]
        environment = os.environ | {"PYTHONPATH": str(scenarios.ROOT / "clients" / "python" / "src")}
        log = f"{hub.folder.name}/{self.name}.log"
        self.driver = stack.enter_context(contextlib.closing(DriverProcess(command, environment, log)))
        self.call("open_copies", to=self.name)

    def call(self, operation, **arguments):
        call = self.driver.send(operation, arguments)
        eventually(lambda: self.driver.messages(call), 120)
        [message] = self.driver.messages(call)
        assert "error" not in message, f"{self.name}: {message}"
        return message["result"]

    def edit(self, number):
        name = f"{self.name}-{number}"
        self.edits[name] = self.edits.get(name, 0) + 1
        shown = self.call("edit_copies", key=name, value=self.unit)
        assert shown["counter"] // self.unit % DIGITS == sum(self.edits.values()), self.name
        assert shown["map"][name] == self.edits[name] * self.unit, self.name
        assert (name in shown["set"]) == (self.edits[name] % 2 == 1), self.name


def expected_values(clients):
    fields = {name: count * client.unit for client in clients for name, count in client.edits.items()}
    elements = sorted(name for client in clients for name, count in client.edits.items() if count % 2)
    return {"counter": sum(fields.values()), "set": elements, "map": fields}


def try_sync(state, key):
    with contextlib.suppress(HubError, Unreachable):
        return state.sync(key, timeout_ms=1_000)


def check_convergence(state, clients):
    expected = expected_values(clients)
    for key in KEYS:
        eventually(lambda key=key: len((try_sync(state, key) or {}).get("responders", [])) == len(clients), 120)
        assert state.value(key) == expected[key]
    eventually(lambda: all(client.call("read_copies") == expected for client in clients), 120)


def play_round(dice, hub, state, clients):
    for client in clients:
        client.proxy.inject(Fault("lose_response", on="POST .*/deltas"))
        client.edit(0)
    eventually(lambda: not any(client.proxy.unused_faults() for client in clients), 120)
    crash = dice.randrange(20, 40)
    with ThreadPoolExecutor(4) as syncs:
        for step in range(60):
            client = dice.choice(clients)
            client.edit(dice.randrange(4))
            match dice.randrange(10):
                case 0:
                    client.proxy.disconnect()
                case 1 | 2:
                    kind = dice.choice(["lose_request", "lose_response", "cut_response", "replace_response"])
                    client.proxy.inject(Fault(kind, on=dice.choice(["/deltas", "/changes", "/responses"])))
                case 3:
                    syncs.submit(try_sync, state, dice.choice(KEYS))
            if step == crash:
                dice.choice([hub.kill, hub.stop])()
            if step == crash + 8:
                hub.start()
    for client in clients:
        client.proxy.heal()


@pytest.mark.parametrize(
    ("seed", "rounds", "cluster"),
    [(1, 1, False), *(pytest.param(seed, 3, seed > 7, marks=pytest.mark.slow) for seed in range(2, 10))],
)
def test_each_edit_counts_once(seed, rounds, cluster):
    scenarios.TypeScript.setUpClass()
    dice = random.Random(seed)
    with contextlib.ExitStack() as stack:
        hubs = scenarios.start_hubs(stack, cluster)
        state = hubs[0].client.swarm().state
        clients = [Client(stack, hubs[index % len(hubs)], index) for index in range(len(CLIENTS))]
        for _ in range(rounds):
            play_round(dice, dice.choice(hubs), state, clients)
            check_convergence(state, clients)
