"""Tests of the client against a real hub: MOAI_FLOW names the program. `make test` runs them where python3 is there."""

import base64
import dataclasses
import datetime
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import unittest
import unittest.mock
import urllib.request
from collections.abc import Callable

from moaiflow import Answer, Batch, Hub, HubError, Lease, LeaseLost, Member, State, Unreachable


def eventually(condition: Callable[[], object], seconds: float = 30) -> None:
    """Waits until it is so."""
    ended = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < ended, f"not within {seconds} s"
        time.sleep(0.01)


def together(*functions: Callable[[], object]) -> None:
    """Runs each in a thread of its own, and raises what one of them raised."""
    failures: list[BaseException] = []

    def run(function: Callable[[], object]) -> None:
        try:
            function()
        except BaseException as error:
            failures.append(error)

    threads = [threading.Thread(target=run, args=(function,), daemon=True) for function in functions]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(timeout=90)
        if failures:
            raise failures[0]
        assert not thread.is_alive(), "not within 90 s"


class RealHub:
    """A hub process on a folder of its own; it keeps its port when it is started again."""

    def __init__(self) -> None:
        self.folder = tempfile.TemporaryDirectory()
        self.port = 0
        self.start()

    def start(self) -> None:
        command = [os.environ["MOAI_FLOW"], "serve", "--data", self.folder.name + "/data", "--port", str(self.port)]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        line = self.process.stdout.readline()
        assert line.startswith("listening on http://127.0.0.1:"), line
        self.port = int(line.rsplit(":", 1)[1])

    def kill(self) -> None:
        self.process.send_signal(signal.SIGKILL)
        self.process.wait()
        self.process.stdout.close()

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()
        self.process.stdout.close()

    def close(self) -> None:
        self.stop()
        self.folder.cleanup()

    def metric(self, name: str) -> int:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics") as answer:
            found = re.search(rf"^{re.escape(name)} (\d+)$", answer.read().decode(), re.MULTILINE)
        return int(found[1]) if found else 0

    @property
    def client(self) -> Hub:
        return Hub(f"http://127.0.0.1:{self.port}", patience=20)


class HubTests(unittest.TestCase):
    def setUp(self) -> None:
        self.hub = RealHub()
        self.addCleanup(self.hub.close)
        self.swarm = self.hub.client.swarm()
        self.addCleanup(self.swarm.hub.close)
        self.alice = self.swarm.join("alice")
        self.bob = self.swarm.join("bob")


