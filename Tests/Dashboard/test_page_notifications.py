"""Tests the dashboard's attention count and browser notifications."""

import urllib.parse

import pytest
from page_browser import HOSTILE, PageTestCase
from real_hub import eventually

pytestmark = pytest.mark.slow

# Records notifications in localStorage, so that one tab can see those of a hidden tab.
RECORDER = """
    window.Notification = class extends EventTarget {
      static get permission() { return localStorage.permission ?? "default"; }
      static async requestPermission() { return localStorage.permission ??= "granted"; }
      constructor(title, {body}) {
        super();
        localStorage.shown = JSON.stringify([...JSON.parse(localStorage.shown ?? "[]"), `${title}: ${body}`]);
        window.lastNotification = this;
      }
      close() {}
    };"""


class NotificationTests(PageTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.record()

    def record(self) -> None:
        self.browser.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": RECORDER})

    def shown(self) -> list[str]:
        return self.browser.execute_script("return JSON.parse(localStorage.shown ?? '[]')")

    def counts(self, count: int) -> None:
        """Waits until the title has the count, and checks the navigation and the favicon."""
        eventually(lambda: self.browser.title.startswith(f"({count}) ") if count else "(" not in self.browser.title, 15)
        self.assertEqual(self.texts("#nav-overview .unread"), [str(count or "")])
        favicon = urllib.parse.unquote(self.browser.execute_script("return document.getElementById('favicon').href"))
        self.assertIn(f">{count}</text>" if count else "<path", favicon)

    def finish_plan(self, name: str) -> None:
        plan = self.post("/tasks/plan", {"agent_id": "ann", "plan": name, "tasks": [{"payload": "step"}]})
        self.ann.complete(self.ann.take(plan["tasks"][0]["id"]).token)

    def test_the_count_follows_questions_failures_and_plans(self) -> None:
        self.finish_plan("before-first-visit")
        self.ann.ask_person("Is this for somebody else?", person="lee")
        self.ann.ask_person("Release it?", choices=["yes"])
        self.open("state")
        self.counts(1)
        self.ben.fail(self.ben.take(self.ann.add_task("parser")["id"]).token, "no", retry=False)
        self.counts(2)
        self.finish_plan("v2")
        self.counts(3)
        self.go("overview")
        self.sees("Plan finished: 1 of 1 done")
        self.assertNoInjection()
        for count, action in [(2, "Dismiss"), (1, "Retry"), (0, "yes")]:
            self.press(action)
            self.counts(count)
        self.assertEqual(self.shown(), [], "notifications are off until the user turns them on")

    def test_each_new_event_notifies_once(self) -> None:
        self.ann.ask_person("Asked before the dashboard was opened")
        self.open("state")
        self.press("Turn on notifications")
        self.sees("Turn off notifications")
        self.counts(1)
        self.ann.ask_person(HOSTILE)
        self.counts(2)
        self.finish_plan("v2")
        self.counts(3)
        self.browser.refresh()
        self.counts(3)
        self.ben.fail(self.ben.take(self.ann.add_task("parser")["id"]).token, "out of memory", retry=False)
        self.counts(4)
        question, *others = self.shown()
        self.assertRegex(question, r"^ann has a question: <img .*⟦U\+202E⟧")
        self.assertEqual(others, ["Plan finished: v2: 1 of 1 done", "Task failed: #2 parser: out of memory"])
        self.browser.execute_script("lastNotification.dispatchEvent(new Event('click'))")
        eventually(lambda: self.texts("h1") == ["parser"])

    def test_a_hidden_tab_notifies_and_a_second_tab_does_not_repeat_it(self) -> None:
        self.ann.ask_person("First?")
        self.open()
        self.press("Turn on notifications")
        self.counts(1)
        hidden = self.browser.current_window_handle
        self.browser.switch_to.new_window("tab")
        self.addCleanup(self.browser.switch_to.window, hidden)
        self.addCleanup(self.browser.close)
        self.record()
        self.open()
        self.counts(1)
        self.ann.ask_person("Second?")
        self.counts(2)
        eventually(self.shown)
        self.assertEqual(self.shown(), ["ann has a question: Second?"])
        self.assertIsNone(self.browser.execute_script("return window.lastNotification ?? null"))

    def test_a_blocked_permission_is_explained(self) -> None:
        self.open()
        self.browser.execute_script("localStorage.permission = 'denied'")
        self.press("Turn on notifications")
        self.sees("Your browser blocks notifications")

    def test_the_title_and_the_header_name_the_project(self) -> None:
        source = """
            const real = fetch;
            window.fetch = (path, options) => path === "/v1/session" ?
                Response.json({needs_token: false, project: "<b>shop"}) : real(path, options);"""
        script = self.browser.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": source})
        self.addCleanup(self.browser.execute_cdp_cmd, "Page.removeScriptToEvaluateOnNewDocument", script)
        self.browser.get(f"{self.url}#/tasks")
        eventually(lambda: self.browser.title == "Tasks \N{EN DASH} <b>shop \N{EN DASH} MoaiFlow")
        self.assertEqual(self.texts("#project strong"), ["<b>shop"])
