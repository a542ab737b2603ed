"""Tests how the dashboard shows typing and streaming."""

import concurrent.futures
import os
from typing import Any

import pytest
from moaiflow import Edit
from page_browser import HOSTILE_LINE, Keys, PageTestCase
from real_hub import eventually

LONG_LINE = "An opening that is long enough for text steps. " * 8

# Moves the time of the log's entries up to a revision back by an hour.
AGE_ENTRIES = """
    const [newest] = arguments;
    const real = fetch;
    window.fetch = async (path, options) => {
      const response = await real(path, options);
      if (!path.includes("/log?") || !path.includes("before=")) return response;
      const page = await response.json();
      for (const entry of page.entries.filter(({revision}) => revision <= newest)) {
        entry.appended_at = new Date(Date.parse(entry.appended_at) - 3600_000).toISOString();
      }
      return Response.json(page);
    };"""

# Records the requests, and holds those for a history until the test calls `release()`.
HOLD_HISTORY = """
    const real = fetch;
    const released = new Promise((resolve) => window.release = resolve);
    window.paths = [];
    window.fetch = async (path, options) => {
      paths.push(path);
      if (path.includes("/history")) await released;
      return real(path, options);
    };"""


class TypingTests(PageTestCase):
    maxDiff = None

    def setUp(self) -> None:
        super().setUp()
        policies = {"policies": [{"pattern": "plan", "merge": {"/title": "text"}}]}
        self.swarm.hub._call("PUT", "/v1/swarms/default", policies, key=None, has="epoch")
        self.post("/state/plan/merge", {"agent_id": "ann", "merge": {"notes": LONG_LINE, "title": "", "state": "new"}})

    def edit(self, agent: str, op: str, path: str, value: Any, key: str = "plan", **fields: Any) -> int:
        body = {"agent_id": agent, "edits": [{"op": op, "path": path, "value": value, **fields}]}
        return self.post(f"/state/{key}/merge", body)["revision"]

    def stream(self, agent: str, *tokens: str) -> list[int]:
        return [self.edit(agent, "append", "/notes", token) for token in tokens]

    def starts_with(self, *rows: str, selector: str = "main .sentence") -> None:
        def shown() -> list[str]:
            # The agents send no heartbeats, so they go offline on a busy machine.
            return [text for text in self.texts(selector) if not text.endswith(("offline", "online"))][:len(rows)]

        try:
            eventually(lambda: shown() == list(rows), 15)
        except AssertionError:
            self.assertEqual(shown(), list(rows))

    def screenshot(self, name: str) -> None:
        self.browser.set_window_size(1280, 1100)
        self.browser.save_screenshot(f"{os.environ['PAGE_PICTURES']}/{name}.png")

    def test_keys_beside_equal_letters_are_shown_as_they_were_typed(self) -> None:
        self.edit("cid", "append", "/title", " two")
        with self.swarm.join("ben").state.copy("plan") as copy:
            place = 0
            for keys in "Ben", " t", "ypes", " o", "n":
                copy.replace_text("/title", place, place, keys).wait()
                place += len(keys)
                self.edit("cid", "append", "/title", "z")
        self.open("state/key/plan")
        eventually(lambda: any(row.endswith(") Ben types on") for row in self.texts(".rows .grow")))

    @pytest.mark.slow
    def test_a_run_is_one_growing_row_of_its_key_and_is_reverted_whole(self) -> None:
        first, last = self.stream("ben", "One", " 🙂")
        self.open("state/key/plan")
        row = "ben typed or streamed into /notes (revisions {}\N{EN DASH}{}) {}"
        self.starts_with(row.format(first, last, "One 🙂"), selector=".rows .grow")
        [last] = self.stream("ben", f" {HOSTILE_LINE}")
        self.sees(f"(revisions {first}\N{EN DASH}{last})")
        self.assertEqual(len(self.texts(".rows .grow")), 2)
        self.assertIn("One 🙂 <img", self.texts(".rows .added")[0])
        self.assertNoInjection()
        self.edit("ben", "set", "", "stays", key="other")
        self.press("Revert…")
        self.sees("Reverting changes 1 key")
        self.screenshot("typing-revert")
        self.press("Revert")
        self.dialogCloses()
        self.assertEqual(self.swarm.state.value("plan")["notes"], LONG_LINE)
        self.assertEqual(self.swarm.state.value("other"), "stays")

    @pytest.mark.slow
    def test_authors_who_alternate_have_one_row_each_until_another_write_to_the_key(self) -> None:
        self.open("history")
        self.sees("No older entries")
        self.stream("ann", "Before")
        for old, new in [("new", "open"), ("open", "done")]:
            self.edit("ben", "set", "/state", new, old=old)
        with self.ben.state.copy("plan") as plan:
            for number, title in enumerate(["S", "Sh", "Sh🙂", "Sh", "Ship"]):
                with plan.edit() as draft:
                    draft.value["title"] = title
                plan.flush()
                self.stream("cat", f" c{number}")
                self.stream("ann", f" a{number}")
        rows = [
            "ann typed or streamed into plan at /notes (5 edits): a0 a1 a2 a3 a4",
            "cat typed or streamed into plan at /notes (5 edits): c0 c1 c2 c3 c4",
            "ben typed or streamed into plan at /title (5 edits): Ship",
            "ben edited plan at /state",
            "ben edited plan at /state",
            "ann edited plan at /notes: Before",
        ]
        self.starts_with(*rows)
        self.screenshot("typing-history")
        self.open("overview")
        self.starts_with(*rows)
        self.go("agents/cat")
        self.starts_with(rows[1])
        self.go("state/key/plan")
        eventually(lambda: self.texts(".rows .added")[:3] == ["a0 a1 a2 a3 a4", "c0 c1 c2 c3 c4", "Ship"], 15)
        self.screenshot("typing-key")
        self.nothingWentWrong("/agents/cat")

    @pytest.mark.slow
    def test_a_long_pause_starts_a_new_row(self) -> None:
        *_, last = self.stream("ann", "a", "b")
        self.stream("ann", "c", "d")
        self.open("votes")
        self.browser.execute_script(AGE_ENTRIES, last)
        self.go("history")
        self.starts_with(*(f"ann typed or streamed into plan at /notes (2 edits): {text}" for text in ["cd", "ab"]))

    @pytest.mark.slow
    def test_a_long_run_hides_no_older_row(self) -> None:
        self.ann.send("ben", "before the run")
        self.open("history")
        self.sees("No older entries")
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda token: self.stream("cat", token), ["x"] * 1300))
        for reload in [lambda: None, self.browser.refresh]:
            reload()
            self.sees(f"cat typed or streamed into plan at /notes (1,300 edits): …{'x' * 119}", 60)
            self.sees("ann messaged ben: before the run")
        requests = self.browser.execute_script("return performance.getEntriesByType('resource').map(({name}) => name)")
        self.assertEqual({"text_steps=true" in name for name in requests if "/log?" in name}, {True})

    @pytest.mark.slow
    def test_a_large_value_is_shown_before_its_history_and_is_explained_on_request(self) -> None:
        self.edit("ann", "set", "", {"text": "A line of a large text.\n" * 45_000}, key="large")
        self.open("votes")
        self.browser.execute_script(HOLD_HISTORY)
        self.go("state/key/large")
        self.sees("too large to edit here")
        self.sees("History\n\nLoading…")
        self.browser.execute_script("release()")
        eventually(lambda: self.texts(".rows .grow"))
        self.assertEqual([path for path in self.browser.execute_script("return paths") if "/explain" in path], [])
        self.press("Show authors")
        self.sees("Written by", 60)
        self.assertEqual(sum(path.endswith("/large") for path in self.browser.execute_script("return paths")), 1)

    @pytest.mark.slow
    def test_an_observer_sees_a_run_as_one_row(self) -> None:
        admin = self.hub.admin()
        self.addCleanup(admin.close)
        made = admin._call("POST", "/v1/tokens", {"role": "observer"}, key=None, has="token")
        self.open(name=None)
        self.field("[name=token]").send_keys(made["token"], Keys.ENTER)
        self.addCleanup(self.browser.delete_all_cookies)
        self.sees("Recent activity")
        ann = admin.swarm().join("ann")
        # The stream starts at the newest entry, so it misses the writes before it has connected.
        eventually(lambda: ann.state.increment("count") and "wrote count" in self.text, 15)
        for token, shown in [("first", "wrote plan"), (" one", "wrote plan"), (" two", "(2 edits): one two")]:
            ann.state.edit("plan", Edit.append("/notes", token))
            self.sees(shown)