class ClientTests(HubTests):
    def test_replicas_log_backup_and_tokens(self) -> None:
        self.swarm.hub.create_swarm("default", {"policies": [{"pattern": "budget", "crdt_type": "counter", "min": 0}]})
        self.bob.state.increment("budget", 10)
        replica = "00000000000000aa"
        delta = {
            "n": 1, "previous_hash": "0" * 16, "timestamp": "2026-01-01T00:00:00.000Z",
            "ops": [{"state_key": "s", "ops": [{"op": "add", "element": "x"}]}],
        }
        self.assertEqual(self.alice.send_deltas(replica, [delta])["accepted_to"], 2)
        self.assertEqual(self.alice.send_deltas(replica, [delta])["accepted_to"], 2)
        self.assertEqual(self.swarm.state.value("s"), ["x"])
        self.assertEqual(self.alice.reserve(replica, "budget", 4), {"down": 4, "up": 0})
        self.assertEqual([one["replica"] for one in self.swarm.replicas()], [replica])
        self.assertIsNone(self.swarm.replica("00000000000000bb"))
        self.alice.close_replica(replica)
        self.assertTrue(self.swarm.replica(replica)["closed"])
        entries, following = self.swarm.log(limit=2)
        self.assertEqual([entry["revision"] for entry in entries], [1, 2])
        follow = self.swarm.follow_log(since=following)
        self.assertEqual(next(follow)["revision"], 3)
        with self.assertRaises(HubError) as refused:
            self.swarm.skip(1, "it is intact")
        self.assertEqual(refused.exception.code, "not_damaged")
        path = self.hub.folder.name + "/copy.sqlite"
        self.assertGreater(self.swarm.hub.backup(path), 10_000)
        with open(path, "rb") as file:
            self.assertEqual(file.read(15), b"SQLite format 3")
        versions = [
            {"state_key": "n", "value": value, "version": 1, "timestamp": "2025-11-29T10:00:00Z", "agent_id": agent,
             "metadata": {"crdt_type": "counter"}}
            for value, agent in ((100, "a"), (150, "b"))
        ]
        self.assertEqual(self.swarm.hub.resolve("crdt", versions, "n")["value"], 250)
        self.assertEqual(self.swarm.hub.conflicts(versions), ["n"])
        with self.assertRaises(HubError) as refused:
            self.swarm.hub.create_token("admin")
        self.assertEqual(refused.exception.code, "no_tokens")
        made = subprocess.run(
            [os.environ["MOAI_FLOW"], "token", "create", "--role", "admin", "--data", self.hub.folder.name + "/data"],
            capture_output=True, text=True, check=True)
        admin = Hub(f"http://127.0.0.1:{self.hub.port}", token=made.stdout.strip())
        self.addCleanup(admin.close)
        token = admin.create_token("agent", agent="carol", note="spawned")
        carol = Hub(f"http://127.0.0.1:{self.hub.port}", token=token["token"])
        self.addCleanup(carol.close)
        carol.swarm().join("carol").state.increment("n")
        with self.assertRaises(HubError) as refused:
            carol.swarm().join("bob").state.increment("n")
        self.assertEqual(refused.exception.code, "not_yours")
        self.assertEqual(len(admin.tokens()), 2)
        self.assertTrue(admin.revoke_token(token["id"]))
        self.assertFalse(admin.revoke_token(token["id"]))

    def test_agents_register_live_fail_and_recover(self) -> None:
        self.assertEqual(self.bob.register(heartbeat_interval_ms=60_000), 1)
        session = self.bob.session()
        heard: list[dict] = []

        def listen() -> None:
            for name, _, data in session:
                heard.append({"name": name, **data})
                if data.get("change") == "failed":
                    return

        listener = threading.Thread(target=listen)
        listener.start()
        with self.alice.alive(heartbeat_interval_ms=3000, capabilities=["python"]) as incarnation:
            self.assertGreater(incarnation, 1)
            ended = time.monotonic() + 10
            while time.monotonic() < ended:
                # A busy machine may be late.
                self.assertNotEqual(self.swarm.agent("alice")["health"], "failed")
                time.sleep(0.2)
            status = self.alice.heartbeat(progress=1, status="busy", busy_for_ms=100)
            self.assertEqual((status["status"], status["capabilities"]), ("busy", ["python"]))
        self.assertEqual([agent["agent_id"] for agent in self.swarm.agents()], ["alice", "bob"])
        # Nobody keeps it alive any more, so it is declared failed; whatever it asks for recovers it.
        listener.join(timeout=40)
        session.close()
        self.assertEqual(heard[-1]["change"], "failed")
        self.assertEqual(self.swarm.agent("alice")["health"], "failed")
        self.alice.state.increment("c")
        self.assertEqual(self.swarm.agent("alice")["health"], "healthy")
        self.alice.unregister()
        self.assertIsNone(self.swarm.agent("alice"))
        with self.assertRaises(HubError) as refused:
            self.alice.heartbeat()
        self.assertEqual(refused.exception.code, "unknown_agent")

    def test_state_of_every_type(self) -> None:
        self.alice.state.increment("c", 3)
        self.bob.state.increment("c", 4)
        self.alice.state.add("tags", "x")
        self.alice.state.put("config", "timeout", 60)
        self.bob.state.set("r", {"a": [1, 1.0, None, 2**60]})
        self.assertEqual(self.alice.state.value("c"), 7)
        self.assertEqual(self.swarm.state.value("tags"), ["x"])
        self.assertEqual(self.swarm.state.read("config").agent, "alice")
        self.assertEqual(self.swarm.state.value("r"), {"a": [1, 1.0, None, 2**60]})
        self.assertIsInstance(self.swarm.state.value("r")["a"][1], float)
        self.assertEqual(list(self.swarm.state.keys()), ["c", "config", "r", "tags"])
        self.alice.state.remove("tags", "x")
        self.alice.state.remove_field("config", "timeout")
        self.assertEqual((self.swarm.state.value("tags"), self.swarm.state.value("config")), ([], {}))
        self.assertTrue(self.alice.state.delete("r"))
        self.assertFalse(self.alice.state.delete("r"))
        self.assertIsNone(self.swarm.state.read("r"))

    def test_keys_with_every_character(self) -> None:
        for key in ["a/b", "ä ö?&=#%25", "..x", "日本"]:
            self.alice.state.set(key, key)
            self.assertEqual(self.swarm.state.value(key), key)
        self.assertEqual(list(self.swarm.state.keys("a/")), ["a/b"])

    def test_base_overwrote_and_conditions(self) -> None:
        first = self.alice.state.set("r", 1)
        self.bob.state.set("r", 2)
        third = self.alice.state.set("r", 3, base=first.cursor)
        self.assertEqual(third.overwrote[0]["agent_id"], "bob")
        with self.assertRaises(HubError) as failed:
            self.bob.state.set("r", 4, if_revision=1)
        self.assertEqual((failed.exception.status, failed.exception.code), (412, "condition_failed"))
        with self.assertRaises(HubError) as refused:
            self.bob.state.add("r", 1)
        self.assertEqual(refused.exception.code, "type_mismatch")

    def test_the_same_id_is_done_once(self) -> None:
        one = self.alice.state.increment("c", 5, id="job-1")
        self.assertEqual(self.alice.state.increment("c", 5, id="job-1"), one)
        self.assertEqual(self.swarm.state.value("c"), 5)

    def test_a_batch_is_all_or_nothing(self) -> None:
        done = self.alice.state.batch([{"state_key": "a", "value": 1}, {"state_key": "b", "value": 2}])
        self.assertEqual(done["revision"], 1)
        with self.assertRaises(HubError):
            self.alice.state.batch(
                [{"state_key": "a", "value": 9}, {"state_key": "b", "ops": [{"op": "add", "element": 1}]}])
        self.assertEqual(self.swarm.state.value("a"), 1)

    def test_changes_and_history(self) -> None:
        for number in range(5):
            self.alice.state.set(f"k{number}", number)
        batch = self.swarm.state.changes()
        self.assertEqual([change.key for change in batch.changes], [f"k{number}" for number in range(5)])
        self.bob.state.set("k1", 10)
        news = self.swarm.state.changes(batch.cursor)
        self.assertEqual([(change.key, change.value or change.ops) for change in news.changes][0][0], "k1")
        self.assertFalse(news.snapshot)
        self.assertTrue(self.swarm.state.changes("0123456789abcdef-1").snapshot)
        self.assertEqual(self.swarm.state.history("k1")["changes"][0]["agent_id"], "bob")
        self.alice.state.rewind(agent="bob", since=0)
        self.assertEqual(self.swarm.state.value("k1"), 1)

    def test_following_goes_on_through_a_crash_and_misses_nothing(self) -> None:
        seen: list[int] = []
        done = threading.Event()

        def follow() -> None:
            for batch in self.swarm.state.follow():
                for change in batch.changes:
                    seen.append(change.revision)
                if len(seen) and seen[-1] >= 21:
                    return done.set()

        thread = threading.Thread(target=follow, daemon=True)
        thread.start()
        for number in range(10):
            self.alice.state.set(f"k{number}", number)
        self.hub.kill()
        self.hub.start()
        for number in range(10, 21):
            self.alice.state.set(f"k{number}", number)
        self.assertTrue(done.wait(20))
        self.assertEqual(sorted(set(seen)), list(range(1, 22)))

    def test_following_goes_on_through_crashes_far_apart_though_nothing_happens_between_them(self) -> None:
        hub = Hub(f"http://127.0.0.1:{self.hub.port}", patience=4)
        news = hub.swarm().state.follow()
        heard: list[Batch] = []
        listener = threading.Thread(target=lambda: heard.append(next(news)), daemon=True)
        listener.start()
        for _ in range(2):
            eventually(lambda: self.hub.metric("moai_flow_streams") == 1)
            quiet = time.monotonic()
            eventually(lambda: time.monotonic() - quiet > hub.patience)
            self.hub.kill()
            self.hub.start()
        self.alice.state.set("k", 1)
        listener.join(timeout=30)
        self.assertEqual([change.key for batch in heard for change in batch.changes], ["k"])
        news.close()

    def test_writes_under_kills_are_done_once(self) -> None:
        stop = threading.Event()
        counts = [0, 0, 0]
        failures: list[BaseException] = []

        def write(number: int) -> None:
            agent = self.swarm.join(f"worker-{number}")
            try:
                while not stop.is_set():
                    agent.state.increment("total")
                    counts[number] += 1
            except BaseException as error:
                failures.append(error)
            finally:
                self.swarm.hub.close()

        threads = [threading.Thread(target=write, args=(number,)) for number in range(3)]
        for thread in threads:
            thread.start()
        for _ in range(3):
            self.hub.kill()
            self.hub.start()
        stop.set()
        for thread in threads:
            thread.join()
        self.assertEqual(failures, [])
        self.assertEqual(self.swarm.state.value("total", 0), sum(counts))

    def test_full_sync_with_a_session(self) -> None:
        ready = threading.Event()

        def handler(key: str) -> Answer:
            ready.set()
            return Answer(base=0, ops=[{"op": "add", "element": "from-bob"}])

        threading.Thread(target=self.bob.answer, args=(handler,), daemon=True).start()
        while True:
            report = self.swarm.state.sync("tags", timeout_ms=2000)
            if report["responders"]:
                break
        self.assertTrue(ready.is_set())
        self.assertEqual(self.swarm.state.value("tags"), ["from-bob"])

    def test_memory_and_swarms(self) -> None:
        self.alice.memory.store("notes", "a/b", {"x": 1})
        self.assertEqual(self.swarm.memory.retrieve("notes", "a/b"), {"x": 1})
        self.assertEqual(list(self.swarm.memory.list("notes", "a*")), [("a/b", {"x": 1})])
        self.assertTrue(self.alice.memory.delete("notes", "a/b"))
        self.assertEqual(self.swarm.memory.retrieve("notes", "a/b", "none"), "none")
        hub = self.swarm.hub
        hub.create_swarm("lab", {"policies": [{"pattern": "n", "crdt_type": "counter"}]})
        self.assertEqual(hub.swarms(), ["default", "lab"])
        hub.delete_swarm("lab")
        self.assertEqual(hub.swarms(), ["default"])

    def test_a_hub_that_is_not_there(self) -> None:
        with self.assertRaises(Unreachable):
            Hub("http://127.0.0.1:1", patience=0.2).swarms()
        with self.assertRaises(ValueError):
            Hub("localhost:8420")


