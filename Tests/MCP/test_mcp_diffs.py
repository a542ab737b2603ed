"""The tools show what other agents changed, and a `diff_base` never removes what its agent has not seen."""

import contextlib
import itertools
import json
import os
import random
import urllib.request

import pytest
from mcp_stdio import Server
from real_hub import RealHub

SWARM_NUMBERS = itertools.count()
FILLER = "These words stay as they are. " * 40
TEXT = f"# Runbook\n\n## Deploy\n\n{FILLER}Wait ten minutes. {FILLER}\n\n## Rollback\n\n- Revert.\n"
DIFF = {"as": "diff"}


@pytest.fixture(scope="module")
def hub():
    with contextlib.closing(RealHub()) as started:
        yield started


@pytest.fixture
def team(hub):
    """The tools of three agents."""

    def tools(server):
        def call(tool, fails=False, **arguments):
            result = server.ask("tools/call", name=tool, arguments=arguments)
            assert fails is None or result["isError"] == fails, (tool, arguments, result)
            first = json.loads(result["content"][0]["text"])
            assert "base" not in first or next(iter(first)) == "base"
            return result.get("structuredContent", first)

        call.server = server
        return call

    swarm = f"swarm-{next(SWARM_NUMBERS)}"
    command = [os.environ["MOAI_FLOW"], "mcp", "--hub", f"http://127.0.0.1:{hub.port}", "--swarm", swarm, "--agent"]
    with contextlib.closing(hub.client) as client, contextlib.ExitStack() as stack:
        client.create_swarm(swarm)
        servers = [Server([*command, name]) for name in ("ann", "bob", "cid")]
        for server in servers:
            stack.callback(server.end)
        yield list(map(tools, servers))


def edit(agent, *ops, **arguments):
    return agent("state_update", state_key="doc", ops=list(ops), **arguments)


@pytest.mark.parametrize("tool", ["wait", "catch_up"])
def test_all_four_tools_show_the_changed_phrase_with_its_author(team, tool):
    ann, bob, _ = team
    created = ann("state_set", state_key="doc", value=TEXT)
    news = ann("catch_up")
    edit(bob, {"op": "replace_text", "old": "ten", "new": "five"})
    shown = [
        ann(tool, since=created["cursor"], key="doc")["events"][0] if tool == "wait"
        else ann(tool, ack=news["handle"])["items"][0],
        ann("state_changes", since=created["cursor"], **DIFF)["changes"][0],
        ann("state_changes", since=created["cursor"])["changes"][0],
        ann("state_set", state_key="doc", value=TEXT + "- Tell the team.\n", base=created["base"]),
    ]
    for result in shown:
        assert result["diff"] == [{
            "agent_id": "bob", "line": 5, "section": "## Deploy", "was_yours": True,
            "old": "they are. Wait ten minutes. These words ", "new": "they are. Wait five minutes. These words "}]
        assert "diff_base" in result
    assert "delta" not in shown[1] and "delta" in shown[2]


def test_changes_are_in_order_and_moves_are_short(team):
    ann, bob, cid = team
    bob("state_set", state_key="doc", value={"todos": [{"id": 1, "title": "a"}], "text": TEXT})
    ann("state_get", state_key="doc")
    edit(ann, {"op": "append", "path": "/todos", "value": {"id": 2, "title": "b"}})
    edit(bob, {"op": "move", "path": "/text", "section": "Rollback", "before": "Deploy"})
    edit(cid, {"op": "set", "path": "/todos/id=2/title", "old": "b", "value": "c"})
    *rest, last = edit(ann, {"op": "increment", "path": "/n"})["diff"]
    assert last == {"agent_id": "cid", "path": "/todos/id=2/title", "old": "b", "new": "c", "was_yours": True}
    assert [(change["agent_id"], "moved" in change) for change in rest] == [("bob", True)]
    assert len(json.dumps(rest)) < 400


def test_a_wait_does_not_show_an_agent_its_own_list_of_writes(team):
    ann, bob, _ = team
    start = ann("state_set", state_key="doc", value={"log": []})["cursor"]
    ann("state_update", writes=[{"state_key": "doc", "ops": [{"op": "append", "path": "/log", "value": "mine"}]}])
    edit(bob, {"op": "append", "path": "/log", "value": "theirs"})
    (event,) = ann("wait", since=start, key="doc")["events"]
    assert [change["new"] for change in event["diff"]] == [["theirs"]]


