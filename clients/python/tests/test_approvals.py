"""A prepared change waits for a vote or a person."""

import logging

from moaiflow import DocumentWrite, Edit, HubError, PendingChange, Transaction
from real_hub import SharedHubTests


def approve(tx: Transaction) -> int:
    amount = tx.read("invoice", path="/amount")
    tx.set("invoice", True, path="/approved")
    return amount


class ApprovalTests(SharedHubTests):
    def setUp(self) -> None:
        super().setUp()
        self.person = self.swarm.join("pat")
        self.bob.register()
        self.bob.state.merge("invoice", {"amount": 10, "approved": False, "notes": []})
        self.change = self.alice.state.prepare(approve)

    def ask(self) -> str:
        return self.alice.ask_person("Pay it?", choices=["yes", "no"], on_answer={"yes": self.change})["id"]

    def test_a_vote_applies_a_change_beside_an_unrelated_edit(self) -> None:
        self.assertEqual((self.change.result, self.swarm.state.value("invoice", path="/approved")), (10, False))
        proposal = self.alice.propose("Pay it", electorate=["bob"], on_approval=self.change)["id"]
        self.bob.state.edit("invoice", Edit.append("/notes", "checked"))
        (pending,) = self.swarm.proposal_changes(proposal)
        diffs = {"invoice": [{"path": "/approved", "old": False, "new": True}]}
        self.assertEqual(pending, PendingChange(None, pending.hash, True, None, False, diffs))
        self.bob.vote(proposal, "for")
        self.assertTrue(self.swarm.proposal(proposal)["applied"])
        self.assertEqual(self.swarm.state.value("invoice"), {"amount": 10, "approved": True, "notes": ["checked"]})
        self.assertEqual(self.swarm.proposal_changes(proposal), [])

    def test_a_change_goes_stale_when_a_part_that_it_read_changes(self) -> None:
        question = self.ask()
        self.bob.state.edit("invoice", Edit.increment("/amount", 8990))
        (pending,) = self.swarm.question_changes(question)
        self.assertEqual((pending.choice, pending.applies), ("yes", False))
        self.assertIn("invoice", pending.reason)
        self.assertFalse(self.person.answer_question(question, "yes")["applied"])
        self.assertFalse(self.swarm.state.value("invoice", path="/approved"))
        self.assertRaisesRegex(HubError, "check_failed", self.ask)

    def test_only_an_answer_with_the_hash_lends_the_rights_of_the_person(self) -> None:
        self.swarm.set_policy({"pattern": "invoice", "writers": ["pat"]})
        self.assertFalse(self.person.answer_question(self.ask(), "yes")["applied"])
        question = self.ask()
        (pending,) = self.swarm.question_changes(question)
        self.assertTrue(pending.needs_person)
        self.assertRaisesRegex(HubError, "422", self.person.answer_question, question, "yes", change_hash="0" * 16)
        self.assertTrue(self.person.answer_question(question, "yes", change_hash=pending.hash)["applied"])
        self.assertTrue(self.swarm.state.value("invoice", path="/approved"))

    def test_a_list_can_have_document_writes_and_readings(self) -> None:
        reading = self.alice.state.read("invoice")
        write = DocumentWrite.merge("invoice", reading.value | {"approved": True}, base=reading)
        items = [write, self.alice.state.read("invoice", path="/amount")]
        question = self.alice.ask_person("Pay it?", choices=["yes", "no"], on_answer={"yes": items})["id"]
        self.assertTrue(self.person.answer_question(question, "yes")["applied"])

    def test_a_batch_commits_a_prepared_change(self) -> None:
        self.alice.state.batch(self.change.writes, checks=self.change.checks)
        self.assertTrue(self.swarm.state.value("invoice", path="/approved"))

    def test_the_warning_about_a_plain_write_is_logged(self) -> None:
        plain = [{"state_key": "invoice", "value": {"amount": 10}}]
        with self.assertLogs("moaiflow", logging.WARNING) as logs:
            proposal = self.alice.propose("Pay it", electorate=["bob"], on_approval=plain)
            question = self.alice.ask_person("Pay it?", choices=["yes", "no"], on_answer={"yes": plain})
        self.assertEqual([record.getMessage() for record in logs.records], [
            f"proposal {proposal['id']}: {proposal['warning']}", f"question {question['id']}: {question['warning']}"])