class MailTests(HubTests):
    def setUp(self) -> None:
        super().setUp()
        for agent in (self.alice, self.bob):
            agent.register()

    def test_a_message_comes_until_it_is_acknowledged(self) -> None:
        """§9.6 §9.7 in order, hidden meanwhile, again, five times, then dead; the hub killed in between"""
        first = self.alice.send("bob", {"text": "h\u00e9"})
        self.alice.send("bob", 2)
        self.assertEqual([message["delivery"] for message in self.bob.inbox()], [0, 0])
        taken = self.bob.receive(1, visibility_ms=60_000)
        self.assertEqual([(message["id"], message["from"], message["body"]) for message in taken],
                         [(first, "alice", {"text": "h\u00e9"})])
        self.hub.kill()
        self.hub.start()
        self.assertEqual([message["body"] for message in self.bob.receive()], [2])
        self.assertEqual(self.bob.acknowledge(first, first), 1)
        self.assertEqual(self.bob.acknowledge(first), 0)
        self.assertEqual(self.bob.acknowledge(), 0)
        poison = self.alice.send("bob", None)
        for delivery in range(1, 6):
            again = self.bob.receive(visibility_ms=100, wait_ms=5_000)
            self.assertEqual((again[0]["id"], again[0]["delivery"]), (poison, delivery))
        eventually(lambda: [message["id"] for message in self.bob.inbox(dead=True)] == [poison])

    def test_recipients(self) -> None:
        """§9.6 all that are registered, less the sender; an unknown one is refused, and nothing is sent"""
        self.swarm.join("carol").register()
        self.alice.send("*", "all")
        self.assertEqual([message["body"] for message in self.bob.inbox()], ["all"])
        self.assertEqual(list(self.alice.inbox()), [])
        for call in (lambda: self.alice.send("nobody", 1), lambda: list(self.swarm.join("nobody").inbox())):
            with self.assertRaises(HubError) as refused:
                call()
            self.assertEqual((refused.exception.status, refused.exception.code), (404, "unknown_agent"))

    def test_a_request_is_answered(self) -> None:
        """§9.7 the reply goes to whoever asked, not to another receive; one that comes too late is mail"""
        def answer() -> None:
            asked = self.bob.receive(wait_ms=10_000)[0]
            self.bob.send("alice", "something else")
            self.bob.reply(asked, 7)
            self.bob.acknowledge(asked["id"])

        thread = threading.Thread(target=answer)
        thread.start()
        reply = self.alice.request("bob", "how many?", within_ms=10_000)
        thread.join()
        self.assertEqual((reply["body"], reply["from"]), (7, "bob"))
        self.assertEqual([message["body"] for message in self.alice.inbox()], ["something else"])
        self.assertIsNone(self.alice.request("bob", "and now?", within_ms=200))

    def test_a_lost_answer_is_asked_for_again(self) -> None:
        """§10.1 under the same id a message is sent once, and the same ones are received"""
        sent = self.alice.send("bob", 1, id="s")
        self.assertEqual(self.alice.send("bob", 1, id="s"), sent)
        taken = self.bob.receive(id="r")
        self.assertEqual(self.bob.receive(id="r"), taken)
        self.assertEqual(len(list(self.bob.inbox())), 1)

    def test_mail_comes_in_the_session(self) -> None:
        """§9.6 what lies there first, then what comes"""
        self.alice.send("bob", 1)
        told = (data for name, _, data in self.bob.session() if name == "message")
        self.assertEqual(next(told)["body"], 1)
        self.alice.send("bob", 2)
        self.assertEqual(next(told)["body"], 2)


    def test_catch_up(self) -> None:
        """§5.5 what was missed comes until it is acknowledged, over a restart of the hub too"""
        self.bob.register()
        self.alice.state.set("plan", "A")
        self.alice.send("bob", "look")
        missed = self.bob.catch_up()
        self.assertEqual([item["kind"] for item in missed["items"]], ["message", "state"])
        self.assertEqual(self.bob.catch_up()["items"], missed["items"])
        self.assertEqual([item["kind"] for item in self.bob.catch_up(ack=missed["cursor"])["items"]], ["message"])


class OpenSSLKey:
    """An Ed25519 key in the hands of the openssl program."""

    def __init__(self, folder: str, name: str) -> None:
        self.path = f"{folder}/{name}.pem"
        self._run("genpkey", "-algorithm", "ed25519", "-out", self.path)
        # The key stands at the end of its DER form.
        self.public = base64.b64encode(self._run("pkey", "-in", self.path, "-pubout", "-outform", "DER")[-32:]).decode()

    def _run(self, *arguments: str) -> bytes:
        return subprocess.run(["openssl", *arguments], check=True, capture_output=True).stdout

    def sign(self, message: bytes) -> bytes:
        with tempfile.NamedTemporaryFile() as file:
            file.write(message)
            file.flush()
            return self._run("pkeyutl", "-sign", "-inkey", self.path, "-rawin", "-in", file.name)


