"""Tests that actions in the dashboard do what the user meant, and that live updates do not interfere with them."""

import base64

import pytest
from moaiflow import HubError
from page_browser import LOSE_ANSWER, ActionChains, By, Keys, PageTestCase
from real_hub import eventually

pytestmark = pytest.mark.slow


class WorkOnPageTests(PageTestCase):
    @pytest.mark.essential
    def test_an_edited_value_changes_only_where_it_was_edited(self) -> None:
        """Numbers of 64 bits, numbers with a point, and signs that show nothing"""
        value = {"id": 1234567890123456789, "name": "\u05e9\u200f!", "ratio": 1.0, "step": "one"}
        self.ann.state.set("job", value)
        self.open("state/key/job")
        self.sees("1234567890123456789")
        self.press("Edit value")
        field = self.field("textarea")
        text = field.get_property("value")
        self.assertIn("\\u200F", text)
        field.clear()
        field.send_keys(text.replace("one", "two"))
        self.press("Save")
        eventually(lambda: self.swarm.state.value("job")["step"] == "two")
        self.assertEqual(repr(self.swarm.state.value("job")), repr({**value, "step": "two"}))

    @pytest.mark.essential
    def test_a_value_that_is_edited_again_at_once(self) -> None:
        """§4.3 before the view shows the first time. What others put there stays until the editor has shown it"""

        def write(value: str) -> None:
            field = self.field("textarea")
            before = field.get_attribute("data-revision")
            field.send_keys(Keys.CONTROL, "a", Keys.NULL, value)
            self.browser.execute_script("""
                [...document.querySelectorAll("main form button")].at(-1).click();
                document.querySelector("textarea").focus();""")
            eventually(lambda: self.field("textarea").get_attribute("data-revision") != before)

        self.ann.state.set("colour", "red")
        self.open("state/key/colour")
        self.press("Edit value")
        write('"green"')
        write('"blue"')
        self.assertEqual(self.swarm.state.value("colour"), "blue")
        self.ann.state.put("limits", "timeout", 30)
        self.open("state/key/limits")
        self.press("Edit value")
        self.field("textarea")
        self.ben.state.put("limits", "cost", 5)
        write('{"timeout": 60}')
        self.assertIn("cost", self.field("textarea").get_property("value"))
        write('{"timeout": 90}')
        self.assertEqual(self.swarm.state.value("limits"), {"timeout": 90})

    @pytest.mark.essential
    def test_a_browser_that_would_change_numbers_offers_no_editor(self) -> None:
        old = self.browser.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": "delete JSON.rawJSON"})
        self.addCleanup(self.browser.execute_cdp_cmd, "Page.removeScriptToEvaluateOnNewDocument", old)
        self.ann.state.set("count", [1.0])
        self.ann.state.set("name", "route 66")
        self.open("state/key/count")
        self.sees("This browser could change the numbers in this value")
        self.assertNotIn("Edit value", self.text)
        self.open("state/key/name")
        self.sees("Edit value")

    def test_a_name_is_asked_for_until_a_person_can_have_it(self) -> None:
        """Not one with blanks, and not an agent's; who has one can take another"""
        question = self.ann.ask_person("Which colour?", choices=["red", "blue"])
        self.open(name=None)
        self.sees("Which colour?")
        self.press("red")
        name = self.field("[name=author]")
        name.send_keys("J\u00f6rg Maria", Keys.ENTER)
        eventually(lambda: name.get_property("value") == "Jorg-Maria")
        self.enter("[name=author]", "ann").send_keys(Keys.ENTER)
        self.sees("ann is an agent")
        self.enter("[name=author]", "Jorg-Maria").send_keys(Keys.ENTER)
        eventually(lambda: self.swarm.question(question["id"])["state"] == "answered")
        self.assertEqual(self.swarm.question(question["id"])["answered_by"], "Jorg-Maria")
        self.press("Jorg-Maria")
        self.enter("[name=author]", "kim").send_keys(Keys.ENTER)
        eventually(lambda: self.texts("#account") == ["kim"])

    @pytest.mark.essential
    def test_a_name_that_an_agent_has_in_another_swarm(self) -> None:
        """Nothing is done there under it"""
        self.swarm.hub.create_swarm("two")
        other = self.swarm.hub.swarm("two")
        other.join("kim").register()
        self.open()
        self.sees("Nothing needs your attention")
        self.browser.get(f"{self.url}?swarm=two#/tasks")
        self.sees("No tasks yet")
        self.field("[data-focus='new task']").send_keys("tidy up", Keys.ENTER)
        self.sees("kim is an agent.")
        self.enter("[name=author]", "kim-2").send_keys(Keys.ENTER)
        self.sees("Ready\n1")
        self.assertEqual([task["agent_id"] for task in other.tasks()], ["kim-2"])

    def test_a_dialog_stays_until_it_is_answered(self) -> None:
        """§6.2 though the swarm writes meanwhile"""
        self.ann.state.set("colour", "red")
        self.ben.state.set("colour", "blue")
        self.open("state/key/colour")
        self.press("Revert…")
        self.sees("Reverting changes 1 key")
        self.ann.state.set("shape", "round")
        self.ann.ask_person("Is the view still live?")
        eventually(lambda: self.browser.title.startswith("(1)"))
        self.press("Revert")
        eventually(lambda: self.swarm.state.value("colour") == "red")
        self.sees(f"Register, revision {self.swarm.state.read('colour').revision}")
        self.assertNotIn("Reverting changes 1 key", self.text)
        self.assertNotIn("Live updates paused", self.text)

    @pytest.mark.essential
    def test_what_was_typed_stays_after_the_field_was_left(self) -> None:
        """Until whoever typed it leaves it"""
        self.open("tasks")
        self.field("[data-focus='new task']").send_keys("tidy up", Keys.TAB)
        self.ann.add_task("write the parser")
        self.sees("Live updates paused")
        self.assertEqual(self.field("[data-focus='new task']").get_property("value"), "tidy up")
        self.press("Discard input and resume")
        self.sees("write the parser")
        self.assertEqual(self.field("[data-focus='new task']").get_property("value"), "")

    def test_who_leaves_one_field_can_begin_in_another_at_once(self) -> None:
        """Though the hub has not answered yet"""
        self.open("messages")
        self.field("[data-focus='message text']").send_keys("never mind", Keys.TAB)
        self.ann.state.set("colour", "red")
        self.sees("Live updates paused")
        self.browser.execute_script("""
            const real = fetch;
            let gate;
            window.fetch = async (path, options) => {
              await (gate ??= new Promise((resolve) => { window.go = resolve; }));
              window.fetch = real;
              return real(path, options);
            };""")
        self.press("Discard input and resume")
        self.field("[data-focus='message to']").send_keys("b")
        eventually(lambda: self.browser.execute_script("return !!window.go"))
        self.browser.execute_script("window.go()")
        self.types("en")
        self.sees("Live updates paused")
        self.assertEqual(self.field("[data-focus='message to']").get_property("value"), "ben")
        self.assertEqual(self.field("[data-focus='message text']").get_property("value"), "")

    @pytest.mark.essential
    def test_what_was_typed_is_there_when_one_comes_back(self) -> None:
        """And writes over nothing that came meanwhile"""
        self.ann.state.set("colour", "red")
        self.ann.ask_person("Which shape?")
        self.open()
        self.sees("Which shape?")
        self.field("article input").send_keys("rou")
        self.press("Tasks")
        self.sees("No tasks yet")
        self.browser.back()
        self.sees("Which shape?")
        self.field("article input").send_keys("nd", Keys.ENTER)
        self.sees("Nothing needs your attention")
        self.assertEqual([question["answer"] for question in self.swarm.questions()], ["round"])
        self.press("colour")
        self.press("Edit value")
        self.field("textarea").send_keys(Keys.CONTROL, "a", Keys.NULL, '"green"')
        self.press("Overview")
        self.ben.state.set("colour", "blue")
        self.sees("blue")
        self.browser.back()
        self.sees("by ben")
        self.assertEqual(self.field("textarea").get_property("value"), '"green"')
        self.press("Save")
        self.sees("Stored by ben")
        self.assertEqual(self.swarm.state.value("colour"), "blue")

    def test_a_selected_text_stays_selected(self) -> None:
        self.ann.state.set("colour", "red")
        self.open("state/key/colour")
        self.sees("red")
        self.browser.execute_script("getSelection().selectAllChildren(document.querySelector('pre'))")
        self.ann.state.set("colour", "blue")
        self.sees("Live updates paused")
        self.assertEqual(self.browser.execute_script("return getSelection().toString()"), "red")
        self.browser.execute_script("getSelection().removeAllRanges()")
        self.sees("blue")

    def test_an_answer_whose_writes_are_refused(self) -> None:
        """§9.11 who allowed them is told, and why"""
        seen = self.ann.state.set("logs", "full").revision
        deletion = {"state_key": "logs", "delete": True, "if_revision": seen}
        self.ann.ask_person("May I delete the logs?", choices=["yes", "no"], on_answer={"yes": [deletion]})
        self.ann.state.set("logs", "fuller")
        self.open()
        self.press("yes")
        self.sees("ann has your answer, but its writes were refused: logs: ")
        self.sees("Nothing needs your attention")

    def test_an_answer_that_is_sent_by_enter(self) -> None:
        """§9.11 the question goes, and what was typed to another one stays"""
        for text in ["Which colour?", "Which shape?"]:
            self.ann.ask_person(text)
        colour, shape = [question["id"] for question in self.swarm.questions()]
        self.open()
        self.field(f"[data-focus='answer {shape}']").send_keys("rou")
        self.field(f"[data-focus='answer {colour}']").send_keys("red", Keys.ENTER, Keys.ENTER)
        eventually(lambda: "Which colour?" not in self.text)
        self.assertEqual(self.swarm.question(colour)["answer"], "red")
        self.field(f"[data-focus='answer {shape}']").send_keys("nd", Keys.ENTER)
        self.sees("Nothing needs your attention")
        self.assertEqual(self.swarm.question(shape)["answer"], "round")
        self.assertFalse(self.browser.find_element(By.ID, "banner").is_displayed())

    def test_only_votes_in_which_one_has_a_say_are_asked(self) -> None:
        """§8.1 and no longer than until one has voted"""
        self.swarm.join("kim").register(capabilities=["person"])
        self.ann.propose("Tabs or blanks?", electorate=["ann", "ben"])
        self.open()
        self.sees("Nothing needs your attention")
        self.ann.propose("Release it?", electorate=["kim", "ben"])
        self.sees("Needs your attention")
        self.press("Release it?")
        self.press("Vote for")
        eventually(lambda: "kim For" in self.texts("tbody tr"))
        self.press("Overview")
        self.sees("Nothing needs your attention")

    def test_a_vote_behind_many_others(self) -> None:
        """§8.1 it is asked for, and those of others are looked at once"""
        self.swarm.join("kim").register(capabilities=["person"])
        for number in range(101):
            self.ann.propose(f"old {number}", electorate=["ben"])
        self.ann.propose("Release it?", electorate=["kim", "ben"])
        self.open()
        self.sees("Needs your attention")
        self.ben.add_task("write the parser")
        self.sees("ben added #1 write the parser")
        looks = "return performance.getEntriesByType('resource').filter((one) => /proposals\\/./.test(one.name)).length"
        self.assertLess(self.browser.execute_script(looks), 150)

    @pytest.mark.essential
    def test_the_search_finds_texts_with_quotes(self) -> None:
        self.ann.state.set("note", 'he said "stop" in C:\\temp')
        for words in ['said "stop"', "C:\\temp"]:
            with self.subTest(words):
                self.open()
                self.field("[type=search]").send_keys(words, Keys.ENTER)
                eventually(lambda: any(row.startswith("note") for row in self.texts("main li")))

    def test_null_is_a_value(self) -> None:
        """In what a person decides, in the history, and among what lost"""
        self.ann.state.set("colour", None)
        self.ben.state.set("colour", "red", base=self.swarm.state.read("colour").revision)
        self.ben.state.set("colour", None, base=self.swarm.state.read("colour").revision)
        self.ann.ask_person("Clear it?", choices=["yes"], on_answer={"yes": [{"state_key": "shape", "value": None}]})
        self.open()
        self.sees("shape: = null")
        self.open("state/key/colour")
        self.sees("ben: = null")
        self.sees("ann: null")
        self.sees("null by ann (overwritten)")

    def test_who_decides_can_read_all_of_it(self) -> None:
        """§9.11 questions, votes and mail have their lines to the last, and say what an answer writes"""
        text = "\n".join(f"{number}. what this plan costs, and whom" for number in range(50)) + "\nPlan 3 deletes data."
        self.ann.ask_person(text, choices=["3", "4"], on_answer={"3": [{"state_key": "data/old", "delete": True}]})
        proposal = self.ann.propose(text, on_approval=[{"state_key": "plan", "value": {"number": 3, "why": "x" * 300}}])
        self.ann.send("ben", text)
        views = {"overview": "data/old is deleted", f"votes/{proposal['id']}": "x" * 300, "messages": "ben"}
        for view, words in views.items():
            with self.subTest(view):
                self.open(view)
                self.sees(text)
                self.sees(words)

    def test_an_agent_answers_mail_of_a_person(self) -> None:
        """§9.6 who writes mail is registered, as a person and not as one more agent at work"""
        with self.assertRaises(HubError):
            self.ben.send("kim", "are you there?")
        self.open("messages")
        self.field("[data-focus='message to']").send_keys("ben")
        self.field("[data-focus='message text']").send_keys("Why did you stop?", Keys.ENTER)
        self.sees("Why did you stop?")
        self.ben.reply(self.ben.receive()[0], "You are not there, I thought.")
        self.sees("You are not there, I thought.")
        self.assertEqual(self.swarm.agent("kim")["capabilities"], ["person"])
        self.open("search/you")
        self.sees("You are not there")
        self.assertNotIn("are you there?", self.text)
        self.open()
        self.sees("No task")
        self.assertEqual(len(self.browser.find_elements(By.CSS_SELECTOR, "main article")), 2)

    def test_mail_that_was_shown_leaves_the_mailbox(self) -> None:
        """§9.6 a full one would end all broadcasts; an agent's is left alone"""
        kim = self.swarm.join("kim")
        kim.register(capabilities=["person"])
        self.ann.send("ben", "are you there?")
        self.open("messages", name="ben")
        self.sees("are you there?")
        for name in ["all", "kim"]:
            self.ann.send("*" if name == "all" else name, f"a message to {name}")
        self.sees("a message to kim")
        self.assertEqual([len(list(one.inbox())) for one in [self.ben, kim]], [2, 2])
        self.open("messages")
        self.sees("a message to kim")
        eventually(lambda: not list(kim.inbox()))
        self.assertEqual(len(list(self.ben.inbox())), 2)
        # Whatever has come since stands below.
        for number in range(3):
            self.ann.send("ben", f"message {number}")
        self.sees("message 2")
        self.assertLess(self.text.index("a message to kim"), self.text.index("message 2"))
        self.press("Mark all as read")
        eventually(lambda: "Unread" not in self.text)

    def test_an_answer_to_a_message(self) -> None:
        """§9.6 goes to who asked, as the reply; the first view says that mail is there"""
        self.swarm.join("kim").register(capabilities=["person"])
        asked = self.ann.send("kim", "Which port?")
        self.open()
        self.sees("1 unread message")
        self.press("1 unread message")
        self.press("Reply")
        self.types("8080", Keys.ENTER)
        eventually(lambda: list(self.ann.inbox()))
        answer = next(iter(self.ann.inbox()))
        self.assertEqual((answer["body"], answer["reply_to"]), ("8080", asked))

    @pytest.mark.essential
    def test_what_is_read_is_what_was_shown(self) -> None:
        """Mail that comes while one answers is not put away with the rest, and numbers stay as they were written"""
        self.swarm.join("kim").register(capabilities=["person"])
        self.ann.send("kim", {"id": 1234567890123456789, "ratio": 1.0})
        self.open("messages")
        for _ in range(2):
            self.sees("Unread")
            # At the top, and in what was written lately.
            eventually(lambda: [self.text.count(part) for part in ["1234567890123456789", "1.0"]] == [2, 2])
            self.browser.refresh()
        self.press("Reply")
        self.ann.send("kim", "one more thing")
        self.sees("Live updates paused")
        self.press("Mark all as read")
        self.press("Discard input and resume")
        self.sees("one more thing")
        eventually(lambda: "one more thing" in self.text.split("All messages")[0])
        eventually(lambda: self.text.count("1234567890123456789") == 1)

    @pytest.mark.essential
    def test_a_value_that_somebody_has_changed_meanwhile(self) -> None:
        """§4.3 is shown before one writes over it"""
        self.ann.state.set("colour", "red")
        self.open("state/key/colour")
        self.press("Edit value")
        self.field("textarea").send_keys(Keys.CONTROL, "a", Keys.NULL, '"blue"')
        self.ann.state.set("colour", "green")
        self.press("Save")
        self.sees("Stored by ann")
        self.assertEqual(self.swarm.state.value("colour"), "green")
        self.press("Use all written")
        eventually(lambda: self.swarm.state.value("colour") == "blue")

    def test_what_is_asked_of_somebody_else(self) -> None:
        self.ann.ask_person("Which colour?", person="lee")
        self.ann.heartbeat(status="running the tests")
        self.open()
        self.sees("Questions for others")
        self.assertIn("Nothing needs your attention", self.text)
        self.assertFalse(self.browser.find_elements(By.CSS_SELECTOR, "main form"))
        self.sees("running the tests")

    @pytest.mark.real_time
    def test_what_happened_is_told_in_sentences(self) -> None:
        self.ann.state.set("colour", "red")
        self.ann.state.delete("colour")
        with self.ann.locked("src/a", lease_ms=3_000) as lock:
            eventually(lambda: [
                one for one in self.swarm.reservations()
                if one["expires_at"] > lock["expires_at"]])
        question = self.ann.ask_person("Release it?", choices=["yes"])["id"]
        self.swarm.join("kim").answer_question(question, "yes")
        self.ann.vote(self.ann.propose("release it")["id"], "abstain")
        self.open()
        for words in [
            "ann deleted colour", "released a reservation", "kim answered “yes” to Release it?",
            "ann abstained on release it",
        ]:
            self.sees(words)
        self.assertNotIn("renew", self.text)

    @pytest.mark.essential
    def test_a_vote_that_must_be_signed(self) -> None:
        """§8.4 no button gives it, and the command that does stands there"""
        key = base64.b64encode(bytes(32)).decode()
        self.swarm.join("kim").register(capabilities=["person"], public_key=key)
        proposal = self.ann.propose("release it", algorithm="byzantine", f=0, electorate=["kim"])["id"]
        self.open(f"votes/{proposal}")
        self.sees(f"moai-flow vote {proposal} for --key FILE --agent kim")
        self.assertFalse(self.browser.find_elements(By.CSS_SELECTOR, "main button"))

    def test_a_vote_that_nobody_has_to_give(self) -> None:
        """§8.5 who is asked reads that something is written without it, too"""
        proposal = self.ann.propose(
            "red?", about={"state_key": "colour", "revision": 0}, on_approval=[{"state_key": "colour", "value": "red"}],
            fallback="lww")
        self.open(f"votes/{proposal['id']}")
        self.sees("the proposed values are resolved by last writer wins and written")

    def test_what_votes_have_decided(self) -> None:
        """§8.5 what an approval or a fallback wrote, and why another approval wrote nothing"""
        about = {"state_key": "plan", "revision": self.ann.state.set("plan", "none").revision}
        proposals = [
            self.ann.propose(plan, about=about, on_approval=[{"state_key": "plan", "value": plan}], electorate=["ben"])
            for plan in ["first", "second"]]
        for proposal in proposals:
            self.ben.vote(proposal["id"], "for")
        about = {"state_key": "colour", "revision": 0}
        proposal = self.ann.propose(
            "red?", about=about, on_approval=[{"state_key": "colour", "value": "red"}], fallback="lww", timeout_ms=100)
        self.swarm.proposal(proposal["id"], wait_ms=20_000)
        self.open()
        changed = "Approved, but nothing was written: plan is at revision"
        for words in ["Approved, and wrote plan", changed, "red? · Timed out, and wrote colour"]:
            self.sees(words)
        self.open("conflicts")
        self.sees("plan is at revision")
        self.sees("Resolved\nTimed out, and wrote colour")
        self.browser.execute_script("document.querySelector('main li:last-child a').click()")
        self.sees("Proposal by ann")
        self.sees(changed)
        self.open(f"votes/{proposal['id']}")
        self.sees("Timed out, and wrote colour")

    @pytest.mark.essential
    def test_mail_for_who_sees_no_log(self) -> None:
        """§9.6 it stands there until it is read"""
        kim = self.swarm.join("kim")
        kim.register(capabilities=["person"])
        self.ann.send("kim", "Why did I stop? The disk is full.")
        admin = self.hub.admin()
        self.addCleanup(admin.close)
        made = admin._call("POST", "/v1/tokens", {"role": "agent", "agent": "kim"}, key=None, has="token")
        self.open("messages", name=None)
        self.sees("Sign in")
        self.field("[name=token]").send_keys(made["token"], Keys.ENTER)
        self.sees("The disk is full.")
        self.press("Mark all as read")
        eventually(lambda: "The disk is full." not in self.text)
        self.assertEqual(list(admin.swarm().join("kim").inbox()), [])

    def test_mail_that_came_with_a_finished_task(self) -> None:
        """§9.4 with the answers to it, and in the search"""
        lease = self.ann.take(self.ann.add_task("write the parser")["id"])
        self.ann.complete(lease.token, messages=[{"to": "ben", "body": "It has 42 rules."}])
        self.open("messages")
        self.sees("It has 42 rules.")
        self.ben.reply(self.ben.receive()[0], "Is one of them new?")
        self.sees("Is one of them new?")
        self.assertEqual(len(self.browser.find_elements(By.CSS_SELECTOR, "main article")), 1)
        self.open("search/rules")
        self.sees("Results for")
        self.sees("It has 42 rules.")

    def test_a_long_value_stays_where_it_was_scrolled_to(self) -> None:
        self.ann.state.set("plan", [f"step {number}" for number in range(100)])
        self.open("state/key/plan")
        self.sees("step 99")
        self.browser.execute_script("document.querySelector('pre').scrollTop = 500")
        self.ann.state.set("plan", [f"step {number}" for number in range(101)])
        self.sees("step 100")
        self.assertEqual(self.browser.execute_script("return document.querySelector('pre').scrollTop"), 500)

    def test_another_value_begins_at_its_beginning(self) -> None:
        """Though the one before was scrolled, and being edited"""
        for number in range(2):
            self.ann.state.set(f"plan/{number}", [f"step {number}.{step}" for step in range(100)])
        self.open("state/key/plan%2F0")
        self.press("Edit value")
        self.browser.execute_script("document.querySelector('pre').scrollTop = 500")
        self.browser.execute_script("location.hash = '#/state/key/plan%2F1'")
        self.sees("step 1.99")
        shown = "return [document.querySelector('pre').scrollTop, document.querySelector('details').open]"
        self.assertEqual(self.browser.execute_script(shown), [0, False])

    def test_a_proxy_whose_hub_is_away(self) -> None:
        """It is said above the view, which stays"""
        self.open("tasks")
        self.field("[data-focus='new task']").send_keys("tidy up", Keys.TAB)
        self.browser.execute_script("""
            window.real = fetch;
            window.fetch = async () => new Response("<h1>Bad Gateway</h1>", {status: 502});""")
        self.ann.add_task("write the parser")
        self.sees("The hub is not responding")
        self.assertEqual(self.field("[data-focus='new task']").get_property("value"), "tidy up")
        self.browser.execute_script("window.fetch = real")
        eventually(lambda: "The hub is not responding" not in self.text)

    @pytest.mark.essential
    def test_a_deed_without_an_answer_is_done_once(self) -> None:
        """§10.1 the page says that it waits for another press, also when the hub is back, and sends the same key"""
        self.open("tasks")
        field = self.field("[data-focus='new task']")
        self.browser.execute_script(LOSE_ANSWER)
        field.send_keys("tidy up", Keys.ENTER)
        self.sees("Try again: the action is applied only once")
        self.hub.kill()
        self.sees("The hub is not responding")
        self.hub.start()
        eventually(lambda: "The hub is not responding" not in self.text)
        self.sees("Try again: the action is applied only once")
        field.send_keys(Keys.ENTER)
        self.sees("Ready\n1")
        self.assertNotIn("Try again", self.text)
        self.assertEqual(len(list(self.swarm.tasks())), 1)

    @pytest.mark.essential
    def test_the_same_words_are_another_deed_later(self) -> None:
        """§10.1 though no answer came to the first one"""
        self.open("messages")
        for answers in [1, 2]:
            self.field("[data-focus='message to']").send_keys("ben")
            field = self.field("[data-focus='message text']")
            self.browser.execute_script(LOSE_ANSWER)
            field.send_keys("yes", Keys.ENTER)
            self.sees("No response from the hub")
            self.sees("Live updates paused")
            self.press("Discard input and resume")
            eventually(lambda: "Live updates paused" not in self.text)
            self.assertEqual([message["body"] for message in self.ben.inbox()], ["yes"] * answers)

    def test_the_moment_that_was_chosen_last(self) -> None:
        """Though the answer about another comes late; and it is no first one that has others before it"""
        for number in range(202):
            self.ann.state.set("plan", f"version {number}")
        self.open("state/key/plan")
        self.sees("199 writes ago")
        self.sees("Load older")
        self.assertEqual(len(self.browser.find_elements(By.CSS_SELECTOR, "main li")), 200)
        self.browser.execute_script("""
            const real = fetch;
            window.fetch = async (path, options) => {
              const answer = await real(path, options);
              if (path.includes("at=") && !window.go) await new Promise((resolve) => { window.go = resolve; });
              return answer;
            };
            const slider = document.querySelector("[type=range]");
            for (const place of [3, 5]) {
              slider.value = place;
              slider.dispatchEvent(new Event("input"));
            }""")
        eventually(lambda: self.browser.execute_script("return !!window.go"))
        self.browser.execute_async_script("go(); setTimeout(arguments[0], 100)")
        moment = "return document.querySelector('[aria-live] pre')?.textContent"
        eventually(lambda: self.browser.execute_script(moment) == "version 7")
        self.press("Load older")
        self.sees("ann: version 0")

    def test_the_way_to_the_content_and_back(self) -> None:
        """A view stays when its head is skipped, and who comes back to it is where he was"""
        self.ann.add_plan([{"name": str(number), "payload": f"step {number}"} for number in range(60)])
        self.open("tasks")
        self.sees("step 59")
        self.press("Skip to content")
        self.assertEqual(self.browser.execute_script("return document.activeElement.id + location.hash"), "main#/tasks")
        self.browser.execute_script("document.querySelector('.rows li:nth-of-type(50)').scrollIntoView()")
        top = self.browser.execute_script("return scrollY")
        self.assertGreater(top, 1000)
        self.browser.execute_script("document.querySelector('.rows li:nth-of-type(50) a').click()")
        self.sees("created the task")
        self.assertEqual(self.browser.execute_script("return scrollY"), 0)
        self.browser.back()
        self.sees("step 59")
        eventually(lambda: self.browser.execute_script("return scrollY") == top)

    def test_a_double_click_opens_a_view_at_its_beginning(self) -> None:
        """Though the hub takes a while"""
        self.ann.add_plan([{"payload": f"step {number}"} for number in range(60)])
        self.ann.state.batch([{"state_key": f"n/{number}", "value": number} for number in range(150)])
        self.open("tasks")
        self.sees("step 59")
        self.browser.execute_script("""
            scrollTo(0, 2000);
            const real = fetch;
            window.fetch = async (path, options) => {
              await new Promise((resolve) => setTimeout(resolve, 300));
              return real(path, options);
            };""")
        ActionChains(self.browser).double_click(self.browser.find_element(By.LINK_TEXT, "State")).perform()
        self.sees("n/149")
        self.assertEqual(self.browser.execute_script("return scrollY"), 0)

    def test_a_second_click_before_the_hashchange_event_opens_a_view_at_its_beginning(self) -> None:
        self.ann.add_plan([{"payload": f"step {number}"} for number in range(60)])
        self.ann.state.batch([{"state_key": f"n/{number}", "value": number} for number in range(150)])
        self.open("tasks")
        self.sees("step 59")
        self.browser.execute_script("scrollTo(0, 2000); location.hash = '#/state'; document.body.click()")
        self.sees("n/149")
        self.assertEqual(self.browser.execute_script("return scrollY"), 0)

    def test_the_keyboard_stays_with_who_types(self) -> None:
        """Though the view comes meanwhile to which he was going"""
        self.open()
        self.sees("Agents")
        self.browser.execute_script("""
            const real = fetch;
            window.fetch = async (path, options) => {
              await new Promise((resolve) => setTimeout(resolve, 500));
              return real(path, options);
            };""")
        self.press("Tasks")
        field = self.field("[type=search]")
        self.types("pars")
        self.sees("All priorities")
        self.types("er")
        self.assertEqual(field.get_property("value"), "parser")
        self.types(Keys.ENTER)
        self.sees("Results for “parser”")
        self.assertEqual(self.browser.execute_script("return document.activeElement.id"), "main")

    def test_the_keyboard_stays_at_its_link(self) -> None:
        """And not at the first one that leads to the same place"""
        self.ann.send("ben", "are you there?")
        self.open()
        self.sees("are you there?")
        link = "[...document.querySelectorAll('main .rows a')].find((one) => one.textContent === 'ann')"
        self.browser.execute_script(f"{link}.focus()")
        self.ben.add_task("write the parser")
        self.sees("ben added #1 write the parser")
        self.assertTrue(self.browser.execute_script(f"return document.activeElement === {link}"))

    def test_a_press_counts_while_the_swarm_is_at_work(self) -> None:
        """What is pressed stays until it is let go, and then the view goes on"""
        self.ann.add_task("write the parser")
        self.open("tasks")
        self.sees("write the parser")
        # By position, because a redraw may replace the link before the press.
        x, y = self.browser.execute_script("""
            const {x, y} = document.querySelector("main a.task").getBoundingClientRect();
            return [Math.round(x + 10), Math.round(y + 8)];""")
        mouse = ActionChains(self.browser)
        mouse.w3c_actions.pointer_action.move_to_location(x, y).pointer_down()
        mouse.perform()
        self.ann.add_task("write the tests")
        # Waits until there is something to draw. A load that ended earlier in the press is waiting too.
        self.browser.execute_script("performance.clearResourceTimings()")
        eventually(lambda: self.browser.execute_script("return performance.getEntriesByType('resource').length"))
        mouse.pause(0.5).release().perform()
        self.sees("created the task")
        self.press("Tasks")
        self.sees("write the tests")

    def test_a_refusal_is_in_sight(self) -> None:
        """Wherever the button was that was pressed"""
        for number in range(60):
            self.ann.lock(f"src/{number}.py")
        self.open()
        self.sees("src/59.py")
        self.browser.execute_script("""
            const real = fetch;
            window.fetch = (path, options) => path.endsWith("/release") ?
                Promise.resolve(Response.json({code: "not_yours", detail: "That is not yours."}, {status: 403})) :
                real(path, options);
            const last = [...document.querySelectorAll("main button")].at(-1);
            last.scrollIntoView();
            last.click();""")
        self.sees("That is not yours.")
        place = self.browser.find_element(By.ID, "banner").rect
        scrolled = self.browser.execute_script("return scrollY")
        self.assertGreater(scrolled, 500)
        self.assertGreaterEqual(place["y"], scrolled)
