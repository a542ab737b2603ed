"""Rule 5.9: copies in Swift, Python and TypeScript count each edit once, and the report of every full sync is true.

The faults are lost messages, cut and silent connections, hub restarts and a restore from backup. A seed fixes the
sequence of edits and faults, but not the timing of the processes.
"""

import contextlib
import os
import random
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parent))

import nats_servers
import test_scenarios as scenarios
from copy_client import DIGITS, DOCUMENT, KEYS, LANGUAGES, MERGING_PARTS, PATIENCE_SECONDS, Client, Edits, markers_of
from fault_proxy import Fault
from moaiflow import Hub, HubError
from real_hub import eventually

ROUTES = ("/copies/events", "/copies/open", "/edits", "/edits", "/copies/confirm")
REQUEST_FAULTS = ("lose_request", "lose_response", "cut_response", "replace_response", "hang", "hold_response")


def includes(key, value, result):
    """Whether a value has all edits of a sync's result. A set is not checked, because its edits undo each other."""
    match key:
        case "counter":
            units = [DIGITS**index for index in range(len(LANGUAGES))]
            return all(value // unit % DIGITS >= result // unit % DIGITS for unit in units)
        case "map":
            return all(value.get(name, 0) >= number for name, number in result.items())
        case "document":
            found, needed = markers_of(value), markers_of(result)
            return all(set(found[part]) >= set(needed[part]) for part in MERGING_PARTS)
    return True


def added_lines(conflict):
    """A conflict can have several new lines, because a copy combines consecutive appends into one edit."""
    return [line for line in conflict["written"].splitlines() if line not in conflict.get("base", "").splitlines()]


class Run:
    def __init__(self, stack, seed, is_cluster):
        self.stack = stack
        self.dice = random.Random(seed)
        self.hubs = scenarios.start_hubs(stack, is_cluster)
        self.swarms = {hub: self._connect(hub) for hub in self.hubs}
        setup = self.swarms[self.hubs[0]].join("setup").state
        setup.merge("document", DOCUMENT, base=0)
        for key, empty in [("counter", 0), ("set", []), ("map", {})]:
            setup.set(key, empty, type=key)
        self.clients = [Client(stack, self.hubs[index % len(self.hubs)], index) for index in range(len(LANGUAGES))]
        self.background = stack.enter_context(ThreadPoolExecutor(1))

    def _connect(self, hub):
        client = Hub(f"http://127.0.0.1:{hub.port}", patience=PATIENCE_SECONDS, consistency="linearizable")
        return self.stack.enter_context(contextlib.closing(client)).swarm()

    def running_hubs(self):
        return [hub for hub in self.hubs if hub.process.poll() is None]

    def edit(self, client):
        client.edit(self.dice.randrange(4))
        client.edit_document(self.dice.choice([*MERGING_PARTS, "claims"]))

    def disturb(self, client):
        match self.dice.randrange(6):
            case 0:
                client.proxy.disconnect()
            case 1:
                client.proxy.silence()
            case 2:
                client.proxy.inject(Fault("cut_stream", on="/copies/events", event=self.dice.randrange(1, 8)))
                client.proxy.disconnect()
            case _:
                client.proxy.inject(Fault(self.dice.choice(REQUEST_FAULTS), on=self.dice.choice(ROUTES)))

    def sync(self, hub, key, meanwhile=lambda: None, **options):
        """Runs a full sync and checks its report, also if it fails. Returns the clients whose copies agree."""
        state = self.swarms[hub].state
        earlier = {client: client.edits for client in self.clients}
        running = self.background.submit(state.sync, key, **options)
        meanwhile()
        try:
            report = running.result()
            assert not options.get("all") or all(copy["agrees"] for copy in report["copies"]), report
        except HubError as error:
            assert error.code == "quorum_not_reached", error
            report = error.problem["report"]
        listed = {copy["copy_id"]: copy for copy in report["copies"]}
        agreeing = [client for client in self.clients if listed.get(client.copy_ids[key], {}).get("agrees")]
        # The copies are read first, so that they have little time to catch up.
        shown = {client: client.call("read_copies")[key] for client in agreeing}

        owners = sorted((client.copy_ids[key], client.name) for client in self.clients)
        assert sorted((copy["copy_id"], copy["agent_id"]) for copy in report["copies"]) == owners, report
        assert all(copy["agrees"] or copy["reason"] for copy in report["copies"]), report
        result = report["result"]["value"]
        for client, value in shown.items():
            client.check_share(key, result, earlier[client])
            context = f"{client.name} shows {value} after {report}"
            if client.edits != earlier[client]:
                assert includes(key, value, result), context
            elif value != result:
                # The edits of other copies have arrived since.
                later = range(report["revision"] + 1, self.swarms[hub].status()["revision"] + 1)
                assert any(state.read(key, at=revision).value == value for revision in later), context
        return agreeing

    def sync_under_faults(self):
        def meanwhile():
            self.disturb(self.dice.choice(self.clients))
            self.edit(self.dice.choice(self.clients))

        options = self.dice.choice([{}, {"quorum": 1}, {"quorum": 1}, {"all": True}])
        hub = self.dice.choice(self.running_hubs())
        self.sync(hub, self.dice.choice([*KEYS, "document"]), meanwhile, timeout_ms=300, **options)

    def settle(self):
        """Ends the faults, and checks that all copies reach the values that the edits must lead to."""
        hub = self.dice.choice(self.hubs)
        state = self.swarms[hub].state
        for client in self.clients:
            client.proxy.heal()
        for key in KEYS:
            eventually(lambda key=key: self.sync(hub, key, all=True) == self.clients, PATIENCE_SECONDS)
        values = {key: state.value(key) for key in KEYS}
        total = sum((client.edits for client in self.clients), Edits())
        assert values["counter"] == sum(client.edits.increments * client.unit for client in self.clients)
        assert values["set"] == sorted(name for name, is_present in total.elements.items() if is_present)
        assert values["map"] == total.fields
        self.check_document(state, values["document"], total)
        for client in self.clients:
            assert client.call("read_copies") == values, client.name
            client.settled, client.recent = client.edits, Edits()

    def check_document(self, state, document, edits):
        """Each marker is either in the document once, or is kept as a conflict and was reported to its client."""
        kept = list(state.conflicts("document"))
        conflicts = [each for write in kept for each in write["conflicts"]]
        rejected = {
            part: [line for each in conflicts if each["path"] == path for line in added_lines(each)]
            for part, path in [("claims", "/owner"), ("text", "/text")]}
        for part, found in markers_of(document).items():
            assert sorted(found + rejected.get(part, [])) == sorted(edits.markers_in(part)), part
        assert document["owner"] == document["claims"][-1]
        for client in self.clients:
            expected = {write["id"] for write in kept if write["agent_id"] == client.name}

            def is_reported(client=client, expected=expected):
                rejections = client.call("read_rejections")
                assert all((each["key"], each["code"]) == ("document", "merge_conflict") for each in rejections)
                return expected <= {each["conflict_id"] for each in rejections}

            eventually(is_reported)

    def conflict(self):
        """All clients claim the document before any claim reaches the hub. Then each loses a response."""
        state = self.swarms[self.hubs[0]].state
        kept = len(list(state.conflicts("document")))
        for client in self.clients:
            client.proxy.inject(Fault("lose_request", on="/edits", times=None))
            client.edit_document("claims")
            client.edit(0)
        for client in self.clients:
            client.proxy.heal()
            client.proxy.inject(Fault("lose_response", on="/edits"))
            client.edit(1)
        eventually(lambda: not any(client.proxy.unused_faults() for client in self.clients), PATIENCE_SECONDS)
        eventually(lambda: len(list(state.conflicts("document"))) == kept + len(self.clients) - 1, PATIENCE_SECONDS)

    def play_round(self, steps):
        self.conflict()
        hub = self.dice.choice(self.hubs)
        crash = self.dice.randrange(steps // 3, steps * 2 // 3)
        for step in range(steps):
            client = self.dice.choice(self.clients)
            self.edit(client)
            if self.dice.randrange(6) == 0:
                self.disturb(client)
            if step == crash:
                self.dice.choice([hub.kill, hub.stop])()
            if step == crash + 6:
                hub.start()
            if step % 6 == 0 and self.running_hubs():
                self.sync_under_faults()
        self.settle()

    def restore(self):
        """A restore forgets the edits since the backup, but not those that the copies made during the outage."""
        backup = f"{self.hubs[0].folder.name}/backup.sqlite"
        self.swarms[self.hubs[0]].hub.backup(backup)
        saved = {client: client.edits for client in self.clients}
        for client in self.clients * 2:
            self.edit(client)
        self.settle()
        for hub in self.hubs:
            hub.kill()
        for client in self.clients * 2:
            self.edit(client)
        self.replace_storage(backup)
        for hub in self.hubs:
            hub.start()
        for client in self.clients:
            client.settled = saved[client]
            # A new line conflicts if it follows a line that the restore has removed.
            client.doubtful.update(client.recent.markers_in("text"))
        self.settle()

    def replace_storage(self, backup):
        if len(self.hubs) == 1:
            data = f"{self.hubs[0].folder.name}/data"
            shutil.rmtree(data)
            command = ["restore", backup, "--data", data]
        else:
            servers = self.stack.enter_context(contextlib.closing(nats_servers.Servers()))
            for hub in self.hubs:
                hub.options = ("--engine", servers.url)
            data = f"{self.hubs[0].folder.name}/restored"
            subprocess.run([os.environ["MOAI_FLOW"], "restore", backup, "--data", data], check=True)
            command = ["move", "--from", data, "--to", servers.url]
        subprocess.run([os.environ["MOAI_FLOW"], *command], check=True)


@pytest.mark.real_time
@pytest.mark.parametrize(
    ("seed", "rounds", "cluster"),
    [(1, 1, False), *(pytest.param(seed, 3, seed > 6, marks=pytest.mark.slow) for seed in range(2, 10))],
)
def test_each_edit_counts_once_and_each_report_is_true(seed, rounds, cluster):
    scenarios.TypeScript.setUpClass()
    with contextlib.ExitStack() as stack:
        run = Run(stack, seed, cluster)
        for number in range(rounds):
            run.play_round(steps=30 if rounds == 1 else 60)
            if number == 0:
                run.restore()
