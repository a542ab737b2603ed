"""Tests history, conflicts, search and rewind in the dashboard."""

import concurrent.futures
import urllib.parse

import pytest
from moaiflow import HubError
from page_browser import HOSTILE, HOSTILE_LINE, Keys, PageTestCase
from real_hub import eventually

pytestmark = pytest.mark.slow


class HistoryTests(PageTestCase):
    def rows(self) -> list[str]:
        return self.texts("main .sentence")

    def test_old_activity_is_found_behind_1200_entries(self) -> None:
        self.ann.state.set("colour", "red")
        self.ann.send("ben", "are you there?")
        self.ben.lock("src/parser.py", purpose="the grammar")
        with self.assertRaises(HubError):
            self.ann.lock("src/parser.py")
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda _: self.ben.state.increment("count"), range(1_200)))
        self.open("agents/ann")
        self.sees("ann wrote colour")
        self.go("messages")
        self.sees("All messages")
        self.sees("are you there?")
        self.go("conflicts")
        self.sees("Denied\nann was denied src/parser.py, which ben has reserved for “the grammar”")

    def test_load_older_pages_without_gaps_or_duplicates(self) -> None:
        for number in range(70):
            self.ann.send("ben", f"message {number}")
        self.open("history")
        eventually(lambda: len(self.rows()) == 50)
        self.ann.send("ben", "message 70")
        self.sees("message 70")
        self.press("Load older")
        self.sees("No older entries")
        messages = [f"ann messaged ben: message {number}" for number in range(70, -1, -1)]
        self.assertEqual(self.rows(), [*messages, "ben joined", "ann joined"])
        for view in ["messages", "agents/ann"]:
            self.go(view)
            self.press("Load older")
            eventually(lambda: "message 0" in self.text and "Load older" not in self.text)

    def test_filters_apply_to_old_and_live_entries(self) -> None:
        first, second = self.ann.add_plan([{"payload": "first"}, {"payload": "second"}])
        lease = self.ben.take(first)
        self.ann.state.increment(HOSTILE_LINE)
        self.open("history?task=1")
        eventually(lambda: self.rows() == ["ben claimed #1 first", "ann added a plan with 2 tasks"])
        self.ben.take(second)
        self.ben.complete(lease.token)
        self.sees("ben completed #1 first")
        self.assertNotIn("second", self.text)

        self.enter("[name=task]", "")
        self.enter("[name=key]", HOSTILE_LINE).send_keys(Keys.ENTER)
        eventually(lambda: len(self.rows()) == 1)
        self.ben.state.increment("other")
        self.ben.state.increment(HOSTILE_LINE)
        eventually(lambda: [row[:13] for row in self.rows()] == ["ben wrote <im", "ann wrote <im"])
        self.assertNoInjection()
        self.enter("[name=agent]", "ann").send_keys(Keys.ENTER)
        eventually(lambda: [row[:13] for row in self.rows()] == ["ann wrote <im"])

        self.enter("[name=until]", "2020-01-01T00:00")
        self.press("Apply")
        self.sees("No activity found")
        self.go("history?from=2020-01-01T00:00:00Z")
        self.sees("ann joined")
        for name in ["agent", "task", "from"]:
            self.open(f"history?{name}={urllib.parse.quote(HOSTILE_LINE)}")
            eventually(lambda: self.texts("main .error, main .empty"))
            self.assertNoInjection()

    def test_conflicts_appear_live(self) -> None:
        self.open("conflicts")
        self.sees("No conflicts found")
        base = self.ann.state.put("limits", "timeout", 30).revision
        self.ben.state.put("limits", "timeout", 60)
        self.ann.state.set("limits", {"timeout": 5}, base=base)
        self.ben.lock("<img src=x onerror=hacked=1>", purpose=HOSTILE)
        with self.assertRaises(HubError):
            self.ann.lock("<img src=x onerror=hacked=1>")
        self.sees("ann was denied <img src=x")
        (overwrite,) = self.rows()[1:]
        self.assertIn("ann overwrote a concurrent write to limits by ben", overwrite)
        self.assertNoInjection()

    def test_search_covers_failures_questions_and_votes(self) -> None:
        task = self.ann.add_task("Stripe webhook")["id"]
        self.ben.fail(self.ben.take(task).token, f"STRIPE_SECRET is missing {HOSTILE}")
        question = self.ann.ask_person(f"Where is stripe_secret? {HOSTILE}")["id"]
        self.swarm.join("kim").answer_question(question, "In the vault.")
        self.ann.propose(f"Rotate STRIPE_SECRET {HOSTILE}")
        self.open("search/STRIPE_SECRET")
        eventually(lambda: self.texts("main h2") == ["Tasks 1", "Questions 1", "Votes 1"])
        self.sees("#1 Stripe webhook")
        self.assertNoInjection()
        self.press("Where is")
        self.sees("In the vault.")
        self.assertNoInjection()
        self.go(f"search/{urllib.parse.quote('(<img src=x', safe='')}")
        self.sees("No results")

    def test_revert_everything_that_an_agent_wrote(self) -> None:
        original = {"db": {"pool": 10, "host": "localhost"}, "timeout": 30}
        self.ann.state.set("config", original)
        self.ben.state.increment("early")
        self.ben.state.set("config", {"db": {"pool": 50, "host": "localhost"}, HOSTILE: HOSTILE})
        self.ben.state.increment("late")
        self.open("agents/ben")
        self.press("Revert writes…")
        self.sees("Reverting changes 3 keys")
        hostile, *fields = self.texts(".diff li")[:3]
        self.assertRegex(hostile, r"^<img .* \(removed\)$")
        self.assertEqual(fields, ["db.pool: 50 → 10", "timeout: 30 (added)"])
        self.assertNoInjection()
        self.press("Cancel")
        self.dialogCloses()

        self.go("state/key/config")
        self.sees("Who wrote which part")
        self.press("Revert…")
        self.sees("Reverting changes 1 key")
        self.enter("[name=scope]", "This write and all later writes by ben")
        self.sees("Reverting changes 2 keys")
        self.press("Revert")
        self.dialogCloses()
        self.assertEqual([self.swarm.state.value(key) for key in ["config", "early", "late"]], [original, 1, None])
