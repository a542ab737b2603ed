"""Tasks and their leases, against a real hub: MOAI_FLOW names the program."""

import asyncio
import concurrent.futures
import dataclasses
import datetime
import multiprocessing
import threading
import time
import unittest
import unittest.mock

import pytest
from moaiflow import Hub, HubError, Lease, LeaseLost, Member, State, Unreachable
from real_hub import SharedHubTests, eventually, outlast, together


class LossyHub(Hub):
    """A client that loses answers to what the hub has done, and notes under which keys it asked."""

    def __init__(self, url: str, lost: dict[str, int]) -> None:
        super().__init__(url, patience=20)
        # For the end of a path: how many answers of such requests are still to be lost.
        self.lost = lost
        self.keys: dict[str, list[str | None]] = {end: [] for end in lost}

    def _exchange(self, method, path, data, headers, *more):
        answer = super()._exchange(method, path, data, headers, *more)
        for end in self.lost:
            if path.endswith(end):
                self.keys[end].append(headers.get("Idempotency-Key"))
                if self.lost[end] > 0:
                    self.lost[end] -= 1
                    raise ConnectionResetError("the answer was lost")
        return answer


class LeaseTests(unittest.TestCase):
    def test_a_lease_is_a_key_whatever_its_payload_is(self) -> None:
        lease = Lease("1", {"a": [1]}, "low", 1, "1.1", "", 300)
        held = {lease: "mine"}
        self.assertEqual(held[dataclasses.replace(lease)], "mine")
        self.assertNotIn(dataclasses.replace(lease, token="1.2"), held)


