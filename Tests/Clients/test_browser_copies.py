"""Runs the TypeScript client and Examples/Browser in Chromium, from another origin than the hub's."""

import os
import subprocess
import sys
import urllib.parse
from typing import Any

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
    def load_example(self, token: str) -> None:
        settings = urllib.parse.urlencode({"hub": self.url, "token": token, "name": "kim"})
        self.browser.get(f"{self.origin}/Examples/Browser/#{settings}")

    def open_example(self, plan: dict[str, Any]) -> None:
        self.start_hub("--allow-origin", self.origin)
        self.swarm.join("ann").state.merge("plan", plan)
        self.load_example(self.token("kim"))
        self.sees("Connected.")

    def start_agent(self) -> None:
        command = [sys.executable, "-B", ROOT / "Examples/Browser/agent.py", self.url]
        environment = {**os.environ, "MOAI_FLOW_TOKEN": self.token("helper")}
        agent = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True)
        self.addCleanup(agent.communicate)
        self.addCleanup(agent.kill)
        self.assertEqual(agent.stdout.readline(), "waiting for to-dos\n")

    def value_of(self, selector: str) -> str:
        return self.browser.execute_script("return document.querySelector(arguments[0]).value", selector)

    def run_client(self, body: str) -> Any:
        self.start_hub("--allow-origin", self.origin)
        self.browser.get(f"{self.origin}/Examples/")
        return self.browser.execute_async_script(WITH_CLIENT.replace("BODY", body), self.url, self.token("kim"))

    def test_the_edits_of_a_person_and_an_agent_both_survive(self) -> None:
        self.open_example({"title": "Launch", "notes": "Agenda\n\nShip Friday.\n"})
        self.enter("#new-todo", HOSTILE_LINE)
        self.types(Keys.ENTER, "Write the announcement", Keys.ENTER)
        eventually(lambda: len(self.swarm.state.value("plan").get("todos", [])) == 2)

        # The agent changes the notes while the person's edit of them is still on its way.
        self.browser.execute_script(HOLD_EDITS)
        self.field("#notes")
        self.browser.execute_script("notes.setSelectionRange(13, 13)")
        self.types("on ")
        self.start_agent()
        self.sees("Changed by helper.")
        self.browser.execute_script("release()")
        eventually(lambda: "Done:" in self.value_of("#notes"))
        self.types("next ")

        notes = f"Done: Write the announcement\nDone: {HOSTILE_LINE}\nAgenda\n\nShip on next Friday.\n"
        eventually(lambda: self.swarm.state.value("plan")["notes"] == notes)
        self.assertEqual(self.value_of("#notes"), notes)
        self.assertEqual(self.texts("#todos li:has(:checked)"), [HOSTILE_LINE, "Write the announcement"])
        self.assertEqual(self.texts("#editor :is(img, script)"), [])
        self.assertEqual(sorted(self.swarm.state.sync("plan", all=True)["responders"]), ["helper", "kim"])
        self.nothingWentWrong()

    def test_a_conflict_is_shown_and_can_be_settled(self) -> None:
        todos = [{"id": "a", "text": "Write the announcement", "done": True}]
        self.open_example({"title": "Draft", "todos": todos, "notes": "Done: Write the announcement\n"})
        self.browser.execute_script(HOLD_EDITS)
        self.enter("#title", "Launch on Friday")
        self.swarm.join("ann").state.update("plan", lambda plan: {**plan, "title": "Launch on Monday"})
        self.browser.execute_script("release()")
        self.sees('Your edit of /title conflicts with an edit by ann.\nYours: "Launch on Friday"')
        self.assertEqual(self.value_of("#title"), "Launch on Monday")
        self.browser.save_screenshot(f"{os.environ['PAGE_PICTURES']}/browser-example.png")
        self.press("Use mine")
        eventually(lambda: self.value_of("#title") == "Launch on Friday" and not self.texts("#conflicts li"))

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

    def test_features_that_a_browser_lacks_give_clear_errors(self) -> None:
        *needs_node, dots = self.run_client("""
            const calls = [
              Hub.open("data"), me.work(() => {}), me.locks.hold({names: ["a"]}, () => {}), me.state.delete("..")];
            return (await Promise.allSettled(calls)).map(each => each.reason.message);""")
        features = ["Hub.open", "work", "locks.hold without a scope"]
        self.assertEqual(needs_node, [f"{name} needs Node, and is not available in a browser" for name in features])
        self.assertIn('cannot send the name "." or ".."', dots)
