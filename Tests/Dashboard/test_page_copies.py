"""Tests how the dashboard shows the edits of synchronized copies, and edits that were lost."""

import datetime
import itertools
import json
import os
import urllib.request
from typing import Any

import pytest
from page_browser import HOSTILE, HOSTILE_LINE, PageTestCase
from real_hub import eventually

STREAM = "00000000000000aa"
REMEDY = " Use a document, so that concurrent edits are merged or kept for review."


def put(field: str, value: Any) -> dict[str, Any]:
    return {"op": "put", "field": field, "value": value}


def replace(path: str, old: Any, new: Any) -> list[dict[str, Any]]:
    return [{"path": path, "old": old, "new": new}]


class Copy:
    """A copy that receives no updates, so each of its edits is concurrent with all writes since it opened."""

    def __init__(self, test: "CopyTestCase", agent: str, key: str) -> None:
        self.test = test
        self.agent = agent
        self.id = f"{next(test.copy_numbers):016x}"
        self.number = 0
        test.post("/copies/open", {"agent_id": agent, "stream": STREAM,
                                   "copies": [{"copy_id": self.id, "state_key": key}]})
        self.base = test.cursor()

    def send(self, edit: dict[str, Any], **request: Any) -> None:
        self.number += 1
        self.test.post(f"/copies/{self.id}/edits",
                       {"agent_id": self.agent, "edits": [{"n": self.number, **edit}], **request})

    def perform(self, *operations: dict[str, Any], age_ms: int = 0) -> None:
        self.send({"ops": operations, "base": self.base, "age_ms": age_ms})

    def patch(self, steps: list[dict[str, Any]], **fields: Any) -> None:
        self.send({"patch": steps, **fields}, base=self.base)

    def close(self) -> None:
        self.test.post("/copies/close", {"agent_id": self.agent, "copies": [self.id]})


class CopyTestCase(PageTestCase):
    maxDiff = None

    def setUp(self) -> None:
        super().setUp()
        self.api = f"http://127.0.0.1:{self.hub.port}/v1/swarms/default"
        self.copy_numbers = itertools.count(1)
        request = urllib.request.Request(
            f"{self.api}/copies/events?version=2&stream={STREAM}&heartbeat_ms=1000",
            headers={"Accept": "text/event-stream"})
        self.stream = urllib.request.urlopen(request, timeout=30)
        self.addCleanup(self.stream.close)
        self.stream.readline()
        self.ann.state.set("plan", {"owner": "nobody", "due": "Friday"}, type="map")

    def get(self, path: str) -> Any:
        with urllib.request.urlopen(self.api + path) as response:
            return json.load(response)

    def cursor(self) -> str:
        return "{epoch}-{revision}".format(**self.get(""))

    def watch(self, view: str, words: str) -> None:
        self.open(view)
        self.sees(words)

    def shows(self, *sentences: str) -> None:
        """Checks the view's rows, oldest first, as they arrived live and again as the log route lists them."""
        for reload in [lambda: None, self.browser.refresh]:
            reload()
            try:
                eventually(lambda: self.texts("main .sentence")[::-1] == list(sentences), 15)
            except AssertionError:
                self.assertEqual(self.texts("main .sentence")[::-1], list(sentences))
        self.assertNotIn("replica", self.text)

    def screenshot(self, name: str) -> None:
        self.browser.set_window_size(1280, 900)
        self.browser.save_screenshot(f"{os.environ['PAGE_PICTURES']}/{name}.png")