class TaskTests(SharedHubTests):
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
        """Returns a lease that has expired by the hub's clock and by the client's."""
        self.hold_time()
        self.alice.add_task("slow")
        lease = self.claim(self.bob, lease_ms=100)
        claimed_at = time.monotonic()
        self.hub.advance(200)
        eventually(lambda: self.state(lease.id) == "ready" and time.monotonic() > claimed_at + 0.1)
        return lease

    # Reservations

    def test_locked_files_are_one_agents_until_the_block_ends(self) -> None:
        """§9.8 §9.9 who is refused reads who has it; who waits gets it afterwards"""
        self.hold_time()
        with self.alice.locked("src/*.py", purpose="the parser", lease_ms=3000) as reservation:
            with self.assertRaises(HubError) as refused:
                self.bob.lock("src/a.py", lease_ms=1000)
            problem = refused.exception.problem
            self.assertEqual((refused.exception.code, problem["agent_id"]), ("reserved", "alice"))
            self.assertEqual([one["token"] for one in self.swarm.reservations("src/a.py")], [reservation["token"]])
            outlast(self.hub, 3000, lambda: next(self.swarm.reservations())["expires_at"])
            self.assertEqual(len(list(self.swarm.reservations())), 1)
            waiting = threading.Timer(0, lambda: self.bob.lock("src/a.py", lease_ms=60_000, wait_ms=30_000))
            waiting.start()
        waiting.join(30)
        self.assertEqual([one["agent_id"] for one in self.swarm.reservations("src/a.py")], ["bob"])

    def test_an_agent_hears_what_waits_and_why_there_is_nothing_to_do(self) -> None:
        self.alice.register()
        self.assertEqual(self.alice.outlook()["detail"], "there are no tasks yet")
        self.bob.send("alice", "hello")
        self.assertEqual(self.alice.notice(), {"messages": 1, "votes": 0, "tasks": 0})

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

    @pytest.mark.slow
    def test_tasks_are_listed_by_state_and_in_pages(self) -> None:
        """§9.1 states of tasks"""
        ids = [self.alice.add_task(number)["id"] for number in range(1005)]
        self.assertEqual([task["id"] for task in self.swarm.tasks()], ids)
        self.assertEqual([task["id"] for task in self.swarm.tasks(after=ids[2], limit=1001)], ids[3:1004])
        self.assertEqual(list(self.swarm.tasks(limit=0)), [])
        lease = self.claim(self.bob)
        self.assertEqual([task["id"] for task in self.swarm.tasks("leased")], [lease.id])
        self.assertEqual(next(self.swarm.tasks("ready"))["id"], ids[1])

    def test_a_claimed_task_says_how_it_is_called_and_which_files_it_has(self) -> None:
        """§9.1 title and files"""
        self.alice.add_task(1, title="one", files=["src/*.py"])
        lease = self.claim(self.bob)
        self.assertEqual((lease.title, lease.files), ("one", ("src/*.py",)))
        self.assertEqual(self.bob.leases(), [lease])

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

    def test_a_claim_for_a_capability_takes_only_its_tasks_and_needs_no_registration(self) -> None:
        self.alice.add_task("needs nothing")
        for capability in ("gpu", "review"):
            self.alice.add_task(capability, required_capabilities=[capability])
        self.assertEqual([lease.payload for lease in self.bob.claim(9, capability="review")], ["review"])
        self.assertEqual(self.bob.claim(capability="review", wait_ms=10), [])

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

        with unittest.mock.patch("moaiflow._http.waits._MAX_WAIT_MS", 50):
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
        self.hold_time()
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
        self.hold_time()
        self.alice.add_task("flaky")
        lease = self.claim(self.bob)
        self.assertEqual(self.bob.release(lease.token)["state"], "ready")
        lease = self.claim(self.bob)
        self.assertEqual(lease.attempt, 1)
        self.assertEqual(self.bob.fail(lease.token, "busy", after_ms=3000)["state"], "waiting")
        self.assertEqual(self.bob.claim(), [])
        self.hub.advance(3000)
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

        with unittest.mock.patch("moaiflow._http.waits._MAX_WAIT_MS", 50):
            together(lambda: seen.append(hub.swarm().task(id, wait_ms=60_000)), complete)
        self.assertEqual((seen[0]["state"], seen[0]["result"]), ("completed", "answer"))

    # Crashes

    def test_a_hub_killed_between_claim_and_complete(self) -> None:
        """§9.5 leases outlast the hub"""
        self.hold_time()
        for number in range(3):
            self.alice.add_task(number)
        leases = self.bob.claim(3, lease_ms=5000)
        self.hub.kill()
        self.hub.advance(6000)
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
        self.hold_time()
        self.alice.add_task({"n": 1})
        self.alice.add_task("another's")
        held = self.claim(self.bob, lease_ms=5000)
        self.alice.claim()
        self.bob.register()
        again = self.swarm.join("bob")
        resumed = again.leases()
        self.assertEqual(resumed, [held])
        with again.working(resumed[0]) as work:
            self.hub.advance(1000)
            eventually(lambda: self.swarm.task(held.id)["lease"]["expires_at"] > held.expires_at)
            work.complete("resumed")
        self.assertEqual(self.swarm.task(held.id)["result"], "resumed")

    # Working

    def test_working_renews_and_completes(self) -> None:
        """§9.3 a lease that is renewed lasts; what the block does not end is completed"""
        self.hold_time()
        self.alice.add_task("long")
        lease = self.claim(self.bob, lease_ms=3000)
        with self.bob.working(lease) as work:
            outlast(self.hub, 3000, lambda: self.swarm.task(lease.id)["lease"]["expires_at"])
            work.check()
            self.bob.state.increment("steps", lease=work.token)
        self.assertFalse(work.lost)
        task = self.swarm.task(lease.id)
        self.assertEqual((task["state"], task["attempt"]), ("completed", 1))
        self.assertGreater(self.swarm.state.value("steps"), 0)

    def test_working_takes_a_task_that_was_added_with_a_lease(self) -> None:
        """§9.3 and renews it from the beginning"""
        self.hold_time()
        task = self.alice.add_task({"q": 1}, lease_ms=5000)
        with self.alice.working(task) as work:
            self.assertEqual((work.lease.payload, work.token), ({"q": 1}, task["lease"]["token"]))
            self.hub.advance(1000)
            eventually(lambda: self.swarm.task(task["id"])["lease"]["expires_at"] > task["lease"]["expires_at"])
        self.assertEqual(self.state(task["id"]), "completed")
        with self.assertRaisesRegex(ValueError, "has no lease"), self.alice.working(self.alice.add_task("free")):
            self.fail("there is no lease")

    @pytest.mark.real_time
    @pytest.mark.slow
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
            with self.assertRaises(ValueError) as raised, self.bob.working(lease):
                raise ValueError(text)
            self.assertEqual(raised.exception.args, (text,))
            self.assertEqual(self.swarm.task(lease.id)["failures"][-1]["reason"], f"ValueError: {said}")
        lease = self.claim(self.bob)
        with self.assertRaises(HubError) as refused, self.bob.working(lease) as work:
            work.complete(writes=[{"state_key": "", "value": 1}])
        self.assertNotEqual(refused.exception.code, "lease_lost")
        self.assertEqual(self.state(lease.id), "dead")

    def test_who_is_stopped_gives_the_task_back(self) -> None:
        """§9.3 release: no attempt is counted"""
        self.alice.add_task("interrupted")
        for exception in (KeyboardInterrupt, SystemExit):
            lease = self.claim(self.bob)
            self.assertEqual(lease.attempt, 1)
            with self.assertRaises(exception), self.bob.working(lease):
                raise exception()
            self.assertEqual(self.state(lease.id), "ready")

    def test_a_time_limit_counts_an_attempt_within_the_block(self) -> None:
        """§9.3 around it the coroutine is cancelled, and the task given back"""
        self.alice.add_task("too long")

        async def work(limit: float) -> None:
            with self.bob.working(self.claim(self.bob)):
                await asyncio.wait_for(asyncio.sleep(60), limit)

        for limited, failures in ((asyncio.wait_for(work(60), 1), 0), (work(0.01), 1)):
            with self.assertRaises(asyncio.TimeoutError):
                asyncio.run(limited)
            [task] = self.swarm.tasks()
            self.assertEqual((task["state"], len(task["failures"])), ("ready", failures))

    def test_who_is_stopped_while_a_completion_is_answered_leaves_it(self) -> None:
        """§9.3 there is nothing to give back, and nothing to warn of"""
        self.alice.add_task("done, unheard")
        lease = self.claim(self.bob)
        exchange = self.swarm.hub._exchange

        def interrupted(method: str, path: str, *more: object) -> object:
            answer = exchange(method, path, *more)
            if path.endswith("/complete"):
                raise KeyboardInterrupt
            return answer

        late = unittest.mock.patch.object(self.swarm.hub, "_exchange", interrupted)
        quietly = self.assertNoLogs("moaiflow")
        with late, quietly, self.assertRaises(KeyboardInterrupt), self.bob.working(lease) as work:
            work.complete("done")
        self.assertEqual(self.state(lease.id), "completed")

    def test_a_block_may_end_its_task_by_itself(self) -> None:
        """§9.3 complete, fail, release"""
        self.hold_time()
        for end, state in (
            (lambda work: work.complete(5), "completed"), (lambda work: work.fail("no", retry=False), "dead"),
            (lambda work: work.release(), "ready"),
        ):
            lease = self.claim(self.bob, lease_ms=3000) if self.alice.add_task("own end") else None
            with self.bob.working(lease) as work:
                self.assertEqual(end(work)["state"], state)
                # One renewal more is refused, and says nothing of what has ended.
                eventually(lambda id=lease.id: not any(thread.name.endswith(id) for thread in threading.enumerate()))
            self.assertFalse(work.lost)
            self.assertEqual(self.state(lease.id), state)
        with self.assertRaises(ZeroDivisionError):
            lease = self.claim(self.bob)
            with self.bob.working(lease) as work:
                work.complete()
                raise ZeroDivisionError
        self.assertEqual(self.state(lease.id), "completed")

    def test_a_block_whose_task_another_process_completes_ends_quietly(self) -> None:
        task = self.alice.add_task("page")["id"]
        [lease] = self.alice.claim()
        with self.alice.working(lease) as work:
            process = multiprocessing.get_context("fork").Process(target=work.complete, args=("done there",))
            process.start()
            process.join()
        self.assertEqual(process.exitcode, 0)
        found = self.swarm.task(task)
        assert found
        self.assertEqual((found["state"], found["result"]), ("completed", "done there"))

    def test_working_tells_that_the_lease_was_lost(self) -> None:
        """§9.3 a stale token is refused everywhere, and its bearer told"""
        self.hold_time()
        self.alice.add_task("taken away")
        lease = self.claim(self.bob, lease_ms=3000)
        with self.assertRaises(LeaseLost), self.bob.working(lease) as work:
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
            quietly = self.assertNoLogs("moaiflow", "WARNING")
            with quietly, self.assertRaises(raised), self.bob.working(lease) as work:
                self.alice.cancel(lease.id)
                ending()
            self.assertTrue(work.lost)
            self.alice.requeue(lease.id)
            self.assertEqual(self.state(lease.id), "ready")

    def test_a_lease_that_cannot_be_renewed_is_lost(self) -> None:
        """§9.3 whatever the reason is"""
        self.hold_time()
        self.swarm.hub.create_swarm("lab")
        bob = self.swarm.hub.swarm("lab").join("bob")
        bob.add_task("in a swarm that goes")
        lease = self.claim(bob, lease_ms=3000)
        with self.assertRaises(HubError), bob.working(lease) as work:
            with self.assertLogs("moaiflow", "WARNING"):
                self.swarm.hub.delete_swarm("lab")
                eventually(lambda: work.lost)
            with self.assertRaises(LeaseLost) as lost:
                work.check()
            self.assertEqual((lost.exception.status, lost.exception.code), (404, "unknown_swarm"))

    def test_who_took_too_long_to_begin_is_told_at_once(self) -> None:
        """§9.4 an expired lease"""
        lease = self.expired()
        with self.assertRaises(LeaseLost), self.bob.working(lease) as work:
            self.assertLost(work.check)
        self.assertEqual(self.swarm.task(lease.id)["attempt"], 1)

    def test_a_lost_answer_to_a_completion_is_no_lost_lease(self) -> None:
        """§9.3 repeating an applied complete returns the first answer, while renewals are refused"""
        self.hold_time()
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
        with self.assertRaises(Unreachable), bob.working(lease) as work:
            work.complete("done")
        self.assertEqual(hub.keys["/fail"], [])
        self.assertEqual(self.bob.complete(lease.token, "done")["state"], "completed")

    # Plans, and questions to people

    def test_a_plan_names_its_tasks_and_one_of_them_is_changed(self) -> None:
        """§9.13 one entry; §9.14 what nobody holds"""
        second, first = self.alice.add_plan([
            {"payload": "test", "depends_on": ["p"]}, {"name": "p", "payload": "write", "title": "one"}])
        hour = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=1)
        later = self.alice.add_plan([{"payload": 1, "not_before": hour}])[0]
        self.assertEqual(self.alice.change_task(later, {"not_before": None, "deadline": hour})["state"], "ready")
        self.alice.cancel(later)
        changed = self.alice.change_task(first, {"title": None, "priority": "high"})
        self.assertEqual((changed.get("title"), changed["priority"]), (None, "high"))
        self.assertEqual(self.claim(self.bob).id, first)
        with self.assertRaises(HubError) as refused:
            self.alice.change_task(first, {"priority": "low"})
        self.assertEqual(refused.exception.code, "wrong_state")
        self.assertEqual(self.swarm.task(second)["state"], "waiting")

    def test_a_person_answers_who_waits(self) -> None:
        """§9.11 the answer writes what it allows"""
        kim = self.swarm.join("kim")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(
                self.alice.ask_person, "Delete it?", choices=["yes", "no"], wait_ms=60_000,
                on_answer={"yes": [{"state_key": "logs", "value": "gone"}]})
            eventually(lambda: list(self.swarm.questions(open=True)))
            kim.answer_question(next(self.swarm.questions(open=True))["id"], "yes")
            self.assertEqual(waiting.result()["answered_by"], "kim")
        self.assertEqual(self.swarm.state.read("logs").value, "gone")
        gone = self.alice.ask_person("And now?")
        self.alice.withdraw_question(gone["id"])
        self.assertEqual(self.swarm.question(gone["id"])["state"], "withdrawn")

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
