"""Pruning questions, trimming a swarm, and deleting it with its tokens."""

from datetime import datetime, timedelta, timezone

from moaiflow import Hub, HubError, Unreachable
from real_hub import HubTests
from relay import Relay


class ErasureTests(HubTests):
    def test_an_answered_question_is_pruned_only_on_request_and_then_trimmed_away(self) -> None:
        ended, waiting = (self.alice.ask_person(text)["id"] for text in ("Refund to erase.me?", "Go?"))
        self.swarm.join("pat").answer_question(ended, "yes")
        self.alice.cancel(self.alice.add_task(1)["id"])
        later = datetime.now(timezone.utc) + timedelta(hours=1)
        self.assertEqual(self.alice.prune(later, dry_run=True), 1)
        self.assertEqual(self.alice.prune(later, questions=True, dry_run=True), 2)
        self.assertEqual(self.swarm.trim()["ended_questions"], [ended])
        self.assertEqual([self.alice.prune(later, questions=True, dead=True, id="p") for _ in range(2)], [2, 2])
        self.assertEqual(self.swarm.trim().get("ended_questions", []), [])
        self.assertEqual([question["id"] for question in self.swarm.questions()], [waiting])

    def test_a_trim_whose_response_is_lost_is_not_repeated(self) -> None:
        relay = Relay(self, self.hub.port, lambda _path, _body, forward: forward() and None)
        client = Hub(relay.url)
        self.addCleanup(client.close)
        self.assertRaises(Unreachable, client.swarm().trim)
        self.assertEqual(len(relay.bodies("trim")), 1)

    def test_a_deletion_lists_the_tokens_of_its_swarm_and_revokes_them_on_request(self) -> None:
        admin = self.hub.admin()
        self.addCleanup(admin.close)
        admin.create_swarm("acme")
        token = admin.create_token("agent", swarm="acme", agent="bot")
        self.assertEqual(admin.delete_swarm("acme"), {"deleted": True, "tokens": [token["id"]], "revoked_tokens": []})
        admin.create_swarm("acme")
        self.assertEqual(
            admin.delete_swarm("acme", revoke_tokens=True),
            {"deleted": True, "tokens": [], "revoked_tokens": [token["id"]]})
        admin.create_swarm("acme")
        former = Hub(self.hub.url, token=token["token"])
        self.addCleanup(former.close)
        self.assertRaisesRegex(HubError, "401", former.swarm("acme").status)
