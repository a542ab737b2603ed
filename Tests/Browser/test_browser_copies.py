"""Runs the TypeScript client and Examples/Browser in Chromium, from another origin than the hub's."""

import json
import os
import re
import subprocess
import sys
import urllib.parse
from typing import Any

import pytest
from browser_client import HOLD_EDITS, ROOT, BrowserClientTestCase
from page_browser import HOSTILE_LINE, Keys
from real_hub import eventually

# Calls the body of an async function with `hub` and `me`, on a page without crypto.randomUUID, as over plain HTTP.
WITH_CLIENT = """
    const [url, token, done] = arguments;
    delete Crypto.prototype.randomUUID;
    import("/clients/typescript/dist/index.js").then(async ({Hub}) => {
      const hub = new Hub(url, {token});
      const me = hub.swarm().join("kim");
      BODY
    }).then(done, error => done(String(error)));"""


class BrowserCopyTests(BrowserClientTestCase):
    def load_example(self, token: str, **more: str) -> None:
        settings = urllib.parse.urlencode({"hub": self.url, "token": token, "name": "kim", **more})
        self.browser.get(f"{self.origin}/Examples/Browser/#{settings}")

    def open_example(self, plan: dict[str, Any]) -> None:
        self.start_hub("--allow-origin", self.origin)
        for policy in json.loads((ROOT / "Examples/Browser/settings.json").read_text())["policies"]:
            self.swarm.set_policy(policy)
        self.swarm.join("ann").state.merge("plan", plan)
        self.load_example(self.token("kim"))
        self.sees("Connected.")

    def start_agent(self, name: str) -> None:
        command = [sys.executable, "-B", ROOT / f"Examples/Browser/{name}.py", self.url]
        environment = {**os.environ, "MOAI_FLOW_TOKEN": self.token(name)}
        agent = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)
        self.addCleanup(agent.communicate)
        self.addCleanup(agent.kill)
        self.assertIn("waiting for", agent.stdout.readline())

    def value_of(self, selector: str) -> str:
        return self.browser.execute_script("return document.querySelector(arguments[0]).value", selector)

    def run_client(self, body: str) -> Any:
        self.start_hub("--allow-origin", self.origin)
        self.browser.get(f"{self.origin}/Examples/")
        return self.browser.execute_async_script(WITH_CLIENT.replace("BODY", body), self.url, self.token("kim"))

    def test_a_person_types_while_one_agent_streams_and_another_ticks_the_list(self) -> None:
        self.open_example({"title": "Launch", "notes": "Ship Friday."})
        for name in ["writer", "checker"]:
            self.start_agent(name)
        self.enter("#new-todo", HOSTILE_LINE)
        self.types(Keys.ENTER)
        self.field("#notes")
        self.browser.execute_script("notes.setSelectionRange(5, 5)")
        for typed, streamed in [("on ", "start"), ("next ", "customer")]:
            eventually(lambda streamed=streamed: streamed in self.value_of("#notes"))
            self.types(typed)

        eventually(lambda: self.texts("#todos li:has(:checked)") == [HOSTILE_LINE])
        report = self.swarm.state.sync("plan", all=True)
        self.assertEqual(sorted(report["responders"]), ["checker", "kim", "writer"])
        notes = self.swarm.state.value("plan")["notes"]
        self.assertRegex(notes, rf"^Ship on next Friday\.\n\n{re.escape(HOSTILE_LINE)}: start with [a-z, ]+ ask for\.$")
        self.assertEqual(self.value_of("#notes"), notes)
        self.assertEqual(self.texts("#editor :is(img, script)"), [])
        self.nothingWentWrong()

    @pytest.mark.slow
    def test_the_picture_of_the_guide(self) -> None:
        """Copy the result to docs/browser.png."""
        self.open_example({})
        size = {"width": 660, "height": 630, "deviceScaleFactor": 1, "mobile": False}
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)
        self.addCleanup(self.browser.execute_cdp_cmd, "Emulation.clearDeviceMetricsOverride", {})
        for name in ["writer", "checker"]:
            self.start_agent(name)
        self.types(Keys.TAB, "Launch plan", Keys.TAB, Keys.TAB, "We ship on Friday.")
        eventually(lambda: self.swarm.state.value("plan").get("notes") == "We ship on Friday.")
        self.field("#new-todo")
        self.types("Pricing page", Keys.ENTER, "Announcement", Keys.ENTER)
        self.field("#notes")
        self.types(" Kim asks legal about the")
        eventually(lambda: self.value_of("#notes").count("works,") == 2)
        self.browser.save_screenshot(f"{os.environ['PAGE_PICTURES']}/browser.png")
        self.assertEqual(self.texts("#todos li:has(:checked)")[0], "Pricing page")

    @pytest.mark.essential
    def test_an_observer_follows_the_page_in_two_tabs_but_cannot_type(self) -> None:
        self.open_example({"notes": "Ship"})
        token = self.token(None)
        tabs = []
        for _ in range(2):
            tabs.append(self.open_window("tab"))
            self.load_example(token, watch="")
            self.sees("Connected.")
        self.field("#notes")
        self.types("x")
        self.swarm.join("ann").state.merge("plan", {"notes": "Ship Friday"}, base=self.swarm.state.read("plan"))
        for tab in tabs:
            self.browser.switch_to.window(tab)
            eventually(lambda: self.value_of("#notes") == "Ship Friday")
        self.assertEqual(self.swarm.state.sync("plan", all=True)["responders"], ["kim"])
        self.nothingWentWrong()

    @pytest.mark.essential
    def test_a_conflict_is_shown_and_can_be_settled(self) -> None:
        todos = [{"id": "a", "text": "Write the announcement", "status": "done"}]
        self.open_example({"title": "Draft", "todos": todos, "notes": "Done: Write the announcement\n"})
        self.browser.execute_script(HOLD_EDITS)
        self.enter("#title", "Launch on Friday")
        self.swarm.join("ann").state.update("plan", lambda plan: {**plan, "title": "Release on Monday"})
        self.browser.execute_script("release()")
        self.sees('Your edit of /title conflicts with an edit by ann.\nYours: "Launch on Friday"')
        self.assertEqual(self.value_of("#title"), "Release on Monday")
        self.press("Use mine")
        eventually(lambda: self.value_of("#title") == "Launch on Friday" and not self.texts("#conflicts li"))

    def test_use_mine_settles_a_refused_run_that_has_grown(self) -> None:
        self.open_example({"title": "Wait 30 seconds"})
        # The page's clock stands still, so the run does not end on a slow machine.
        self.evaluate(HOLD_EDITS + "const now = performance.now(); let n = 0; performance.now = () => now + n++;")
        self.field("#title")
        self.browser.execute_script("title.setSelectionRange(5, 7)")
        self.types("9")
        self.swarm.join("ann").state.update("plan", lambda _: {"title": "Wait 60 seconds"})
        self.browser.execute_script("release()")
        self.sees("Use mine")
        self.types("0")
        eventually(lambda: ["90" in text for text in self.texts("#conflicts li")] == [True])
        self.assertEqual(self.value_of("#title"), "Wait 60 seconds")
        self.browser.refresh()
        self.sees("Use mine")
        self.browser.save_screenshot(f"{os.environ['PAGE_PICTURES']}/browser-conflict.png")
        self.press("Use mine")
        eventually(lambda: self.value_of("#title") == "Wait 90 seconds" and not self.texts("#conflicts li"))
        self.assertEqual(list(self.swarm.state.conflicts()), [])

    @pytest.mark.essential
    def test_the_page_outlasts_a_restart_and_closes_its_copy_when_it_is_reloaded(self) -> None:
        self.open_example({"title": "Draft"})
        self.hub.kill()
        self.enter("#title", "Launch")
        self.hub.start()
        self.sees("Saved.")
        self.assertEqual(self.swarm.state.value("plan"), {"title": "Launch"})
        self.browser.refresh()
        self.sees("Connected.")
        self.assertEqual(len(self.swarm.state.sync("plan", all=True)["copies"]), 1)

    def test_a_hub_refuses_the_page_by_default(self) -> None:
        self.start_hub()
        self.load_example(self.token("kim"))
        self.sees(f"serve --allow-origin {self.origin}")
        self.assertEqual(self.swarm.state.sync("plan")["copies"], [])

    def test_the_page_needs_a_valid_token(self) -> None:
        self.start_hub("--allow-origin", self.origin)
        self.load_example("wrong")
        self.sees("Cannot connect: 401 unauthorized")

    @pytest.mark.slow
    def test_other_calls_work_in_a_page(self) -> None:
        results = self.run_client("""
            await me.state.increment("a/b", 2);
            await me.tasks.add("work");
            const [task] = await me.tasks.claim();
            await me.tasks.complete(task.lease.token);
            await me.locks.release((await me.locks.acquire({names: ["deploy"], leaseMs: 60_000})).token);
            const controller = new AbortController();
            const claim = me.tasks.claim({waitMs: Infinity, signal: controller.signal}).catch(error => error.name);
            controller.abort();
            const {value: {changes}} = await me.state.follow().next();
            return [task.payload, changes[0].stateKey, await claim];""")
        self.assertEqual(results, ["work", "a/b", "AbortError"])

    @pytest.mark.slow
    def test_features_that_a_browser_lacks_give_clear_errors(self) -> None:
        *needs_node, dots = self.run_client("""
            const calls = [
              Hub.open("data"), me.work(() => {}), me.locks.hold({names: ["a"]}, () => {}), me.state.delete("..")];
            return (await Promise.allSettled(calls)).map(each => each.reason.message);""")
        features = ["Hub.open", "work", "locks.hold without a scope"]
        self.assertEqual(needs_node, [f"{name} needs Node, and is not available in a browser" for name in features])
        self.assertIn('cannot send the name "." or ".."', dots)