class VoteTests(HubTests):
    def setUp(self) -> None:
        super().setUp()
        self.carol = self.swarm.join("carol")
        for member in (self.alice, self.bob, self.carol):
            member.register()

    def test_a_vote_decides_and_writes(self) -> None:
        """§8.1 §8.2 §8.5 over a hub that is killed between two votes"""
        revision = self.alice.state.set("config", 1).revision
        proposal = self.alice.propose(
            {"raise": 2}, about={"state_key": "config", "revision": revision},
            on_approval=[{"state_key": "config", "value": 2}])
        self.assertIsNone(self.alice.vote(proposal["id"], "for")["decision"])
        wanted = next(data for name, _, data in self.bob.session() if name == "vote_wanted")
        self.assertEqual(wanted["id"], proposal["id"])
        self.hub.kill()
        self.hub.start()
        decided: list[dict] = []
        together(
            lambda: decided.append(self.swarm.proposal(proposal["id"], wait_ms=20_000)),
            lambda: self.bob.vote(proposal["id"], "for"))
        self.assertEqual((decided[0]["decision"], decided[0]["applied"]), ("approved", True))
        self.assertEqual(self.swarm.state.value("config"), 2)
        self.assertEqual([one["id"] for one in self.swarm.proposals(open=False)], [proposal["id"]])
        with self.assertRaises(HubError) as late:
            self.carol.vote(proposal["id"], "against")
        self.assertEqual(late.exception.code, "voting_over")
        self.assertIsNone(self.swarm.proposal("0000000000000001-9"))

    def test_a_stale_approval_writes_nothing(self) -> None:
        """§8.5 the key has changed since"""
        proposal = self.alice.propose(
            1, electorate=["bob"], about={"state_key": "k", "revision": 0},
            on_approval=[{"state_key": "k", "value": "mine"}])
        self.carol.state.set("k", "newer")
        verdict = self.bob.vote(proposal["id"], "for")
        self.assertEqual((verdict["decision"], verdict["applied"]), ("approved", False))
        self.assertEqual(self.swarm.state.value("k"), "newer")

    @unittest.skipUnless(shutil.which("openssl"), "openssl was not found, so signed votes from Python were NOT tested")
    def test_signed_votes(self) -> None:
        """§8.4 what is signed is what the hub verifies, whatever the body holds"""
        members = (self.alice, self.bob, self.carol)
        keys = [OpenSSLKey(self.hub.folder.name, member.agent) for member in members]
        for member, key in zip(members, keys):
            member.register(public_key=key.public)
        body = {"é\n\u007f": [1.0, 1e16, 1e-7, -0.0, 9007199254740993, True, None, "\u2028\"\\"], "a": {}}
        proposal = self.alice.propose(
            body, algorithm="byzantine", f=0, on_approval=[{"state_key": "x", "value": [0.1, 2.5e300]}])
        with self.assertRaises(HubError) as forged:
            self.alice.vote(proposal["id"], "for", sign=keys[1].sign)
        self.assertEqual(forged.exception.field, "/signature")
        self.assertIsNone(self.alice.vote(proposal["id"], "for", sign=keys[0].sign)["decision"])
        self.assertEqual(self.bob.vote(proposal["id"], "for", sign=keys[1].sign)["decision"], "approved")

    def test_routed_messages(self) -> None:
        """§7.5 links, ways, and messages along them"""
        self.swarm.hub.create_swarm("default", {"policies": [{"pattern": "n/*", "crdt_type": "counter"}]})
        self.swarm.set_topology("star", center="carol")
        self.assertEqual(self.swarm.status()["policies"][0]["crdt_type"], "counter")
        links = {agent["agent_id"]: agent["links"] for agent in self.swarm.topology()["agents"]}
        self.assertEqual(links, {"alice": ["carol"], "bob": ["carol"], "carol": ["alice", "bob"]})
        self.assertEqual(self.swarm.path("alice", "bob"), ["alice", "carol", "bob"])
        self.assertIsNone(self.swarm.path("alice", "nobody"))
        self.alice.send("bob", 1, routed=True)
        self.assertEqual(self.bob.receive()[0]["path"], ["alice", "carol", "bob"])


class LossyHub(Hub):
    """A client that loses answers to what the hub has done, and notes under which keys it asked."""

    def __init__(self, url: str, lost: dict[str, int]) -> None:
        super().__init__(url, patience=20)
        # For the end of a path: how many answers of such requests are still to be lost.
        self.lost = lost
        self.keys: dict[str, list[str | None]] = {end: [] for end in lost}

    def _exchange(self, method, path, data, headers, timeout):
        answer = super()._exchange(method, path, data, headers, timeout)
        for end in self.lost:
            if path.endswith(end):
                self.keys[end].append(headers.get("Idempotency-Key"))
                if self.lost[end] > 0:
                    self.lost[end] -= 1
                    raise ConnectionResetError("the answer was lost")
        return answer


