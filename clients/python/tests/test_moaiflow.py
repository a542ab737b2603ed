"""The client against a real hub: MOAI_FLOW names the program. `make test` runs all tests of this folder."""

import datetime
import functools
import os
import socket
import subprocess
import tempfile
import threading
import time
import unittest
import urllib.request

import pytest
from impostor import answer, impostor
from moaiflow import Answer, Batch, Hub, HubError, Unreachable
from real_hub import HubTests, eventually, together


class ClientTests(HubTests):
    def test_log_backup_and_tokens(self) -> None:
        for _ in range(3):
            self.bob.state.increment("budget", 10)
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

    @pytest.mark.real_time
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

    def test_removing_from_a_key_that_is_not_there(self) -> None:
        """§4.7 changes nothing, and is done"""
        for absent in (self.alice.state.remove("tags", "x"), self.alice.state.remove_field("config", "timeout")):
            self.assertEqual((absent.revision, absent.reading, absent.overwrote), (0, None, []))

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

    def test_different_ids_are_different_commands(self) -> None:
        """also where a header would make one of them"""
        ids = ["k", '"k"', " k", "k ", '"k";v=2', '"Moby Dick": review', "k" * 300, "größe", "größe ", "grüße"]
        for number, name in enumerate(ids, 1):
            for _ in range(2):
                self.assertEqual(self.alice.state.increment("n", id=name).reading.value, number)

    def test_following_from_the_head_misses_nothing_before_the_stream_is_there(self) -> None:
        """or is there again, after a connection that broke before anything came"""
        hub, events = self.swarm.hub, self.swarm.hub._events

        def late(*arguments: object, **options: object) -> object:
            self.alice.state.set("k", 1)
            return events(*arguments, **options)

        hub._events = late
        self.alice.state.set("old", 1)
        batch = next(self.swarm.state.follow(since="head"))
        self.assertEqual([change.key for change in batch.changes], ["k"])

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
        self.assertEqual([change.key for change in news.changes], ["k1"])
        self.assertFalse(news.snapshot)
        self.assertTrue(self.swarm.state.changes("0123456789abcdef-1").snapshot)
        self.assertEqual(self.swarm.state.history("k1")["changes"][0]["agent_id"], "bob")
        self.alice.state.rewind(agent="bob", since=0)
        self.assertEqual(self.swarm.state.value("k1"), 1)

    def test_a_key_that_changes_while_pages_are_read_comes_once(self) -> None:
        """§5.3 as it is then"""
        keys = [f"k{number}" for number in range(1001)]
        self.alice.state.batch([{"state_key": key, "value": "old"} for key in keys[:1000]])
        self.alice.state.set(keys[1000], "old")
        hub, ask = self.swarm.hub, self.swarm.hub._exchange

        def disturbed(*arguments: object) -> object:
            answer = ask(*arguments)
            hub._exchange = ask
            self.bob.state.set("k0", "new")
            self.bob.state.delete("k1")
            return answer

        hub._exchange = disturbed
        changes = self.swarm.state.changes(whole=True).changes
        self.assertEqual([change.key for change in changes], [*keys[2:], "k0", "k1"])
        self.assertEqual([(change.value, change.deleted) for change in changes[-2:]], [("new", False), (None, True)])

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

    def test_a_copy_is_right_though_connections_break_between_the_pages_of_what_was_missed(self) -> None:
        """§5.4 no operation comes twice"""
        keys = [f"k{number}" for number in range(1500)]

        def increment(by: int) -> None:
            for part in (keys[:1000], keys[1000:]):
                self.alice.state.batch([{"state_key": key, "ops": [{"op": "increment", "by": by}]} for key in part])

        def take(batch: Batch) -> None:
            for change in batch.changes:
                added = sum(op["by"] for op in change.ops or [])
                copy[change.key] = copy[change.key] + added if change.ops else change.value

        pages: list[str] = []

        def cut(_method: str, path: str) -> bytes | None:
            """What the hub says; of a stream the first event, and of pages not the second at once."""
            asked = {name: value for name, value in server.headers[-1].items() if name in ("Accept", "Last-Event-ID")}
            request = urllib.request.Request(f"http://127.0.0.1:{self.hub.port}{path}", headers=asked)
            with urllib.request.urlopen(request) as said:
                if "Accept" in asked:
                    event = b""
                    while b"data:" not in event or not event.endswith(b"\n\n"):
                        event += said.readline()
                    return answer(200, event, "text/event-stream", Content_Length="")
                pages.append(path)
                return None if len(pages) == 2 else answer(200, said.read())

        increment(1)
        copy = dict.fromkeys(keys, 1)
        since = self.swarm.status()["cursor"]
        increment(2)
        with impostor(cut) as server, self.assertLogs("moaiflow", "WARNING"):
            client = Hub(server.url)
            self.addCleanup(client.close)
            news = client.swarm().state.follow(since)
            take(next(news))
            self.alice.state.increment("k0", 5)  # It comes again, on the second page.
            take(next(news))
            self.alice.state.increment("k1", 5)
            take(next(news))
            news.close()
        self.assertEqual({key: value for key, value in copy.items() if value != 3}, {"k0": 8, "k1": 8})

    def test_following_goes_on_through_crashes_far_apart_though_nothing_happens_between_them(self) -> None:
        hub = Hub(f"http://127.0.0.1:{self.hub.port}", patience=4, timeout=2)
        news = hub.swarm().state.follow()
        heard: list[Batch] = []
        listener = threading.Thread(target=lambda: heard.append(next(news)), daemon=True)
        listener.start()
        with self.assertLogs("moaiflow", "WARNING") as logged:
            for _ in range(2):
                eventually(lambda: self.hub.metric("moai_flow_streams") == 1)
                quiet = time.monotonic()
                eventually(lambda quiet=quiet: time.monotonic() - quiet > hub.patience)
                self.hub.kill()
                self.hub.start()
            self.alice.state.set("k", 1)
            listener.join(timeout=30)
        self.assertEqual([change.key for batch in heard for change in batch.changes], ["k"])
        # A stream that says nothing for longer than an answer may take is not away.
        self.assertEqual(len(logged.records), 2)
        news.close()

    def test_writes_under_kills_are_done_once(self) -> None:
        stop = threading.Event()
        counts = [0, 0, 0]

        def write(number: int) -> None:
            agent = self.swarm.join(f"worker-{number}")
            while not stop.is_set():
                agent.state.increment("total")
                counts[number] += 1
            self.swarm.hub.close()

        def kill() -> None:
            for _ in range(3):
                self.hub.kill()
                self.hub.start()
            stop.set()

        together(kill, *(functools.partial(write, number) for number in range(3)))
        self.assertEqual(self.swarm.state.value("total", 0), sum(counts))

    @pytest.mark.real_time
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

    @pytest.mark.real_time
    def test_what_is_optional_may_be_left_out(self) -> None:
        version = {"state_key": "n", "value": 1, "version": 1, "timestamp": "2026-01-01T00:00:00Z", "agent_id": "a"}
        later = version | {"timestamp": "2026-01-02T00:00:00Z", "value": 2}
        self.assertEqual(self.swarm.hub.resolve("lww", [version, later])["value"], 2)
        self.alice.state.set("n", 1)
        self.assertEqual(self.swarm.state.read("n", wait_ms=60_000).value, 1)
        mine = Answer(ops=[{"op": "add", "element": "x"}])
        threading.Thread(target=self.bob.answer, args=(lambda _key: mine,), daemon=True).start()
        eventually(lambda: self.swarm.state.sync("tags", timeout_ms=2000)["responders"])
        self.assertEqual(self.swarm.state.value("tags"), ["x"])

    def test_times_as_python_prints_them(self) -> None:
        soon = datetime.datetime(2100, 1, 2, 3, 4, 5, 678_000, datetime.timezone(datetime.timedelta(hours=1)))
        for text in (soon, str(soon), soon.isoformat(), "2100-01-02T02:04:05.678Z"):
            with self.subTest(text):
                self.assertEqual(self.alice.add_task(1, not_before=text)["not_before"], "2100-01-02T02:04:05.678Z")
        with self.assertRaisesRegex(ValueError, r"has no time zone; pass a time such as datetime.now"):
            self.alice.add_task(1, not_before=soon.replace(tzinfo=None))

    @unittest.skipUnless(socket.has_ipv6, "this system has no IPv6")
    def test_a_hub_at_an_address_of_ipv6(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            command = [os.environ["MOAI_FLOW"], "serve", "--data", folder, "--host", "::1", "--port", "0"]
            hub = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
            try:
                url = hub.stdout.readline().split()[-1]
                self.assertTrue(url.startswith("http://[::1]:"), url)
                client = Hub(url)
                self.addCleanup(client.close)
                self.assertEqual(client.swarm().join("ann").state.increment("n").revision, 1)
                self.assertEqual(len(next(client.swarm().state.follow()).changes), 1)
            finally:
                hub.terminate()
                hub.communicate()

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
        with socket.socket() as nobody, self.assertRaises(Unreachable):
            nobody.bind(("127.0.0.1", 0))
            Hub(f"http://127.0.0.1:{nobody.getsockname()[1]}", patience=0.2).swarms()
        with self.assertRaises(ValueError):
            Hub("localhost:8420")


if __name__ == "__main__":
    unittest.main()