def test_a_diff_is_repeated_until_its_handle_is_passed(team):
    ann, bob, _ = team
    start = ann("state_set", state_key="doc", value={"log": []})["cursor"]
    edit(bob, {"op": "append", "path": "/log", "value": "one"})
    for _ in range(2):
        result = ann("wait", since=start, key="doc")
        assert [change["new"] for change in result["events"][0]["diff"]] == [["one"]]
    edit(bob, {"op": "append", "path": "/log", "value": "two"})
    event = ann("wait", since=result["handle"], key="doc")["events"][0]
    assert [change["new"] for change in event["diff"]] == [["two"]]


def test_wait_and_catch_up_do_not_repeat_each_other(team):
    ann, bob, _ = team
    since = ann("state_set", state_key="doc", value={"text": TEXT, "log": []})["cursor"]
    ack = ann("catch_up")["handle"]
    for word in ("one", "two", "three"):
        edit(bob, {"op": "append", "path": "/log", "value": word})
        waited = ann("wait", since=since, key="doc")
        since = waited["handle"]
        assert [change["new"] for change in waited["events"][0]["diff"]] == [[word]]
        assert "diff_base" in waited["events"][0]
        news = ann("catch_up", ack=ack)
        ack = news["handle"]
        assert "diff" not in news["items"][0] and news["items"][0]["earlier_diff_in"] == "wait"


def test_a_lost_wait_is_in_no_diff_base_until_it_is_repeated(team):
    ann, bob, _ = team
    start = ann("state_set", state_key="doc", value={"text": TEXT, "log": []})["cursor"]
    news = ann("catch_up")
    edit(bob, {"op": "append", "path": "/log", "value": "one"})
    ann("wait", since=start, key="doc")
    for word in ("two", "three"):
        edit(bob, {"op": "append", "path": "/log", "value": word})
        news = ann("catch_up", ack=news["handle"])
        assert [change["new"] for change in news["items"][0]["diff"]] == [[word]]
        assert "diff_base" not in news["items"][0]
    (event,) = ann("wait", since=start, key="doc")["events"]
    assert [change["new"] for change in event["diff"]] == [["one", "two", "three"]] and "diff_base" in event


def test_a_settlement_continues_from_the_base_of_its_write(team):
    ann, bob, _ = team
    start = ann("state_set", state_key="doc", value={"title": "a"})["cursor"]
    edit(bob, {"op": "set", "path": "/title", "old": "a", "value": "b"})
    base = ann("wait", since=start, key="doc")["events"][0]["diff_base"]
    edit(bob, {"op": "set", "path": "/title", "old": "b", "value": "c"})
    refused = edit(ann, {"op": "set", "path": "/title", "value": "d"}, base=base, fails=True)
    settled = ann("state_update", state_key="doc", conflict_id=refused["conflict_id"], settle="stored")
    assert [(change["old"], change["new"]) for change in settled["diff"]] == [("b", "c")] and "diff_base" in settled


def test_a_diff_base_allows_edits_of_parts_but_no_whole_value(team):
    ann, bob, _ = team
    base = ann("state_set", state_key="doc", value={"title": "a", "log": []})["base"]
    edit(bob, {"op": "set", "path": "/title", "old": "a", "value": "b"})
    merged = edit(ann, {"op": "append", "path": "/log", "value": 1}, base=base)
    retitle = {"op": "set", "path": "/title", "value": "c"}
    edit(ann, retitle, base=merged["base"], fails=True)
    after = edit(ann, retitle, base=merged["diff_base"])
    for token in (merged["diff_base"], after["base"]):
        assert "from a diff" in ann("state_set", state_key="doc", value={}, base=token, fails=True)["detail"]
        edit(ann, {"op": "set", "value": {}}, base=token, fails=True)
    assert ann("state_get", state_key="doc")["value"] == {"title": "c", "log": [1]}


