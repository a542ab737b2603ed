"""Runs Examples/Python/fill_report.py, with a browser as the person."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from harness import ROOT
from page_browser import PageTestCase
from real_hub import eventually


@pytest.mark.slow
class ReportExampleTests(PageTestCase):
    @pytest.mark.essential
    def test_agents_and_a_person_lose_nothing_and_invalid_merges_are_refused(self):
        command = [sys.executable, ROOT / "Examples/Python/fill_report.py", self.url]
        example = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.addCleanup(example.communicate)
        self.addCleanup(example.kill)
        self.assertRegex(example.stdout.readline(), "^refused: .*/reviewers")
        view = example.stdout.readline().strip().partition("#/")[2]
        (key,) = self.swarm.state.keys()
        eventually(lambda: len(self.swarm.state.value(key)["findings"]) == 3)

        self.open(view)
        self.press("Edit value")
        mine = json.loads(self.field("textarea").get_attribute("value"))
        mine["title"] = "Launch"
        mine["findings"][0]["comment"] = "Check the sources."
        mine["reviewers"] = ["ann", "kim"]
        self.enter("textarea", json.dumps(mine, indent=2))
        self.ben.state.edit(key, {"op": "set", "path": "/reviewers", "old": ["ann", "bob"], "value": ["ann", "ben"]})
        eventually(lambda: self.swarm.state.value(key)["tokens"] > mine["tokens"])
        self.press("Save")
        self.sees("schema, so nothing was")
        self.sees("/reviewers")
        self.browser.save_screenshot(str(Path(os.environ["PAGE_PICTURES"], "schema-violation.png")))
        self.assertEqual(json.loads(self.field("textarea").get_attribute("value")), mine)
        self.assertEqual(self.swarm.state.value(key)["title"], "Draft")

        self.enter("textarea", json.dumps(mine | {"reviewers": ["ann", "bob"]}))
        self.press("Save")
        eventually(lambda: self.swarm.state.value(key)["title"] == "Launch")
        # Each agent edits again, with a model that does not know the comment.
        saved = self.swarm.state.value(key)
        eventually(lambda: all(
            now["checked_pages"] > then["checked_pages"]
            for now, then in zip(self.swarm.state.value(key)["findings"], saved["findings"], strict=True)))
        self.enter("textarea", self.field("textarea").get_attribute("value").replace('"open"', '"done"'))
        self.press("Save")

        summary = example.stdout.readline()
        self.assertEqual(example.wait(60), 0)
        edits, pages, tokens = map(int, re.findall(r"\d+", summary))
        report = self.swarm.state.value(key)
        self.assertEqual((pages, tokens, report["tokens"]), (edits, 100 * edits, 100 * edits))
        self.assertEqual((report["title"], report["reviewers"]), ("Launch", ["ann", "ben"]))
        self.assertEqual(report["findings"][0]["comment"], "Check the sources.")
        self.assertGreater(report["updated_at"], mine["updated_at"])