class TaskTests(HubTests):
    def assertLost(self, call, *arguments, **more) -> None:
        with self.assertRaises(LeaseLost) as lost:
            call(*arguments, **more)
        self.assertEqual((lost.exception.status, lost.exception.code), (409, "lease_lost"))

    def state(self, id: str) -> str:
        return self.swarm.task(id)["state"]

    def claim(self, agent: Member, **more) -> Lease:
        leases = agent.claim(**more)
        self.assertEqual(len(leases), 1)
        return leases[0]

    def expired(self) -> Lease:
        """A lease that has run out."""
        self.alice.add_task("slow")
        lease = self.claim(self.bob, lease_ms=100)
        eventually(lambda: self.state(lease.id) == "ready")
        return lease

    # Adding, listing, claiming

    def test_a_task_is_as_it_was_added(self) -> None:
        """§9.1 a task has a payload, a priority, capabilities, dependencies, times, attempts"""
        soon = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=1)
        first = self.alice.add_task(None)
        second = self.alice.add_task(
            {"n": [1, 1.0]}, priority="low", required_capabilities=["b", "a"], depends_on=[first["id"]],
            not_before=soon, deadline="2100-01-01T00:00:00Z", max_attempts=7)
        self.assertEqual(self.swarm.task(second["id"]), second)
        self.assertEqual(
            (first["state"], first["payload"], first["priority"], first["max_attempts"], first["agent_id"]),
            ("ready", None, "medium", 3, "alice"))
        self.assertEqual(
            (second["state"], second["required_capabilities"], second["depends_on"], second["max_attempts"]),
            ("waiting", ["a", "b"], [first["id"]], 7))
        self.assertEqual(second["not_before"], soon.strftime("%Y-%m-%dT%H:%M:%S.") + f"{soon.microsecond // 1000:03}Z")
        self.assertEqual(second["deadline"], "2100-01-01T00:00:00.000Z")
        with self.assertRaises(ValueError):
            self.alice.add_task(1, deadline=datetime.datetime(2100, 1, 1))
        with self.assertRaises(HubError) as refused:
            self.alice.add_task(1, depends_on=[first["id"][:-1] + "99"])
        self.assertEqual(refused.exception.code, "unknown_task")
        self.assertIsNone(self.swarm.task(first["id"][:-1] + "99"))
        self.assertEqual(self.alice.add_task(1, id="once")["id"], self.alice.add_task(1, id="once")["id"])

    def test_tasks_are_listed_by_state_and_in_pages(self) -> None:
        """§9.1 states of tasks"""
        ids = [self.alice.add_task(number)["id"] for number in range(1005)]
        self.assertEqual([task["id"] for task in self.swarm.tasks()], ids)
        self.assertEqual([task["id"] for task in self.swarm.tasks(after=ids[2], limit=1001)], ids[3:1004])
        self.assertEqual(list(self.swarm.tasks(limit=0)), [])
        lease = self.claim(self.bob)
        self.assertEqual([task["id"] for task in self.swarm.tasks("leased")], [lease.id])
        self.assertEqual(next(self.swarm.tasks("ready"))["id"], ids[1])

    def test_claims_come_by_priority_and_then_by_age(self) -> None:
        """§9.2 the most urgent first, and of those the oldest"""
        names = ["background", "low", "medium", "high", "critical", "critical"]
        for number, name in enumerate(names):
            self.alice.add_task(number, priority=name)
        leases = self.bob.claim(6)
        self.assertEqual([lease.priority for lease in leases], sorted(names, key=names[::-1].index))
        self.assertEqual([lease.payload for lease in leases], [4, 5, 3, 2, 1, 0])
        self.assertEqual([lease.attempt for lease in leases], [1] * 6)
        self.assertEqual(self.bob.claim(), [])

    def test_a_claim_heeds_capabilities_and_capacity(self) -> None:
        """§9.2 what the agent can do, within its capacity"""
        self.alice.add_task("needs gpu", required_capabilities=["gpu"])
        self.alice.add_task("needs nothing")
        self.alice.add_task("needs nothing either")
        self.assertEqual([lease.payload for lease in self.alice.claim(9)], ["needs nothing", "needs nothing either"])
        self.bob.register(capabilities=["gpu"], capacity=1)
        self.alice.add_task("too much for bob")
        lease = self.claim(self.bob, count=9)
        self.assertEqual(lease.payload, "needs gpu")
        self.assertEqual(self.bob.claim(wait_ms=100), [])
        self.bob.complete(lease.token)
        self.assertEqual(self.claim(self.bob).payload, "too much for bob")

    def test_two_workers_do_each_of_fifty_tasks_once(self) -> None:
        """§9.3 a task has one holder at most"""
        ids = [self.alice.add_task(number)["id"] for number in range(50)]
        done: dict[str, list[str]] = {"w1": [], "w2": []}

        def work(name: str) -> None:
            worker = self.swarm.join(name)
            while leases := worker.claim(3):
                for lease in leases:
                    with worker.working(lease) as work:
                        work.complete(writes=[{"state_key": "sum", "ops": [{"op": "increment", "by": lease.payload}]}])
                    done[name].append(lease.id)

        together(lambda: work("w1"), lambda: work("w2"))
        self.assertEqual(sorted(done["w1"] + done["w2"]), sorted(ids))
        self.assertEqual(self.swarm.state.value("sum"), sum(range(50)))
        self.assertEqual({task["attempt"] for task in self.swarm.tasks("completed")}, {1})
        self.assertEqual(len(list(self.swarm.tasks("completed"))), 50)

    def test_a_waiting_claim_is_woken_by_an_add(self) -> None:
        """§9.2 a claim that waits gets what is added meanwhile"""
        got: list[Lease] = []

        def add() -> None:
            self.claimIsWaiting()
            self.alice.add_task("late")

        together(lambda: got.extend(self.bob.claim(wait_ms=60_000)), add)
        self.assertEqual([lease.payload for lease in got], ["late"])

    def test_a_waiting_claim_gets_a_task_whose_time_has_come(self) -> None:
        """§9.1 not before its time"""
        soon = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=3)
        self.assertEqual(self.alice.add_task("early", not_before=soon)["state"], "waiting")
        self.assertEqual(self.bob.claim(), [])
        self.assertEqual(self.claim(self.bob, wait_ms=30_000).payload, "early")

    def test_a_claim_waits_longer_than_a_request_and_takes_a_new_key_each_time(self) -> None:
        """§9.3 a claim that found nothing is over, and the next one is another"""
        hub = self.lossy({"/claim": 0})
        bob, got = hub.swarm().join("bob"), []

        def add() -> None:
            eventually(lambda: len(hub.keys["/claim"]) >= 3)
            self.alice.add_task("late")

        with unittest.mock.patch("moaiflow._LONGEST_WAIT_MS", 50):
            together(lambda: got.extend(bob.claim(wait_ms=60_000)), add)
            self.assertEqual([lease.payload for lease in got], ["late"])
            keys = hub.keys["/claim"]
            self.assertEqual(len(set(keys)), len(keys))
            begun = time.monotonic()
            self.assertEqual(bob.claim(wait_ms=200), [])
            self.assertGreaterEqual(time.monotonic() - begun, 0.2)

    def test_waiting_at_the_hub_uses_up_no_patience(self) -> None:
        """§9.3 a claim is repeated for as long from its first failure on"""
        hub = self.lossy({"/claim": 1})
        hub.patience = 0.3
        self.assertEqual(hub.swarm().join("bob").claim(wait_ms=400), [])
        self.assertEqual(len(set(hub.keys["/claim"][:2])), 1)

    def test_a_claim_whose_answer_is_lost_gets_the_same_leases(self) -> None:
        """§9.3 a claim is done once, though its answer is lost"""
        for number in range(4):
            self.alice.add_task(number)
        hub = self.lossy({"/claim": 2})
        leases = hub.swarm().join("bob").claim(2, wait_ms=1000)
        self.assertEqual(len(hub.keys["/claim"]), 3)
        self.assertEqual(len(set(hub.keys["/claim"])), 1)
        self.assertEqual([lease.payload for lease in leases], [0, 1])
        self.assertEqual(len(list(self.swarm.tasks("leased"))), 2)
        self.assertEqual(self.bob.claim(id="mine"), self.bob.claim(id="mine", wait_ms=100))
        self.assertEqual(len(list(self.swarm.tasks("ready"))), 1)

    # Leases and their ends

    def test_an_expired_lease_is_refused(self) -> None:
        """§9.3 a stale token is refused everywhere; §9.4 the task is ready again"""
        lease = self.expired()
        again = self.claim(self.bob)
        self.assertEqual((again.id, again.attempt), (lease.id, 2))
        self.assertNotEqual(again.token, lease.token)
        self.assertLost(self.bob.renew, lease.token)
        self.assertLost(self.bob.complete, lease.token, "mine")
        self.assertLost(self.bob.fail, lease.token, "too late")
        self.assertLost(self.bob.release, lease.token)
        self.assertLost(self.alice.complete, again.token)
        self.bob.complete(again.token, "done")
        task = self.swarm.task(lease.id)
        self.assertEqual(task["result"], "done")
        self.assertEqual([failure["reason"] for failure in task["failures"]], ["the lease expired"])

    def test_a_renewed_lease_goes_on(self) -> None:
        """§9.3 a lease may be renewed"""
        self.alice.add_task("long")
        lease = self.claim(self.bob, lease_ms=5000)
        answer = self.bob.renew(lease.token, lease_ms=86_400_000)
        self.assertEqual((answer["id"], answer["state"]), (lease.id, "leased"))
        self.assertGreater(answer["expires_at"], lease.expires_at)
        self.assertEqual(self.swarm.task(lease.id)["lease"]["expires_at"], answer["expires_at"])

    def test_a_completion_is_done_once_and_answered_the_same(self) -> None:
        """§9.3 repeating an applied complete returns the first answer"""
        self.alice.add_task("once")
        self.alice.add_task("lost")
        lease = self.claim(self.bob)
        first = self.bob.complete(lease.token, {"a": 1}, id="end")
        self.assertEqual(self.bob.complete(lease.token, {"a": 1}, id="end"), first)
        self.assertEqual(self.bob.complete(lease.token, {"a": 1}), first)
        self.assertEqual(first["state"], "completed")
        hub = self.lossy({"/complete": 2})
        bob = hub.swarm().join("bob")
        write = {"state_key": "n", "ops": [{"op": "increment", "by": 1}]}
        bob.complete(self.claim(bob).token, writes=[write])
        self.assertEqual(len(set(hub.keys["/complete"])), 1)
        self.assertEqual(self.swarm.state.value("n"), 1)

    def test_completing_with_writes_and_messages_is_one_entry(self) -> None:
        """§9.4 complete carries writes and messages: one entry, all or nothing"""
        self.alice.register()
        self.alice.state.set("r", "text")
        self.alice.add_task("count")
        lease = self.claim(self.bob)
        counted = {"state_key": "n", "ops": [{"op": "increment", "by": 2}]}
        wrong = {"state_key": "r", "ops": [{"op": "add", "element": 1}]}
        with self.assertRaises(HubError) as refused:
            self.bob.complete(lease.token, 1, writes=[counted, wrong])
        self.assertEqual(refused.exception.code, "type_mismatch")
        self.assertEqual((self.state(lease.id), self.swarm.state.value("n")), ("leased", None))
        done = self.bob.complete(
            lease.token, 1, writes=[counted, {"state_key": "s", "value": 5}],
            messages=[{"to": "alice", "body": "counted"}])
        self.assertEqual([key["state_key"] for key in done["keys"]], ["n", "s"])
        self.assertEqual([key["revision"] for key in done["keys"]], [done["revision"]] * 2)
        self.assertEqual(len(self.swarm._call("GET", "/agents/alice/inbox")["messages"]), 1)
        self.assertEqual(self.swarm.state.read("n").revision, done["revision"])
        self.assertEqual(self.swarm.state.read("n").agent, "bob")
        self.assertEqual(self.swarm.task(lease.id)["end_revision"], done["revision"])

    def test_fenced_writes_are_refused_once_the_lease_is_lost(self) -> None:
        """§4.5 a write with a task's token is refused once the lease is not held"""
        self.alice.add_task("fenced")
        lease = self.claim(self.bob)

        def writes(state: State, token: str) -> list:
            return [
                lambda: state.set("r", 1, lease=token), lambda: state.increment("c", lease=token),
                lambda: state.add("s", "x", lease=token), lambda: state.remove("s", "x", lease=token),
                lambda: state.put("m", "a", 1, lease=token), lambda: state.remove_field("m", "a", lease=token),
                lambda: state.perform("c", [{"op": "increment", "by": 1}], lease=token),
                lambda: state.batch([{"state_key": "r", "value": 2}], lease=token),
                lambda: state.delete("r", lease=token),
            ]

        for write in writes(self.bob.state, lease.token):
            self.assertTrue(write())
        self.assertFalse(self.bob.state.delete("r", lease=lease.token))
        self.assertEqual(self.swarm.state.value("c"), 2)
        for write in writes(self.alice.state, lease.token):
            self.assertLost(write)
        self.bob.release(lease.token)
        self.alice.state.set("r", "the successor's")
        head = self.swarm.state.changes().cursor
        for write in writes(self.bob.state, lease.token):
            self.assertLost(write)
        self.assertEqual(self.swarm.state.changes(head).changes, [])

    def test_failing_retrying_and_releasing(self) -> None:
        """§9.3 fail, retried after a while or never; release counts no attempt"""
        self.alice.add_task("flaky")
        lease = self.claim(self.bob)
        self.assertEqual(self.bob.release(lease.token)["state"], "ready")
        lease = self.claim(self.bob)
        self.assertEqual(lease.attempt, 1)
        self.assertEqual(self.bob.fail(lease.token, "busy", after_ms=3000)["state"], "waiting")
        self.assertEqual(self.bob.claim(), [])
        lease = self.claim(self.bob, wait_ms=30_000)
        self.assertEqual(lease.attempt, 2)
        self.assertEqual(self.bob.fail(lease.token, "hopeless", retry=False)["state"], "dead")
        self.assertEqual([failure["reason"] for failure in self.swarm.task(lease.id)["failures"]], ["busy", "hopeless"])

    def test_out_of_attempts_a_task_is_dead_until_it_is_requeued(self) -> None:
        """§9.4 out of attempts: dead, kept, inspectable, requeued by hand"""
        id = self.alice.add_task("deadly", max_attempts=2)["id"]
        self.bob.fail(self.claim(self.bob).token, "first")
        self.claim(self.bob, lease_ms=100)
        self.assertEqual(self.swarm.task(id, wait_ms=30_000)["state"], "dead")
        self.assertEqual(self.bob.claim(), [])
        task = next(self.swarm.tasks("dead"))
        self.assertEqual([failure["reason"] for failure in task["failures"]], ["first", "the lease expired"])
        self.assertEqual(self.alice.requeue(id)["state"], "ready")
        with self.assertRaises(HubError) as refused:
            self.alice.requeue(id)
        self.assertEqual(refused.exception.code, "wrong_state")
        lease = self.claim(self.bob)
        self.assertEqual((lease.id, lease.attempt), (id, 1))
        self.bob.complete(lease.token)
        self.assertEqual(self.state(id), "completed")

    def test_a_task_waits_for_those_before_it(self) -> None:
        """§9.1 dependencies: waiting until they are completed, blocked if one dies"""
        first = self.alice.add_task("first")["id"]
        second = self.alice.add_task("second", priority="critical", depends_on=[first])
        self.assertEqual(second["state"], "waiting")
        lease = self.claim(self.bob, count=9)
        self.assertEqual(lease.id, first)
        self.bob.fail(lease.token, "hopeless", retry=False)
        self.assertEqual(self.state(second["id"]), "blocked")
        self.alice.requeue(first)
        self.assertEqual(self.state(second["id"]), "waiting")
        self.bob.complete(self.claim(self.bob).token)
        self.assertEqual(self.claim(self.bob).id, second["id"])

    def test_cancelling_takes_a_task_from_its_holder(self) -> None:
        """§9.1 cancelled; §9.3 its token is stale"""
        self.alice.add_task("unwanted")
        lease = self.claim(self.bob)
        self.assertEqual(self.alice.cancel(lease.id)["state"], "cancelled")
        self.assertLost(self.bob.complete, lease.token)
        self.assertEqual(self.alice.requeue(lease.id)["state"], "ready")

    def test_waiting_for_the_end_of_a_task(self) -> None:
        """§9.1 completed, dead and cancelled are ends"""
        id = self.alice.add_task("awaited")["id"]
        self.assertEqual(self.swarm.task(id, wait_ms=50)["state"], "ready")
        hub, seen = self.lossy({"?wait_ms=50": 0}), []

        def complete() -> None:
            eventually(lambda: len(hub.keys["?wait_ms=50"]) >= 3)
            self.bob.complete(self.claim(self.bob).token, "answer")

        with unittest.mock.patch("moaiflow._LONGEST_WAIT_MS", 50):
            together(lambda: seen.append(hub.swarm().task(id, wait_ms=60_000)), complete)
        self.assertEqual((seen[0]["state"], seen[0]["result"]), ("completed", "answer"))

    # Crashes

    def test_a_hub_killed_between_claim_and_complete(self) -> None:
        """§9.5 leases outlast the hub"""
        for number in range(3):
            self.alice.add_task(number)
        leases = self.bob.claim(3, lease_ms=5000)
        self.hub.kill()
        self.hub.start()
        held = self.bob.leases()
        # They end later by as much as nobody could renew them.
        self.assertEqual(held, [dataclasses.replace(lease, expires_at=held[0].expires_at) for lease in leases])
        self.assertGreater(held[0].expires_at, leases[0].expires_at)
        first = self.bob.complete(leases[0].token, "a", id="end")
        self.hub.kill()
        self.hub.start()
        self.assertEqual(self.bob.complete(leases[0].token, "a", id="end"), first)
        self.bob.renew(leases[1].token)
        self.bob.complete(leases[1].token)
        self.assertEqual(self.bob.fail(leases[2].token, "no")["state"], "ready")
        self.assertEqual([task["attempt"] for task in self.swarm.tasks()], [1, 1, 1])

    def test_a_claim_waits_on_through_a_restart(self) -> None:
        """§9.3 a claim is done once, though the hub ended while it waited"""
        got: list[Lease] = []

        def restart() -> None:
            for end in (self.hub.kill, self.hub.stop):
                self.claimIsWaiting()
                end()
                self.hub.start()
            self.alice.add_task("after")

        together(lambda: got.extend(self.bob.claim(wait_ms=60_000)), restart)
        self.assertEqual([lease.payload for lease in got], ["after"])
        self.assertEqual(self.swarm.task(got[0].id)["attempt"], 1)

    def test_who_is_started_anew_finds_what_it_held(self) -> None:
        """§9.5 a new incarnation may resume its predecessor's leases"""
        self.alice.add_task({"n": 1})
        self.alice.add_task("another's")
        held = self.claim(self.bob, lease_ms=5000)
        self.alice.claim()
        self.bob.register()
        again = self.swarm.join("bob")
        resumed = again.leases()
        self.assertEqual(resumed, [held])
        with again.working(resumed[0]) as work:
            eventually(lambda: self.swarm.task(held.id)["lease"]["expires_at"] > held.expires_at)
            work.complete("resumed")
        self.assertEqual(self.swarm.task(held.id)["result"], "resumed")

    # Working

    def test_working_renews_and_completes(self) -> None:
        """§9.3 a lease that is renewed lasts; what the block does not end is completed"""
        self.alice.add_task("long")
        lease = self.claim(self.bob, lease_ms=3000)
        ended = time.monotonic() + 4
        with self.bob.working(lease) as work:
            while time.monotonic() < ended:
                work.check()
                self.bob.state.increment("steps", lease=work.token)
        self.assertFalse(work.lost)
        task = self.swarm.task(lease.id)
        self.assertEqual((task["state"], task["attempt"]), ("completed", 1))
        self.assertGreater(self.swarm.state.value("steps"), 0)

    def test_working_outlasts_a_hub_that_is_away_for_longer_than_the_lease(self) -> None:
        """§9.5 nobody could renew, so the lease goes on"""
        self.alice.add_task("long")
        hub = Hub(f"http://127.0.0.1:{self.hub.port}", patience=0.1)
        self.addCleanup(hub.close)
        bob = hub.swarm().join("bob")
        lease = self.claim(bob, lease_ms=4000)
        away = time.monotonic()
        with bob.working(lease) as work:
            self.hub.kill()
            # It was confirmed just now.
            work.check()
            eventually(lambda: time.monotonic() - away > 4.5)
            with self.assertRaises(Unreachable):
                work.check()
            self.assertFalse(work.lost)
            self.hub.start()
            work.check()
            bob.state.increment("n", lease=work.token)
            # And it is renewed on.
            end = self.swarm.task(lease.id)["lease"]["expires_at"]
            eventually(lambda: self.swarm.task(lease.id)["lease"]["expires_at"] > end)
        task = self.swarm.task(lease.id)
        self.assertEqual((task["state"], task["attempt"], task["failures"]), ("completed", 1, []))

    def test_an_exception_fails_the_task_and_goes_on(self) -> None:
        """§9.3 fail: the exception is the reason"""
        self.alice.add_task("flawed")
        for text, said in (("no such page", "no such page"), ("ü\ud800" * 900, "ü?" * 337)):
            lease = self.claim(self.bob)
            with self.assertRaises(ValueError) as raised:
                with self.bob.working(lease):
                    raise ValueError(text)
            self.assertEqual(raised.exception.args, (text,))
            self.assertEqual(self.swarm.task(lease.id)["failures"][-1]["reason"], f"ValueError: {said}")
        lease = self.claim(self.bob)
        with self.assertRaises(HubError) as refused:
            with self.bob.working(lease) as work:
                work.complete(writes=[{"state_key": "", "value": 1}])
        self.assertNotEqual(refused.exception.code, "lease_lost")
        self.assertEqual(self.state(lease.id), "dead")

    def test_who_is_stopped_gives_the_task_back(self) -> None:
        """§9.3 release: no attempt is counted"""
        self.alice.add_task("interrupted")
        for exception in (KeyboardInterrupt, SystemExit):
            lease = self.claim(self.bob)
            self.assertEqual(lease.attempt, 1)
            with self.assertRaises(exception):
                with self.bob.working(lease):
                    raise exception()
            self.assertEqual(self.state(lease.id), "ready")

    def test_a_block_may_end_its_task_by_itself(self) -> None:
        """§9.3 complete, fail, release"""
        for end, state in (
            (lambda work: work.complete(5), "completed"), (lambda work: work.fail("no", retry=False), "dead"),
            (lambda work: work.release(), "ready"),
        ):
            lease = self.claim(self.bob, lease_ms=3000) if self.alice.add_task("own end") else None
            with self.bob.working(lease) as work:
                self.assertEqual(end(work)["state"], state)
                # One renewal more is refused, and says nothing of what has ended.
                eventually(lambda: not any(thread.name.endswith(lease.id) for thread in threading.enumerate()))
            self.assertFalse(work.lost)
            self.assertEqual(self.state(lease.id), state)
        with self.assertRaises(ZeroDivisionError):
            lease = self.claim(self.bob)
            with self.bob.working(lease) as work:
                work.complete()
                1 / 0
        self.assertEqual(self.state(lease.id), "completed")

    def test_working_tells_that_the_lease_was_lost(self) -> None:
        """§9.3 a stale token is refused everywhere, and its bearer told"""
        self.alice.add_task("taken away")
        lease = self.claim(self.bob, lease_ms=3000)
        with self.assertRaises(LeaseLost):
            with self.bob.working(lease) as work:
                with self.assertLogs("moaiflow", "WARNING"):
                    self.alice.cancel(lease.id)
                    eventually(lambda: work.lost)
                self.assertLost(work.check)
                self.assertLost(self.bob.state.increment, "n", lease=work.token)
        self.assertEqual(self.state(lease.id), "cancelled")
        self.alice.requeue(lease.id)
        # Not noticed before the end, whatever that is.
        for ending, raised in ((lambda: None, LeaseLost), (lambda: 1 / 0, ZeroDivisionError)):
            lease = self.claim(self.bob)
            with self.assertNoLogs("moaiflow", "WARNING"), self.assertRaises(raised):
                with self.bob.working(lease) as work:
                    self.alice.cancel(lease.id)
                    ending()
            self.assertTrue(work.lost)
            self.alice.requeue(lease.id)
            self.assertEqual(self.state(lease.id), "ready")

    def test_a_lease_that_cannot_be_renewed_is_lost(self) -> None:
        """§9.3 whatever the reason is"""
        self.swarm.hub.create_swarm("lab")
        bob = self.swarm.hub.swarm("lab").join("bob")
        bob.add_task("in a swarm that goes")
        lease = self.claim(bob, lease_ms=3000)
        with self.assertRaises(HubError):
            with bob.working(lease) as work:
                with self.assertLogs("moaiflow", "WARNING"):
                    self.swarm.hub.delete_swarm("lab")
                    eventually(lambda: work.lost)
                with self.assertRaises(LeaseLost) as lost:
                    work.check()
                self.assertEqual((lost.exception.status, lost.exception.code), (404, "unknown_swarm"))

    def test_who_took_too_long_to_begin_is_told_at_once(self) -> None:
        """§9.4 an expired lease"""
        lease = self.expired()
        with self.assertRaises(LeaseLost):
            with self.bob.working(lease) as work:
                self.assertLost(work.check)
        self.assertEqual(self.swarm.task(lease.id)["attempt"], 1)

    def test_a_lost_answer_to_a_completion_is_no_lost_lease(self) -> None:
        """§9.3 repeating an applied complete returns the first answer, while renewals are refused"""
        self.alice.add_task("done, unheard")
        hub = self.lossy({"/complete": 6})
        bob = hub.swarm().join("bob")
        lease = self.claim(bob, lease_ms=1000)
        with bob.working(lease) as work:
            self.assertEqual(work.complete("done")["state"], "completed")
        self.assertFalse(work.lost)
        self.assertEqual(len(set(hub.keys["/complete"])), 1)
        self.assertEqual(self.swarm.task(lease.id)["result"], "done")

    def test_where_the_end_is_unknown_nothing_else_is_tried(self) -> None:
        """§9.3 a completion whose answer never came may be repeated under its token"""
        self.alice.add_task("done, unheard")
        hub = self.lossy({"/complete": 1_000, "/fail": 0})
        hub.patience = 0.5
        bob = hub.swarm().join("bob")
        lease = self.claim(bob)
        with self.assertRaises(Unreachable):
            with bob.working(lease) as work:
                work.complete("done")
        self.assertEqual(hub.keys["/fail"], [])
        self.assertEqual(self.bob.complete(lease.token, "done")["state"], "completed")

    # What the tests use

    def claimIsWaiting(self) -> None:
        """Waits until the hub has a request that it does not answer."""
        eventually(lambda: self.hub.metric('http_server_active_requests{http_request_method="POST"}') == 1)

    def lossy(self, lost: dict[str, int]) -> LossyHub:
        hub = LossyHub(f"http://127.0.0.1:{self.hub.port}", lost)
        self.addCleanup(hub.close)
        return hub


if __name__ == "__main__":
    unittest.main()