@pytest.mark.slow
class LostEditTests(CopyTestCase):
    @pytest.mark.essential
    def test_each_lost_edit_of_a_copy_names_the_key_and_both_agents(self) -> None:
        self.watch("conflicts", "No conflicts found")
        later, older, mixed, remover, patcher, namesake = (
            Copy(self, agent, "plan") for agent in ["ben", "cat", "dan", "eve", "fay", "ann"])
        self.ann.state.put("plan", "due", "Monday")
        remover.perform({"op": "remove_field", "field": "due"})
        older.perform(put("due", "Sunday"), age_ms=60_000)
        self.ann.state.put("plan", "owner", "ann")
        later.perform(put("owner", "ben"))
        patcher.patch(replace("/owner", "nobody", "fay"), overwrites=True)
        self.ann.state.put("plan", "size", 1)
        mixed.perform(put("size", 2), put("colour", "red"), age_ms=60_000)
        self.ann.state.put("plan", "team", "web")
        namesake.perform(put("team", "api"))
        self.shows(*(sentence + REMEDY for sentence in [
            "eve's removal from a copy of plan was ignored, because ann wrote there concurrently",
            "cat's edit of a copy of plan had no effect: ann wrote there concurrently, and the later edit wins",
            "ben's edit of a copy of plan overwrote a concurrent write by ann",
            "fay's edit of a copy of plan overwrote a concurrent write by ben at /owner",
            ("dan's edit of a copy of plan and a concurrent write by ann changed the same part, "
             "so the earlier change was lost"),
            "ann's edit of a copy of plan overwrote a concurrent write by another writer named ann",
        ]))
        self.assertEqual(
            self.swarm.state.value("plan"),
            {"due": "Monday", "owner": "fay", "size": 1, "colour": "red", "team": "api"})
        self.screenshot("lost-edits")
        self.nothingWentWrong("agents/kim")

    def test_one_plain_write_can_lose_edits_in_several_ways(self) -> None:
        self.watch("conflicts", "No conflicts found")
        base = self.get("")["revision"]
        self.ben.state.put("plan", "owner", "ben")
        self.ben.state.put("plan", "due", "Monday")
        self.ann.state.delete("plan", base=base)
        self.ann.state.set("plan", {"owner": "ann"}, base=base)
        self.shows(
            "ann's deletion of plan was ignored, because ben wrote there concurrently" + REMEDY,
            "ann overwrote a concurrent write to plan by ben "
            "ann's removal from plan was ignored, because ben wrote there concurrently" + REMEDY)

    def test_a_delta_that_overwrote_a_write_is_listed(self) -> None:
        self.watch("conflicts", "No conflicts found")
        base = self.cursor()
        self.ann.swarm.join("ben").state.put("plan", "owner", "ben")
        later = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1)
        delta = {"n": 1, "base": base, "previous_hash": "0" * 16, "timestamp": later.isoformat(timespec="milliseconds"),
                 "ops": [{"state_key": "plan", "ops": [put("owner", "cat")]}]}
        self.post("/replicas/00000000000000bb/deltas", {"agent_id": "cat", "deltas": [delta]})
        self.shows("cat's edit of plan overwrote a concurrent write by ben" + REMEDY)
        self.go("history?agent=cat")
        self.shows('cat wrote plan: owner = "cat" · Conflict')

    @pytest.mark.essential
    def test_keys_and_values_stay_text(self) -> None:
        self.ann.state.set(HOSTILE_LINE, {}, type="map")
        copy = Copy(self, "ben", HOSTILE_LINE)
        self.ann.state.put(HOSTILE_LINE, HOSTILE_LINE, 1)
        copy.perform(put(HOSTILE_LINE, HOSTILE))
        copy.perform({"op": "increment", "by": 1})
        for view, words in [("conflicts", "overwrote"), ("history", "edited a copy of <img")]:
            self.watch(view, words)
            self.sees("had an edit of a copy of <img")
            self.assertNoInjection()


class RejectedEditTests(CopyTestCase):
    @pytest.mark.essential
    def test_rejected_edits_are_listed_and_can_be_settled(self) -> None:
        self.watch("conflicts", "No conflicts found")
        copy = Copy(self, "ben", "plan")
        self.ann.state.put("plan", "owner", "ann")
        copy.patch(replace("/owner", "nobody", "ben"))
        copy.base = self.cursor()
        copy.patch(replace("/due", "Friday", "Monday"), follows_rejected=True)
        copy.perform({"op": "increment", "by": 1})
        copy.patch([{"path": "", "old": {"owner": "ann", "due": "Friday"}}])
        second, first = (kept["id"] for kept in self.get("/conflicts")["conflicts"])
        unmerged = "ben could not merge an edit of a copy of plan at"
        self.shows(
            f"{unmerged} /owner, because of a concurrent write by ann · Conflict {first}",
            f"{unmerged} /due, because it builds on a refused edit · Conflict {second}",
            "ben had an edit of a copy of plan refused: plan: it holds a map, this writes a counter; a key's type is "
            "fixed when it is made",
            "ben had an edit of a copy of plan refused: an edit cannot remove the key; delete it instead")
        self.screenshot("rejected-edits")
        self.press(f"Conflict {second}")
        self.sees("The edit builds on an earlier edit of the same copy, which was refused.")
        self.screenshot("follows-rejected")
        self.press("Use all written")
        self.sees(f"kim settled conflict {second}")
        self.assertEqual(self.swarm.state.value("plan"), {"owner": "ann", "due": "Monday"})
        self.nothingWentWrong("agents/kim")


class ActivityTests(CopyTestCase):
    @pytest.mark.slow
    def test_history_shows_the_edits_of_copies_without_their_bookkeeping(self) -> None:
        self.watch("history?agent=ben", "ben joined")
        copy = Copy(self, "ben", "plan")
        copy.patch(replace("/due", "Friday", "Monday"))
        copy.perform(put("owner", "ben"))
        copy.close()
        self.shows("ben joined", "ben edited a copy of plan at /due", 'ben edited a copy of plan: owner = "ben"')

        Copy(self, "ben", "plan")
        self.stream.close()
        eventually(lambda: any(entry["agent_id"] == "journal" for entry in self.get("/log")["entries"]))
        self.watch("history", "ann joined")
        self.assertEqual(len(self.texts("main .sentence")), 5)
        self.screenshot("copy-history")
        self.press("Revert…")
        self.sees("nobody")
        self.nothingWentWrong("agents/kim")