def test_there_is_no_diff_base_for_a_reader_who_lacks_a_part(team):
    ann, bob, cid = team
    created = ann("state_set", state_key="doc", value=TEXT)
    section = cid("state_get", state_key="doc", section="Rollback")
    assert section["value"] == "## Rollback\n\n- Revert.\n"
    edit(bob, {"op": "append", "section": "Deploy", "value": "Check the logs."})
    append = {"op": "append", "section": "Rollback", "value": "- Retry."}
    for result in (
        cid("state_changes", since=created["cursor"], **DIFF)["changes"][0], edit(cid, append, base=section["base"])
    ):
        assert result["diff"] and "diff_base" not in result
    edit(bob, {"op": "append", "value": FILLER * 30})
    result = edit(ann, append)
    assert result["diff_left_out"] == 1 and "diff_base" not in result and len(json.dumps(result)) < 2_048


def test_a_cancelled_response_does_not_count_as_seen(team):
    ann, bob, _ = team
    count = {"op": "increment", "path": "/n"}
    ann("state_set", state_key="doc", value={"log": []})
    edit(bob, {"op": "append", "path": "/log", "value": "one"})
    assert edit(ann, count)["diff"]
    cancellation = {"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": ann.server.requests}}
    ann.server.process.stdin.write(json.dumps(cancellation) + "\n")
    assert "diff_base" not in edit(ann, count)
    ann("state_get", state_key="doc")
    assert "diff_base" in edit(ann, count)


def test_a_response_that_an_http_session_cancelled_does_not_count_as_seen(hub):
    headers = {"Content-Type": "application/json"}
    request_ids = itertools.count(1)

    def post(**message):
        body = json.dumps({"jsonrpc": "2.0", **message}).encode()
        request = urllib.request.Request(f"http://127.0.0.1:{hub.port}/mcp?agent_id=ann", body, headers)
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60)

    def call(tool, **arguments):
        params = {"name": tool, "arguments": {"state_key": "cancelled", **arguments}}
        with post(id=next(request_ids), method="tools/call", params=params) as response:
            return json.load(response)["result"]["structuredContent"]

    with post(id=0, method="initialize", params={"protocolVersion": "2025-06-18"}) as response:
        headers["Mcp-Session-Id"] = response.headers["Mcp-Session-Id"]
    count = [{"op": "increment", "path": "/n"}]
    call("state_set", value={"log": []})
    assert "diff_base" in call("state_update", ops=count)
    post(method="notifications/cancelled", params={"requestId": 2}).close()
    assert "diff_base" not in call("state_update", ops=count)
    call("state_get")
    assert "diff_base" in call("state_update", ops=count)


def test_a_change_that_another_agent_also_made_is_explained(team):
    ann, bob, _ = team
    base = ann("state_set", state_key="doc", value=TEXT)["base"]
    changed = TEXT + "- Tell the team.\n"
    assert "duplicates_note" not in bob("state_set", state_key="doc", value=changed, base=base)
    assert "stored once" in ann("state_set", state_key="doc", value=changed, base=base)["duplicates_note"]
    assert ann("state_get", state_key="doc")["value"] == changed


def test_a_new_session_has_not_seen_what_its_agent_saw_before(team):
    ann = team[0]
    count = {"op": "increment", "path": "/n"}
    ann("state_set", state_key="doc", value={"log": ["one"]})
    with contextlib.ExitStack() as stack:
        second = Server(ann.server.process.args)
        stack.callback(second.end)
        result, failed = second.call("state_update", state_key="doc", ops=[count])
        assert not failed and "diff_base" not in result
        assert edit(ann, count)["diff"] == [{"agent_id": "ann", "path": "/n", "new": 1}]


def test_a_write_without_a_base_is_in_the_diff(team):
    ann, bob, _ = team
    start = ann("state_set", state_key="doc", value=TEXT)["cursor"]
    bob("state_set", state_key="doc", value=TEXT + "- Retry.\n")
    (change,) = ann("state_changes", since=start, **DIFF)["changes"][0]["diff"]
    assert (change["agent_id"], change["new"]) == ("bob", "- Retry.\n")


