"""Task numbers, notes, the overview, search and vote options, against a real hub: MOAI_FLOW names the program."""

import contextlib
import datetime
import unittest

from moaiflow import HubError, LeaseLost
from real_hub import SharedHubTests


class TaskUpkeepTests(SharedHubTests):
    def setUp(self) -> None:
        super().setUp()
        self.ids = self.alice.add_plan(
            [
                {"name": "cart", "payload": "Cart model"},
                {"name": "checkout", "payload": "Checkout page", "depends_on": ["cart"]},
                {"name": "release", "payload": "Release", "depends_on": ["checkout"]},
            ], plan="shop")

    def fail_cart(self) -> None:
        self.bob.fail(self.bob.take("cart").token, "STRIPE_SECRET is not set", retry=False)

    def test_a_task_is_found_by_its_id_number_or_name(self) -> None:
        """§9.15"""
        for reference in (self.ids[1], 2, "2", "#2", "checkout", "shop/checkout"):
            self.assertEqual(self.swarm.task(reference)["id"], self.ids[1])
        for reference in (4, 0, "missing", "other/checkout"):
            self.assertIsNone(self.swarm.task(reference))

    def test_every_call_on_a_task_takes_a_number(self) -> None:
        added = self.alice.add_task("Docs", name="docs", plan="later", depends_on=[1, "checkout"])
        self.assertEqual((added["number"], added["depends_on"]), (4, self.ids[:2]))
        self.assertEqual((added["name"], added["plan"]), ("docs", "later"))
        self.assertEqual(self.alice.change_task(4, {"priority": "high"})["priority"], "high")
        self.assertEqual(self.alice.cancel(4)["state"], "cancelled")
        self.assertEqual(self.alice.requeue(4)["state"], "waiting")
        self.assertEqual(len(self.swarm.task_history(4)["events"]), 4)
        self.assertEqual([task["number"] for task in self.swarm.tasks(plan="shop", after=1)], [2, 3])

    def test_a_claim_includes_notes_and_the_results_of_dependencies(self) -> None:
        """§9.16"""
        self.bob.complete(self.bob.take(1).token, "prices are in cents")
        self.alice.add_note("checkout", "The form is done")
        [lease] = self.bob.claim()
        self.assertEqual(lease.number, 2)
        self.assertEqual([(note["agent_id"], note["text"]) for note in lease.notes], [("alice", "The form is done")])
        self.assertEqual(
            [(task["number"], task["result"]) for task in lease.dependencies], [(1, "prices are in cents")])
        self.assertIn(lease, {lease})
        with self.assertRaises(HubError) as rejected:
            self.alice.add_note(1, "too late")
        self.assertEqual(rejected.exception.code, "wrong_state")

    def test_unassigning_ends_the_lease_and_counts_no_attempt(self) -> None:
        """§9.16"""
        self.alice.change_task(1, {"assigned_to": "bob"})
        lease = self.bob.take(1)
        self.assertEqual(self.alice.unassign(1)["state"], "ready")
        with self.assertRaises(LeaseLost):
            self.bob.complete(lease.token)
        self.assertEqual(self.alice.take(1).attempt, 1)

    def test_blockers_are_the_root_causes(self) -> None:
        self.assertEqual(self.swarm.blockers("release"), [])
        self.fail_cart()
        self.assertEqual(
            [(cause["number"], cause["state"], cause["reason"]) for cause in self.swarm.blockers("release")],
            [(1, "dead", "STRIPE_SECRET is not set")])

    def test_the_overview_lists_failed_and_blocked_tasks(self) -> None:
        self.fail_cart()
        overview = self.swarm.overview(limit=1)
        self.assertEqual([task["number"] for task in overview["failed"]], [1])
        self.assertEqual((overview["stuck"], [task["number"] for task in overview["blocked"]]), (2, [2]))
        self.assertEqual([(plan["name"], plan["total"]) for plan in overview["plans"]], [("shop", 3)])

    def test_search_covers_failure_reasons_and_messages(self) -> None:
        self.fail_cart()
        self.bob.register()
        self.alice.send("bob", "I have set stripe_secret")

        def kinds(**more: bool) -> list[str]:
            return [match["kind"] for match in self.swarm.search("SET stripe", **more)["results"]]

        self.assertEqual(kinds(), ["task", "message"])
        self.assertEqual(kinds(messages=False), ["task"])
        self.assertTrue(self.swarm.search("e", limit=1)["more"])

    def test_a_wait_returns_its_events_on_request(self) -> None:
        self.bob.register()
        self.alice.send("bob", "hello")
        self.assertNotIn("events", self.bob.wait())
        self.assertIn("hello", [event.get("body") for event in self.bob.wait(events=True)["events"]])


