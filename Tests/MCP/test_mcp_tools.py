"""What agents rely on in the tools of the Model Context Protocol. Needs nothing but Python.

    Tools/pytest Tests/MCP/test_mcp_tools.py
"""

import json
import os
import subprocess
import time
import unittest
import urllib.request

import pytest
from mcp_stdio import Server
from real_hub import RealHub, outlast
from scratch_folder import ScratchFolder
from wrong_clock import set_wrong

PROGRAM = os.path.abspath(os.environ.get("MOAI_FLOW", ".build/debug/moai-flow"))


class ToolTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        hub = RealHub()
        cls.addClassCleanup(hub.close)
        cls.data = hub.data
        cls.url = hub.url
        server = Server([PROGRAM, "mcp", "--data", cls.data, "--agent", "ann"])
        tools = server.ask("tools/list")["tools"]
        cls.names = {tool["name"] for tool in tools}
        cls.readers = {tool["name"] for tool in tools if tool["annotations"].get("readOnlyHint")}
        server.end()

    def hold_time(self):
        """Switches to a new hub whose clock stands still."""
        hub = RealHub(holds_time=True)
        self.addCleanup(hub.close)
        self.data = hub.data
        return hub

    def agent(self, name, *options):
        """The tools of one agent, each in a swarm of its test."""
        swarm = self._testMethodName.removeprefix("test_").replace("_", "-")[:60]
        subprocess.run([PROGRAM, "swarms", "create", swarm, "--data", self.data], capture_output=True, check=False)
        server = Server([PROGRAM, "mcp", "--data", self.data, "--swarm", swarm, "--agent", name, *options])
        self.addCleanup(server.end)
        # An answer says that it is registered.
        server.ask("ping")

        def call(tool, **arguments):
            answer, is_error = server.call(tool, **arguments)
            self.assertFalse(is_error, (tool, answer))
            call.left.discard(tool)
            if tool not in self.readers and "show" not in arguments:
                self.assertNotIn("same call", answer.get("shortened", ""), f"{tool} would do it again")
            return answer

        call.left = set(self.names)
        call.server = server
        call.refused = lambda tool, **arguments: self.refused(server, tool, arguments)
        return call

    def refused(self, server, tool, arguments):
        answer, is_error = server.call(tool, **arguments)
        self.assertTrue(is_error, (tool, answer))
        return answer

    def test_answers(self):
        """what a tool answers is as its schema says: in short, of one thing alone, of others' things, and cut"""
        ann, bob = self.agent("ann"), self.agent("bob")
        long = "l" * 9_000
        writes = [{"state_key": f"w/{number}", "value": number} for number in range(60)]
        seen = ann("catch_up")
        ann("wait", wait_ms=1)
        task = ann("task_add", payload=long, title="first")["id"]
        ann("task_change", id=task, payload=long + "l")
        ann("task_plan", tasks=[{"payload": number} for number in range(3)])
        token = ann("task_claim", task=task)["tasks"][0]["lease"]["handle"]
        ann("task_renew", token=token)
        for agent in (ann, bob):
            for shape in ({}, {"brief": True}, {"task": task}, {"state": "ready"}, {"max_bytes": 4096}):
                self.assertTrue(agent("task_list", **shape)["tasks"])
            agent("agents_list")
        taken = ann("task_complete", token=token, result=long, writes=writes, next=True)["next"]["tasks"][0]
        ann("task_release", token=taken["lease"]["handle"])
        ann("task_fail", token=ann("task_claim")["tasks"][0]["lease"]["handle"], reason="no")
        ann("task_cancel", id=taken["id"])
        ann("task_requeue", id=taken["id"])
        held = ann("reserve", files=[f"src/{number}/" + "x" * 99 for number in range(60)], purpose="all of it")
        self.assertEqual(bob("reservations_list")["reservations"][0]["agent_id"], "ann")
        ann("reservations_list")
        ann("release", token=held["handle"])
        question = ann("ask", question="Which?", choices=["a"], on_answer={"a": writes})
        ann("questions_list")
        ann("question_withdraw", id=question["id"])
        revision = ann("state_set", state_key="text", value=long)["revision"]
        ann("state_update", state_key="map", ops=[{"op": "put", "field": "f", "value": long}])
        for size in (4096, 16384):
            ann("state_get", state_key="map", max_bytes=size)
            ann("state_list", include="value", max_bytes=size)
            ann("state_changes", since="0", max_bytes=size)
        ann("state_get", state_key="map", field="f")
        ann("state_explain", state_key="map")
        ann("state_sync", state_key="map", timeout_ms=10)
        ann("state_delete", state_key="text", if_revision=revision)
        version = {"value": long, "version": 1, "timestamp": "2026-01-01T00:00:00Z", "agent_id": "a"}
        ann("resolve_conflict", strategy="lww", state_key="k", versions=[version | {"state_key": "k"}])
        ann("memory_store", namespace="n", key="k", value=long)
        ann("memory_retrieve", namespace="n", key="k")
        proposal = ann("propose", body=long, electorate=["ann"], on_approval=writes)["id"]
        ann("vote", proposal=proposal, vote="for")
        ann("proposals_list")
        ann("task_note", id=ann("task_add", payload="noted")["id"], text="half done")
        ann("send_message", to="ann", body=long * 3)
        ann("read_inbox", show="all")
        ann("read_inbox", ack=[ann("read_inbox")["messages"][0]["id"]])
        ann("catch_up", ack=seen["handle"])
        self.assertEqual(ann.left, set())

    def test_changes(self):
        """§5.3 whatever the cursor of state_changes has gone past was shown, however little room there is"""
        ann = self.agent("ann")
        for number in range(60):
            ann("state_set", state_key=f"k/{number:02}", value="x" * (number * 9))
        ann("state_set", state_key="k/long", value="l" * 30_000)
        ann("state_set", state_key="k/stop", value="do not deploy")
        for size in (4096, 16384):
            seen, since = {}, "0"
            while since:
                page = ann("state_changes", since=since, max_bytes=size)
                for change in page["changes"]:
                    seen[change["state_key"]] = change
                since = page.get("next")
            self.assertEqual(len(seen), 62)
            self.assertEqual(seen["k/stop"]["delta"]["replace"], "do not deploy")
            self.assertIn("delta_preview", seen["k/long"])

    def test_long_texts(self):
        """§9.7 of mail and tasks as many are taken as fit whole; what fits nowhere can be read later"""
        ann, bob = self.agent("ann"), self.agent("bob")
        for number in range(10):
            ann("send_message", to="bob", body=str(number) + "m" * 3_000)
        ann("send_message", to="bob", body="l" * 50_000)
        taken = []
        while len(taken) < 11:
            messages = bob("read_inbox")["messages"]
            self.assertTrue(messages)
            taken += messages
        self.assertTrue(all(len(message["body"]) == 3_001 for message in taken[:10]))
        self.assertTrue(len(taken[10]["body_preview"]) > 10_000 and "body" not in taken[10])
        again = bob("read_inbox", show="all", max_bytes=1 << 20)["messages"]
        self.assertEqual(again[10]["body"], "l" * 50_000)
        again = bob("read_inbox", ack=[message["id"] for message in taken], show="all")["messages"]
        self.assertEqual(again, [])
        for _ in range(30):
            ann("send_message", to="bob", body="short")
        messages = bob("read_inbox", max=20)
        self.assertTrue(len(messages["messages"]) == 20 and messages["more"])
        self.assertNotIn("payload", ann("task_add", payload="p" * 40_000))
        task = bob("task_claim")["tasks"][0]
        whole = bob("task_list", task=task["id"], max_bytes=1 << 20)["tasks"][0]
        self.assertEqual(whole["payload"], "p" * 40_000)

    def test_room(self):
        """a plan's ids are seen, and the next task with all that it says; of what is cut it is said that it is done"""
        ann = self.agent("ann")
        made = ann("task_plan", tasks=[{"payload": "p" * 3_000, "name": f"part {number}"} for number in range(100)])
        self.assertEqual(len(made["tasks"]), 100)
        token = ann("task_claim")["tasks"][0]["lease"]["handle"]
        taken = ann("task_complete", token=token, next=True)["next"]["tasks"][0]
        self.assertEqual((taken["id"], taken["payload"]), (made["tasks"][1]["id"], "p" * 3_000))
        writes = [{"state_key": f"w/{number}", "value": number} for number in range(100)]
        cut = ann("task_complete", token=taken["lease"]["handle"], writes=writes, next=True, max_bytes=4096)
        self.assertIn("done", cut["shortened"])
        taken = cut["next"]["tasks"][0]
        self.assertTrue(taken["lease"]["handle"] and len(taken["payload_preview"]) > 1_000)
        self.assertLessEqual(len(json.dumps(cut, separators=(",", ":"))), 4096)
        cut = ann("task_plan", tasks=[{"payload": number} for number in range(900)])
        self.assertEqual(len(cut["tasks"]) + cut["left_out"], 900)
        self.assertIn("was added", cut["shortened"])
        # Who is refused has done nothing.
        seen = ann("state_set", state_key="text", value="a")["revision"]
        ann("state_set", state_key="text", value="b" * 9_000)
        refusal = ann.refused("state_set", state_key="text", value="c", if_revision=seen)
        self.assertIn("same call", refusal["shortened"])

    @pytest.mark.slow
    def test_reservations(self):
        """§9.8 a list of reservations that was cut goes on with the next one, whosever they are"""
        agents = self.agent("ann"), self.agent("bob")
        made = [f"src/{number}.swift" for number in range(130)]
        for number, file in enumerate(made):
            agents[number % 2]("reserve", files=[file], purpose="p" * 100)
        seen, more = [], {}
        while True:
            page = agents[0]("reservations_list", **more)
            seen += [reservation["files"][0] for reservation in page["reservations"]]
            if not page["next"]:
                break
            more = {"after": page["next"]}
        self.assertEqual(seen, made)

    def test_reminders(self):
        """who catches up is told what it has reserved, but for the files of its tasks, and that there is more"""
        ann = self.agent("ann")
        ann("task_add", payload=1, files=["of/the/task"], lease_ms=60_000)
        small = ann("reserve", files=["src/a.py"])["handle"]
        for number in range(30):
            ann("reserve", files=[f"{number}/" + "x" * 200])
        seen = ann("catch_up")
        self.assertIn((small, ["src/a.py"]), [(one["handle"], one["files"]) for one in seen["you_reserved"]])
        self.assertEqual(len(seen["you_reserved"]) + seen["more_in_reservations_list"], 31)
        ann("release", token=seen["you_reserved"][-1]["handle"])

    def test_replacing(self):
        """who replaces another agent's value without a base is told so, and not if the value stays"""
        ann, bob = self.agent("ann"), self.agent("bob")
        ann("state_set", state_key="k", value="hers")
        self.assertNotIn("warning", bob("state_set", state_key="k", value="hers"))
        self.assertIn("ann wrote", bob("state_set", state_key="k", value="his")["warning"])
        self.assertNotIn("warning", bob("state_set", state_key="k", value="his, too"))

    def test_base(self):
        """§4.3 who writes with a base loses nothing of others: an object merges, a plain value is refused"""
        ann, bob = self.agent("ann"), self.agent("bob")
        seen = ann("state_set", state_key="config", value={"timeout": 1, "retries": 2})["revision"]
        bob("state_set", state_key="config", value={"timeout": 5, "retries": 2}, base=seen)
        ann("state_set", state_key="config", value={"timeout": 1, "retries": 7}, base=seen)
        self.assertEqual(ann("state_get", state_key="config")["value"], {"timeout": 5, "retries": 7})
        # The same field, changed by both: that would be lost.
        refusal = bob.refused("state_set", state_key="config", value={"timeout": 9, "retries": 2}, base=seen)
        self.assertEqual(refusal["code"], "merge_conflict")
        # However it is made, an object is a map.
        ann("state_set", state_key="plan", value={"a": 1}, if_revision=0)
        ann("state_update", state_key="plan", ops=[{"op": "put", "field": "b", "value": 2}])
        self.assertEqual(ann("state_get", state_key="plan", field="b")["value"], 2)
        self.assertIn("its fields are a, b", ann.refused("state_get", state_key="plan", field="c")["detail"])

        read = ann("state_set", state_key="text", value="a")
        bob("state_set", state_key="text", value="b", base=read["revision"])
        refusal = ann.refused("state_set", state_key="text", value="c", base=read["revision"])
        self.assertEqual(refusal["code"], "merge_conflict")
        self.assertEqual([conflict["stored"] for conflict in refusal["conflicts"]], ["b"])
        ann("task_add", payload=1)
        token = ann("task_claim")["tasks"][0]["lease"]["handle"]
        write = {"state_key": "text", "value": "c", "base": read["revision"]}
        self.assertIn("still yours", ann.refused("task_complete", token=token, writes=[write])["task"])
        self.assertEqual(ann.refused("state_set", state_key="text", value="c", base=99_999)["code"], "future_revision")
        now = bob("state_get", state_key="text")
        bob("state_delete", state_key="text", if_revision=now["revision"])
        refusal = ann.refused("state_set", state_key="text", value="c", if_revision=now["revision"])
        self.assertIn("if_revision 0", refusal["detail"])
        ann.refused("state_set", state_key="text", value="c", base=now["revision"])
        ann("state_set", state_key="text", value="c", if_revision=0)

    def test_deletions(self):
        """§4.5 nothing is deleted by who has not read it, by whatever tool; and who votes sees what will be written"""
        ann, bob = self.agent("ann"), self.agent("bob")
        kept = ann("state_set", state_key="kept", value=1)["revision"]
        ann("task_add", payload=1)
        token = bob("task_claim")["tasks"][0]["lease"]["handle"]
        deletion = {"state_key": "kept", "delete": True}
        self.assertIn("if_revision", bob.refused("task_complete", token=token, writes=[deletion])["detail"])
        self.assertIn("if_revision", bob.refused("propose", body="tidy?", on_approval=[deletion])["detail"])
        bob("propose", body="tidy?", on_approval=[deletion | {"if_revision": kept}])
        wanted = [item for item in ann("catch_up")["items"] if item["kind"] == "vote_wanted"]
        self.assertEqual(wanted[0]["on_approval"][0]["delete"], True)

    def test_leases(self):
        """§9.3 §9.4 short leases are held while an agent works; what it forgot it is told; a task is completed once"""
        hub = self.hold_time()
        ann, bob = self.agent("ann"), self.agent("bob", "--capability", "gpu")
        added = ann("task_add", payload=0, required_capabilities=["gpu", "swift"])
        self.assertIn("may never be claimed", added["warning"])
        self.assertNotIn("warning", ann("task_add", payload=1, required_capabilities=["gpu"]))
        self.assertIn("name in assigned_to", ann("task_add", payload=2, assigned_to="nobody")["warning"])
        self.assertEqual(ann("task_claim")["tasks"], [])
        task = bob("task_claim", lease_ms=2_000)["tasks"][0]
        token = task["lease"]["handle"]
        outlast(hub, 2_000, lambda: ann("task_list", task=task["id"])["tasks"][0]["lease"]["expires_at"])
        self.assertEqual(bob("task_claim")["you_hold"][0]["handle"], token)
        bob("task_complete", token=token, result="first")
        lost = bob.refused("task_complete", token=token, writes=[{"state_key": "lost", "value": 1}])
        self.assertEqual(lost["code"], "wrong_state")
        self.assertEqual(bob.refused("task_renew", token=token)["code"], "wrong_state")
        proposal = ann("propose", body="more?", electorate=["bob"])["id"]
        bob("vote", proposal=proposal, vote="against")
        news = {item["kind"]: item for item in ann("catch_up")["items"]}
        self.assertEqual((news["task"]["result"], news["task"]["agent_id"]), ("first", "bob"))
        self.assertEqual(news["decision"]["decision"], "rejected")

    @pytest.mark.real_time
    def test_slow_clock(self):
        """§9.3 a task is held whatever time the agent's machine shows"""
        ann = self.agent("ann")
        set_wrong(ann.server.process.pid, -3_600)
        ann("task_add", payload=1)
        task = ann("task_claim", lease_ms=3_000)["tasks"][0]
        lease = task["lease"]
        while lease and lease["expires_at"] == task["lease"]["expires_at"]:
            time.sleep(0.1)
            lease = ann("task_list", task=task["id"])["tasks"][0]["lease"]
        self.assertTrue(lease, "it was lost, and never renewed")

    def test_size(self):
        """a list of a job's tasks in its short form has a third of the bytes, and still names who did what"""
        ann, ben = self.agent("ann"), self.agent("ben")
        payload = "Write the module, with types and tests; its interface stands in notes/interface.md. " * 3
        ann("task_plan", tasks=[{"title": f"module {number}", "payload": payload} for number in range(15)])
        for number in range(10):
            lease = ben("task_claim")["tasks"][0]["lease"]
            ben("task_complete", token=lease["handle"], result=f"done, {number} tests pass")
        whole, brief = ann("task_list"), ann("task_list", brief=True)
        self.assertEqual([task["title"] for task in brief["tasks"]], [task["title"] for task in whole["tasks"]])
        self.assertEqual((brief["tasks"][0]["worker"], "agent_id" in brief["tasks"][0]), ("ben", False))
        self.assertLessEqual(3 * len(json.dumps(brief)), len(json.dumps(whole)))

    def test_sessions(self):
        """two sessions of one name on one machine are two agents; the name is free again when the first has ended"""
        ann, second = self.agent("ann"), self.agent("ann")
        self.assertEqual({agent["agent_id"] for agent in ann("agents_list")["agents"]}, {"ann", "ann-2"})
        self.assertEqual(second("state_set", state_key="k", value=1)["agent_id"], "ann-2")
        ann.server.end()
        self.assertEqual(self.agent("ann")("state_set", state_key="k", value=2)["agent_id"], "ann")

    @pytest.mark.real_time
    def test_departure(self):
        """who has gone, or has cancelled, takes nothing that it waited for: over standard input and over HTTP"""
        boss = self.agent("boss")
        request = {"name": "task_claim", "arguments": {"wait_ms": 55_000}}
        for name, waits in (("gone", request), ("idle", {"name": "wait"})):
            gone = self.agent(name)
            gone.server.process.stdin.write(
                json.dumps({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": waits}) + "\n")
            start = time.monotonic()
            gone.server.end()
            # The server gives calls that do not wait five seconds to finish, so a longer limit would prove nothing.
            self.assertLess(time.monotonic() - start, 4, name)

        def post(message, session=None):
            headers = {"Content-Type": "application/json"} | ({"Mcp-Session-Id": session} if session else {})
            body = json.dumps({"jsonrpc": "2.0"} | message).encode()
            return urllib.request.Request(f"{self.url}/mcp?agent_id=far&swarm=departure", body, headers)

        begin = {"id": 1, "method": "initialize", "params": {"protocolVersion": "2025-06-18"}}
        with urllib.request.urlopen(post(begin), timeout=60) as answer:
            session = answer.headers["Mcp-Session-Id"]
        waiting = subprocess.Popen(
            ["curl", "--silent", "--header", f"Mcp-Session-Id: {session}", "--json",
             json.dumps({"jsonrpc": "2.0", "id": "w", "method": "tools/call", "params": request}),
             f"{self.url}/mcp?agent_id=far&swarm=departure"], stdout=subprocess.DEVNULL)
        cancellation = {"method": "notifications/cancelled", "params": {"requestId": "w"}}
        while waiting.poll() is None:
            urllib.request.urlopen(post(cancellation, session), timeout=60).close()
            time.sleep(0.1)
        boss("task_add", payload=1)
        self.assertEqual(boss("task_list")["tasks"][0]["state"], "ready")


    @pytest.mark.essential
    def test_reader(self):
        """a client that does not read its answers holds up nobody"""
        slow, other = self.agent("slow"), self.agent("other")
        server = slow.server
        for number in range(200):
            request = {"jsonrpc": "2.0", "id": f"l{number}", "method": "tools/list"}
            server.process.stdin.write(json.dumps(request) + "\n")
        arguments = {"name": "state_set", "arguments": {"state_key": "done", "value": 1}}
        request = {"jsonrpc": "2.0", "id": 0, "method": "tools/call", "params": arguments}
        server.process.stdin.write(json.dumps(request) + "\n")
        server.process.stdin.flush()
        deadline = time.monotonic() + 90
        while not other("state_list")["keys"] and time.monotonic() < deadline:
            time.sleep(0.1)
        self.assertEqual(other("state_get", state_key="done")["agent_id"], "slow")
        for _ in range(201):
            server.process.stdout.readline()

    def test_other_hub(self):
        """an agent of a folder finds its own hub again, although another one listens where that was"""
        folder = ScratchFolder(PROGRAM)
        self.addCleanup(folder.cleanup)

        def serve(name, port):
            hub = subprocess.Popen(
                [PROGRAM, "serve", "--data", f"{folder.name}/{name}", "--port", port], stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL, text=True)
            self.addCleanup(lambda: (hub.kill(), hub.wait(), hub.stdout.close()))
            return hub, hub.stdout.readline().strip().rsplit(":", 1)[1]

        hub, port = serve("own", "0")
        server = Server([PROGRAM, "mcp", "--data", folder.name + "/own", "--agent", "ann", "--idle-exit", "1s"])
        self.addCleanup(server.end)
        server.call("state_set", state_key="k", value=1)
        hub.kill()
        hub.wait()
        serve("other", port)
        answer, is_error = server.call("state_get", state_key="k")
        self.assertEqual((answer["value"], is_error), (1, False))


if __name__ == "__main__":
    unittest.main()
