"""Rules 9.42 to 9.45 over raw HTTP: the headers and the edits of a handler, restarted steps, and watched leases."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
from collections.abc import Iterator
from typing import Any

import pytest
from real_hub import RealHub

NUMBERS = itertools.count(1)


class Swarm:
    """A new swarm in which bob holds one task."""

    def __init__(self, hub: RealHub) -> None:
        self.hub = hub
        self.name = f"fences-{next(NUMBERS)}"
        self.ok("PUT", "", agent_id=None)
        self.task = self.ok("POST", "/tasks", payload=1, max_attempts=9)["id"]
        self.token = self.claim()["lease"]["token"]

    def send(self, method: str, path: str, headers: dict[str, str] | None = None, **fields: Any) -> tuple[int, Any]:
        """Sends a request as bob, unless `agent_id` names another agent or is None."""
        body = {"agent_id": "bob", **fields}
        if body["agent_id"] is None:
            del body["agent_id"]
        text = None if method in ("GET", "DELETE") else json.dumps(body)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.hub.port, timeout=120)) as connection:
            all_headers = {"Content-Type": "application/json", **(headers or {})}
            connection.request(method, f"/v1/swarms/{self.name}{path}", text, all_headers)
            response = connection.getresponse()
            return response.status, json.load(response)

    def ok(self, method: str, path: str, headers: dict[str, str] | None = None, **fields: Any) -> Any:
        status, response = self.send(method, path, headers, **fields)
        assert status < 300, response
        return response

    def claim(self) -> Any:
        return self.ok("POST", "/tasks/claim", lease_ms=3_600_000, steps=True)["tasks"][0]

    def unassign(self) -> None:
        self.ok("POST", f"/tasks/{self.task}/unassign", agent_id="kim")

    def value(self, key: str) -> Any:
        return self.send("GET", f"/state/{key}")[1].get("value")

    def append(self, *words: str, scope: dict[str, Any] | None = None, agent: str = "bob") -> int:
        """Appends to the text of `draft` through a new copy, and returns the last edit with an outcome."""
        copy = f"{next(NUMBERS):016x}"
        self.ok("POST", "/copies/open", agent_id=agent, stream=copy, copies=[{"copy_id": copy, "state_key": "draft"}])
        offsets = itertools.accumulate(map(len, words), initial=len(self.value("draft")["text"]))
        edits = [
            {"n": n, "patch": [{"path": "/text", "at": at, "old": "", "new": word}], "rules": {"/text": "text"}}
            | ({"scope": scope} if scope else {})
            for n, (word, at) in enumerate(zip(words, offsets, strict=False), start=1)
        ]
        base = self.ok("POST", f"/copies/{copy}/edits", agent_id=agent, edits=[])["cursor"]
        return int(self.ok("POST", f"/copies/{copy}/edits", agent_id=agent, base=base, edits=edits)["accepted"])


@pytest.fixture(scope="module")
def hub() -> Iterator[RealHub]:
    with contextlib.closing(RealHub()) as hub:
        yield hub


@pytest.fixture
def swarm(hub: RealHub) -> Swarm:
    swarm = Swarm(hub)
    swarm.ok("PUT", "/agents/kim", agent_id=None)
    swarm.ok("POST", "/state/draft/merge", agent_id="kim", merge={"text": ""})
    return swarm


WRITES: list[tuple[str, str, dict[str, Any]]] = [
    ("PUT", "/state/plain", {"value": 1}),
    ("POST", "/state/draft/merge", {"edits": [{"op": "increment", "path": "/count", "by": 1}]}),
    ("POST", "/batch", {"writes": [{"state_key": "plain", "value": 1}]}),
    ("DELETE", "/state/draft?agent_id=bob", {}),
    ("PUT", "/memory/notes/a", {"value": 1}),
    ("POST", "/messages", {"to": "kim", "body": "late"}),
    ("POST", "/tasks", {"payload": 2}),
    ("POST", "/tasks/plan", {"tasks": [{"payload": 2}]}),
    ("POST", "/questions", {"question": "Pay?"}),
    ("POST", "/proposals", {"body": "pay"}),
]


def test_the_lease_header_fences_every_write(swarm: Swarm) -> None:
    swarm.unassign()
    for method, path, fields in WRITES:
        status, problem = swarm.send(method, path, {"Moai-Lease": swarm.token}, **fields)
        assert (status, problem.get("code"), problem.get("task_id")) == (409, "lease_lost", swarm.task), (path, problem)
    assert (swarm.value("draft"), swarm.value("plain")) == ({"text": ""}, None)


def test_a_held_or_completed_lease_lets_writes_pass(swarm: Swarm) -> None:
    headers = {"Moai-Lease": swarm.token, "Moai-Step": "r%C3%A9sum%C3%A9"}
    swarm.ok("PUT", "/state/plain", headers, value=0)
    entry = swarm.ok("GET", "/log")["entries"][-1]
    assert entry["scope"] == {"task_id": swarm.task, "step": "résumé"}
    swarm.ok("POST", f"/tasks/{swarm.task}/complete", headers, token=swarm.token)
    for method, path, fields in WRITES:
        swarm.ok(method, path, headers, **fields)


def test_a_retry_gets_its_first_response_after_the_lease_has_ended(swarm: Swarm) -> None:
    headers = {"Moai-Lease": swarm.token, "Idempotency-Key": "once"}
    first = swarm.ok("PUT", "/state/plain", headers, value=1)
    swarm.unassign()
    assert swarm.ok("PUT", "/state/plain", headers, value=1)["revision"] == first["revision"]


def test_a_lease_of_another_agent_is_lost_and_that_of_another_swarm_is_ignored(swarm: Swarm) -> None:
    headers = {"Moai-Lease": swarm.token}
    assert swarm.send("PUT", "/state/plain", headers, agent_id="kim", value=1)[1]["code"] == "lease_lost"
    swarm.unassign()
    Swarm(swarm.hub).ok("PUT", "/state/plain", headers, value=1)


def test_each_lock_fences_writes_and_a_completion(swarm: Swarm) -> None:
    first, second = (swarm.ok("POST", "/reservations", names=[name], lease_ms=3_600_000)["token"] for name in "ab")
    headers = {"Moai-Lock": f"{first}, {second}"}
    swarm.ok("PUT", "/state/plain", headers, value=1)
    swarm.ok("POST", "/reservations/release", headers, token=second)
    for path, fields in ("/batch", WRITES[2][2]), (f"/tasks/{swarm.task}/complete", {"token": swarm.token}):
        status, problem = swarm.send("POST", path, headers, **fields)
        assert (status, problem["code"], problem["token"]) == (409, "reservation_lost", second)
    swarm.ok("POST", "/reservations/release", headers, token=first)


def test_bad_headers_are_refused(swarm: Swarm) -> None:
    for field, headers in [
        ("Moai-Lease", {"Moai-Lease": "7"}),
        ("Moai-Step", {"Moai-Step": "alone"}),
        ("Moai-Step", {"Moai-Lease": swarm.token, "Moai-Step": "%FF"}),
        ("Moai-Step", {"Moai-Lease": swarm.token, "Moai-Step": "x" * 101}),
        ("Moai-Lock", {"Moai-Lock": f"{swarm.token},7"}),
        ("Moai-Lock", {"Moai-Lock": ",".join([swarm.token] * 101)}),
    ]:
        status, problem = swarm.send("PUT", "/state/plain", headers, value=1)
        assert (status, problem["field"]) == (422, f"/{field}")


def test_one_entry_refuses_the_edits_of_a_lost_lease(swarm: Swarm) -> None:
    swarm.unassign()
    assert swarm.append(*["late "] * 100, scope={"lease": swarm.token}) == 100
    assert swarm.value("draft") == {"text": ""}
    outcomes = [entry["outcome"] for entry in swarm.ok("GET", "/log")["entries"]]
    assert json.dumps(outcomes).count("lease_lost") == 1
    assert swarm.ok("GET", "/conflicts")["conflicts"] == []


def test_a_wait_names_the_write_that_would_repeat(swarm: Swarm) -> None:
    def sleep(name: str) -> tuple[int, Any]:
        return swarm.send("POST", f"/tasks/{swarm.task}/steps", token=swarm.token, name=name, wait={"sleep_ms": 1000})

    headers = {"Moai-Lease": swarm.token}
    swarm.ok("PUT", "/state/plain", {**headers, "Moai-Step": "set"}, value=1)
    swarm.ok("POST", "/state/new/merge", headers, merge={"a": 1}, if_revision=0)
    swarm.ok("POST", f"/tasks/{swarm.task}/steps", headers, token=swarm.token, name="set", value=1, **WRITES[2][2])
    assert sleep("first")[0] == 200
    swarm.append("word", scope={"lease": swarm.token})
    status, problem = sleep("second")
    assert (status, problem["code"], "draft" in problem["detail"]) == (422, "would_repeat", True)


def test_a_finished_step_keeps_its_text_until_a_retry_forgets_it(swarm: Swarm) -> None:
    def restart(token: str) -> Any:
        return swarm.ok("POST", f"/tasks/{swarm.task}/restart-step", token=token, name="write")["keys"]

    swarm.append("one ", "two ", scope={"lease": swarm.token, "step": "write"})
    swarm.append("mine", agent="kim")
    swarm.ok("POST", f"/tasks/{swarm.task}/steps", token=swarm.token, name="write", value=None)
    swarm.unassign()
    lease = swarm.claim()
    assert (lease.get("streamed_steps"), restart(lease["lease"]["token"])) == (None, [])

    swarm.ok("POST", f"/tasks/{swarm.task}/cancel")
    swarm.ok("POST", f"/tasks/{swarm.task}/requeue", forget="write")
    lease = swarm.claim()
    assert lease["streamed_steps"] == ["write"]
    assert [restart(lease["lease"]["token"]) for _ in range(2)] == [["draft"], []]
    assert swarm.value("draft") == {"text": "mine"}


def test_a_watch_responds_once_a_lease_is_lost(swarm: Swarm) -> None:
    assert swarm.ok("POST", "/tasks/watch", tokens=[swarm.token], wait_ms=1) == {"lost": []}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        watch = pool.submit(swarm.ok, "POST", "/tasks/watch", tokens=[swarm.token], wait_ms=60_000)
        swarm.ok("POST", f"/tasks/{swarm.task}/cancel", agent_id="kim")
        (lost,) = watch.result(timeout=50)["lost"]
    assert (lost["token"], "cancelled" in lost["reason"]) == (swarm.token, True)
    status, problem = swarm.send("POST", "/tasks/watch", tokens=[swarm.token] * 1001)
    assert (status, problem["field"]) == (422, "/tokens")


def test_a_lost_handler_that_resumes_from_the_confirmed_sum_does_not_block_another(swarm: Swarm) -> None:
    """Rule 9.42: the drop back to the confirmed value is not an amount that the lost handler has subtracted."""
    def step(old: int, new: int) -> list[dict[str, Any]]:
        return [{"path": "/count", "old": old, "new": new}]

    def send(*edits: dict[str, Any]) -> int:
        ruled = [edit | {"rules": {"/count": "sum"}} for edit in edits]
        return int(swarm.ok("POST", f"/copies/{copy}/edits", base=base, edits=ruled)["accepted"])

    swarm.ok("POST", "/state/tally/merge", merge={"count": 1})
    copy, lost = f"{next(NUMBERS):016x}", {"lease": swarm.token}
    swarm.ok("POST", "/copies/open", stream=copy, copies=[{"copy_id": copy, "state_key": "tally"}])
    base = swarm.ok("POST", f"/copies/{copy}/edits", edits=[])["cursor"]
    swarm.unassign()
    assert send({"n": 1, "patch": step(1, 501), "scope": lost}) == 1
    # The copy learns of that rejection between its second and third edit.
    assert send(
        {"n": 2, "from": step(1, 501), "patch": step(501, 601), "follows_rejected": True, "scope": lost},
        {"n": 3, "from": step(601, 1), "patch": step(1, 101), "scope": lost}) == 3
    assert send({"n": 4, "from": step(1, 101), "patch": step(101, 102), "follows_rejected": True}) == 4
    assert swarm.value("tally") == {"count": 2}