@pytest.mark.essential
@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 8))])
def test_agents_that_know_a_list_only_from_diffs_lose_no_item(team, seed):
    """Each agent replaces the whole list with the items that it has been shown, and loses some responses."""
    dice = random.Random(seed)
    start = team[0]("state_set", state_key="doc", value={"items": []})["cursor"]
    minds = [{"items": [], "base": agent("state_get", state_key="doc")["base"], "since": start} for agent in team]
    written = set()

    def take_in(mind, result):
        if "diff_base" in result:
            parts = [change.get("new", []) for change in result.get("diff", [])]
            added = [item for part in parts for item in (part if isinstance(part, list) else [part])]
            mind["items"] += [item for item in dict.fromkeys(added) if item not in mind["items"]]
        mind["base"] = result.get("diff_base", result.get("base", mind["base"]))

    for step in range(60):
        agent, mind = dice.choice(list(zip(team, minds, strict=True)))
        if dice.random() < 0.5:
            items = [*mind["items"], f"item {step}"]
            result = edit(agent, {"op": "set", "path": "/items", "value": items}, base=mind["base"], fails=None)
            if "code" not in result:
                mind["items"] = items
                written.add(items[-1])
                take_in(mind, result)
        else:
            page = agent("state_changes", since=mind["since"], **DIFF)
            if dice.random() < 0.7:
                mind["since"] = page["handle"]
                for change in page["changes"]:
                    take_in(mind, change)
    assert len(written) > 10
    assert sorted(team[0]("state_get", state_key="doc")["value"]["items"]) == sorted(written)


def test_no_change_is_shown_twice(team):
    ann, bob, _ = team
    start = bob("state_set", state_key="doc", value={"log": []})["cursor"]
    ann("state_list", include="value")
    edit(bob, {"op": "append", "path": "/log", "value": "one"})
    waited = ann("wait", since=start, key="doc")
    assert "diff_base" in waited["events"][0]
    written = edit(ann, {"op": "increment", "path": "/n"})
    assert "diff" not in written and "diff_base" not in written
    ann("wait", since=waited["handle"], key="other", wait_ms=1)
    edit(bob, {"op": "append", "path": "/log", "value": "two"})
    written = edit(ann, {"op": "increment", "path": "/n"})
    assert [change["new"] for change in written["diff"]] == [["two"]] and "diff_base" in written


def test_reordered_items_are_named_by_their_ids(team):
    ann, bob, _ = team
    steps = [{"id": name, "text": FILLER} for name in "abcde"]
    start = ann("state_set", state_key="doc", value={"steps": steps})
    new = {"id": "f"}
    bob("state_set", state_key="doc", value={"steps": [steps[4], new, *steps[:3]]}, base=start["base"])
    diff = ann("state_changes", since=start["cursor"], **DIFF)["changes"][0]["diff"]
    assert [(each["index"], each.get("moved"), each.get("new")) for each in diff if "old" not in each] == [
        (0, [{"id": "e"}], None), (1, None, [new])]
    assert [each["old"][:10] for each in diff if "old" in each] == ['[{"id":"d"']


def test_a_retried_write_gets_its_diff_again(hub):
    def call(agent, key, tool, **arguments):
        meta = {
            "io.modelcontextprotocol/protocolVersion": "2026-07-28", "io.modelcontextprotocol/clientCapabilities": {}}
        params = {"name": tool, "arguments": {"state_key": "doc", **arguments}, "_meta": meta}
        headers = {
            "Content-Type": "application/json", "Accept": "application/json, text/event-stream", "Idempotency-Key": key,
            "MCP-Protocol-Version": "2026-07-28", "Mcp-Method": "tools/call", "Mcp-Name": tool}
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}).encode()
        request = urllib.request.Request(f"http://127.0.0.1:{hub.port}/mcp?agent_id={agent}", body, headers)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return json.load(response)["result"]["structuredContent"]

    call("ann", "create", "state_set", value={"log": []})
    call("bob", "append", "state_update", ops=[{"op": "append", "path": "/log", "value": "one"}])
    for _ in range(2):
        result = call("ann", "count", "state_update", ops=[{"op": "increment", "path": "/n"}])
        assert [change["new"] for change in result["diff"]] == [["one"]]
        assert "diff_base" not in result, "a client without a session could have lost an earlier response"