class VoteOptionTests(SharedHubTests):
    def test_a_late_voter_decides_between_options(self) -> None:
        """§8.6"""
        for agent in (self.alice, self.bob):
            agent.register()
        proposal = self.alice.propose("Which database?", options=["SQLite", "Postgres"], late_voters=True)["id"]
        with self.assertRaises(HubError) as rejected:
            self.alice.vote(proposal, "for")
        self.assertEqual(rejected.exception.field, "/option")
        self.alice.vote(proposal, "for", option="SQLite", reason="It needs no server")
        carol = self.swarm.join("carol")
        carol.register()
        carol.vote(proposal, "for", option="SQLite")
        decided = self.swarm.proposal(proposal)
        self.assertEqual(
            (decided["decision"], decided["winner"], decided["option_votes"]), ("approved", "SQLite", [2, 0]))
        self.assertEqual([vote.get("reason") for vote in decided["votes"]], ["It needs no server", None])


class ListingTests(SharedHubTests):
    def test_items_yields_keys_with_values_across_pages(self) -> None:
        values = {f"k/{number:04}": None if number == 7 else number for number in range(1000)}
        self.alice.state.batch([{"state_key": key, "value": value} for key, value in values.items()])
        self.alice.state.batch([{"state_key": "k/last", "value": [1]}, {"state_key": "other", "value": 1}])
        self.assertEqual(list(self.swarm.state.items("k/")), [*values.items(), ("k/last", [1])])

    def test_claims_takes_one_task_per_iteration(self) -> None:
        self.alice.add_plan([{"payload": number} for number in range(3)])
        claims = self.bob.claims(wait_ms=0)
        self.assertEqual(next(claims).payload, 0)
        self.assertEqual(len(self.bob.leases()), 1)
        self.assertEqual([lease.payload for lease in claims], [1, 2])

    def test_prune_removes_the_tasks_that_have_ended(self) -> None:
        self.alice.cancel(self.alice.add_task("ended")["id"])
        self.alice.add_task("open")
        now = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1)
        self.assertEqual(self.alice.prune("2020-01-01T00:00:00Z"), 0)
        self.assertEqual(self.alice.prune(now, dry_run=True), 1)
        self.assertEqual(self.alice.prune(now), 1)
        self.assertEqual([task["payload"] for task in self.swarm.tasks()], ["open"])

    def test_the_log_can_be_filtered(self) -> None:
        self.alice.state.set("a", 1)
        self.bob.state.set("b", 1)
        task = self.alice.add_task("work")
        self.bob.register()
        self.alice.send("bob", "hello")
        past = datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc)
        for filters, revisions in [
            ({"agent": "bob"}, [2, 4]), ({"key": "a"}, [1]), ({"task": task["number"]}, [3]),
            ({"kind": "message"}, [5]), ({"until": past}, []), ({"from_time": "2100-01-01T00:00:00Z"}, []),
            ({"from_time": past, "agent": "bob"}, [2, 4]), ({"before": 3}, [2, 1]),
            ({"before": "head", "limit": 1}, [5]),
        ]:
            with self.subTest(filters):
                self.assertEqual([entry["revision"] for entry in self.swarm.log(**filters)[0]], revisions)
        with contextlib.closing(self.swarm.follow_log(0, agent="bob")) as entries:
            self.assertEqual([next(entries)["revision"] for _ in range(2)], [2, 4])


if __name__ == "__main__":
    unittest.main()
