"""The official SDK of the Model Context Protocol against real servers: over standard input and output, and over HTTP.

    Tools/pytest Tests/MCP/test_mcp.py

with `mcp` or `mcp<2` installed.
"""

import asyncio
import contextlib
import json
import os
import subprocess
import unittest

import pytest
from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client
from mcp_stdio import Died, Server, kill_hub
from scratch_folder import ScratchFolder

try:
    from mcp import Client  # from version 2 on: it asks which era the server is of
except ImportError:
    Client = None
    from mcp.client.streamable_http import streamablehttp_client

PROGRAM = os.path.abspath(os.environ.get("MOAI_FLOW", ".build/debug/moai-flow"))
MODES = ["auto", "legacy"] if Client else ["legacy"]
LONGEST_WAIT_MS = 55_000


@contextlib.asynccontextmanager
async def connected(target, mode="legacy", handler=None):
    """A client's session with a server that is started by a command, or is at a URL."""
    if Client:
        async with Client(target, mode=mode, message_handler=handler) as client:
            yield client
        return
    transport = streamablehttp_client(target) if isinstance(target, str) else stdio_client(target)
    async with transport as streams, ClientSession(*streams[:2], message_handler=handler) as session:
        await session.initialize()
        yield session


async def call(client, tool, **arguments):
    """What a tool answers, and whether it is an error."""
    result = await client.call_tool(tool, arguments)
    return json.loads(result.content[0].text), getattr(result, "is_error", None) or getattr(result, "isError", False)


class ServerTests(unittest.IsolatedAsyncioTestCase):
    """A hub, and servers that use it."""

    def setUp(self):
        folder = ScratchFolder(PROGRAM)
        self.addCleanup(folder.cleanup)
        self.data = folder.name + "/data"
        self.hub = subprocess.Popen(
            [PROGRAM, "serve", "--data", self.data, "--port", "0"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
            text=True)
        self.addCleanup(self.end)
        self.url = self.hub.stdout.readline().split()[-1]

    def end(self):
        self.hub.terminate()
        self.hub.wait()
        self.hub.stdout.close()

    def stdio(self, agent):
        return StdioServerParameters(command=PROGRAM, args=["mcp", "--data", self.data, "--agent", agent])

    def http(self, agent):
        return f"{self.url}/mcp?agent_id={agent}"


class MCPTests(ServerTests):
    async def test_every_tool(self):
        """each tool on each transport, in each era"""
        for mode in MODES:
            for place in (self.stdio, self.http):
                with self.subTest(mode=mode, place=place.__name__):
                    name = f"{mode}-{place.__name__}"
                    async with connected(place(name), mode) as client:
                        await self.use_every_tool(client, name)

    async def use_every_tool(self, client, name):
        left = {tool.name for tool in (await client.list_tools()).tools}

        async def ok(tool, **arguments):
            left.discard(tool)
            content, is_error = await call(client, tool, **arguments)
            self.assertFalse(is_error, (tool, content))
            return content

        async def refused(tool, code, **arguments):
            left.discard(tool)
            content, is_error = await call(client, tool, **arguments)
            self.assertTrue(is_error, (tool, content))
            self.assertEqual(content["code"], code, content)
            return content

        missed = await ok("catch_up")
        idle = await ok("wait", wait_ms=1)
        key = f"{name}/tasks"
        await ok("state_update", state_key=key, ops=[{"op": "add", "element": "a"}])
        seen = await ok("state_get", state_key=key)
        self.assertEqual(seen["value"], ["a"])
        await ok("state_set", state_key=key, value=["b"], base=seen["revision"])
        changed = await refused(
            "state_set", "condition_failed", state_key=key, value=[], if_revision=seen["revision"])
        self.assertEqual(
            changed["changed"]["delta"]["ops"], [{"op": "remove", "element": "a"}, {"op": "add", "element": "b"}])
        await refused("state_delete", "invalid", state_key=key)
        self.assertEqual((await ok("state_list", prefix=name, include="value"))["keys"][0]["value"], ["b"])
        self.assertEqual((await ok("state_explain", state_key=key))["state_key"], key)
        await ok("state_sync", state_key=key, timeout_ms=100)
        await ok("state_changes", since="0")
        await ok("state_delete", state_key=key, if_revision=(await ok("state_get", state_key=key))["revision"])
        await refused("state_get", "unknown_key", state_key=key)
        for end in ("task_complete", "task_fail", "task_release"):
            await ok("task_add", payload=end, priority="critical")
            token = (await ok("task_claim"))["tasks"][0]["lease"]["handle"]
            await ok("task_renew", token=token)
            await ok(end, token=token, **({"reason": "no", "retry": False} if end == "task_fail" else {}))
            if end != "task_complete":
                await refused("task_complete", "lease_lost", token=token)
        token = (await ok("task_claim"))["tasks"][0]["lease"]["handle"]
        await ok("task_complete", token=token, result=1, writes=[{"state_key": f"{name}/out", "value": 1}])
        await ok("task_list", state="completed")
        plan = [{"name": "parser", "payload": 1}, {"payload": 2, "depends_on": ["parser"]}]
        first, second = (await ok("task_plan", tasks=plan))["tasks"]
        self.assertEqual((await ok("task_change", id=first["id"], title="the parser"))["title"], "the parser")
        await ok("task_note", id=first["id"], text="start with the lexer")
        self.assertIn("start with the lexer", str(await ok("task_list", task=first["id"])))
        self.assertIn(second["id"], str(await ok("task_list", brief=True, state="waiting")))
        for task in (second, first):
            await ok("task_cancel", id=task["id"])
        dead = (await ok("task_list", state="dead"))["tasks"][0]
        self.assertEqual((await ok("task_requeue", id=dead["id"]))["state"], "ready")
        await ok("task_cancel", id=dead["id"])
        held = await ok("reserve", files=[f"{name}.swift"])
        self.assertEqual((await ok("reservations_list", file=f"{name}.swift"))["reservations"][0]["agent_id"], name)
        await ok("release", token=held["handle"])
        question = await ok("ask", question="Merge?", choices=["yes", "no"])
        self.assertEqual((await ok("questions_list", open=True))["questions"][0]["id"], question["id"])
        await ok("question_withdraw", id=question["id"])
        proposal = await ok("propose", body="merge?", electorate=[name])
        self.assertEqual((await ok("vote", proposal=proposal["id"], vote="for"))["decision"], "approved")
        await ok("proposals_list", open=False)
        await ok("send_message", to=name, body="hello")
        mail = (await ok("read_inbox", wait_ms=1000))["messages"]
        self.assertEqual([message["body"] for message in mail], ["hello"])
        await ok("read_inbox", ack=[message["id"] for message in mail])
        await ok("memory_store", namespace=name, key="k", value=[1])
        self.assertEqual((await ok("memory_retrieve", namespace=name, key="k"))["value"], [1])
        version = {"state_key": "k", "value": 1, "version": 1, "timestamp": "2026-01-01T00:00:00Z", "agent_id": "a"}
        await ok("resolve_conflict", strategy="lww", state_key="k", versions=[version])
        await ok("agents_list")
        self.assertIn("decision", (await ok("wait", since=idle["handle"]))["kinds"])
        news = await ok("catch_up", ack=missed["handle"])
        self.assertIn("decision", [item["kind"] for item in news["items"]])
        self.assertEqual(left, set())

    async def test_resources(self):
        """shared values are resources; a client is told when one has changed that it subscribed to"""
        told = asyncio.Queue()

        async def handle(message):
            root = getattr(message, "root", message)
            if getattr(root, "method", None) == "notifications/resources/updated":
                told.put_nowait(str(root.params.uri))

        for place in (self.stdio, self.http):
            async with connected(place("ann"), handler=handle) as client:
                await call(client, "state_set", state_key="a b/é", value=1)
                resource = (await client.list_resources()).resources[0]
                self.assertEqual(resource.name, "a b/é")
                read = (await client.read_resource(resource.uri)).contents[0]
                self.assertIn('"value":1', read.text)
                self.assertEqual(len((await client.list_resource_templates()).resource_templates if Client else [1]), 1)
                with self.assertRaisesRegex(Exception, "there is no key"):
                    await client.read_resource(str(resource.uri) + "x")
                await client.subscribe_resource(resource.uri)
                await call(client, "state_set", state_key="other", value=1)
                await call(client, "state_set", state_key="a b/é", value=2)
                self.assertEqual(await asyncio.wait_for(told.get(), 60), str(resource.uri))
                await client.unsubscribe_resource(resource.uri)

    @unittest.skipUnless(Client, "the revision without a handshake is spoken from version 2 on")
    async def test_listen(self):
        """without a handshake, a request that listens is told the same, and of nothing else"""
        for place in (self.stdio, self.http):
            async with connected(place("ann"), "auto") as client:
                await call(client, "state_set", state_key="a b/é", value=1)
                uri = (await client.list_resources()).resources[0].uri
                async with client.listen(resource_subscriptions=[uri], tools_list_changed=True) as news:
                    self.assertIsNone(news.honored.tools_list_changed)
                    await call(client, "state_set", state_key="other", value=1)
                    await call(client, "state_set", state_key="a b/é", value=2)
                    self.assertEqual((await asyncio.wait_for(anext(news), 60)).uri, uri)

    @pytest.mark.slow
    async def test_progress(self):
        """who waits is told so each second"""
        for mode in MODES:
            for place in (self.stdio, self.http):
                told = asyncio.Queue()

                async def progress(now, total, message, told=told):
                    told.put_nowait((now, total))

                async with connected(place("ann"), mode) as client:
                    waiting = asyncio.create_task(
                        client.call_tool("task_claim", {"wait_ms": 54_500}, progress_callback=progress))
                    self.assertEqual([await asyncio.wait_for(told.get(), 60) for _ in range(2)], [(1, 55), (2, 55)])
                    await call(client, "task_add", payload=1)
                    (task,) = json.loads((await waiting).content[0].text)["tasks"]
                    await call(client, "task_complete", token=task["lease"]["handle"])

    async def test_hub_dies(self):
        """who works on a folder notices nothing when its hub is killed: another takes its place"""
        data = self.data + "-own"
        server = StdioServerParameters(
            command=PROGRAM, args=["mcp", "--data", data, "--agent", "ann", "--idle-exit", "1s"])
        async with connected(server) as client:
            for number in range(3):
                answer, is_error = await call(client, "state_update", state_key="n", ops=[{"op": "increment", "by": 1}])
                self.assertFalse(is_error, answer)
                self.assertEqual(answer["version"], number + 1)
                self.assertTrue(kill_hub(data))
            self.assertEqual((await call(client, "state_get", state_key="n"))[0]["value"], 3)

    @pytest.mark.slow
    async def test_budget(self):
        """no answer is larger than asked for, and what was left out can be had"""
        async with connected(self.stdio("ann")) as client:
            for number in range(60):
                await call(client, "state_set", state_key=f"k/{number:02}", value="é\"" * (number * 40))
            keys, after = [], {}
            while True:
                page, _ = await call(client, "state_list", prefix="k/", include="value", max_bytes=4096, **after)
                self.assertLessEqual(len(str(page).encode()), 4096 * 2)
                keys += [key["state_key"] for key in page["keys"]]
                if not page.get("next"):
                    break
                after = {"after": page["next"]}
            self.assertEqual(keys, [f"k/{number:02}" for number in range(60)])
            large, _ = await call(client, "state_get", state_key="k/59", max_bytes=4096)
            self.assertTrue(3000 < len(json.dumps(large, ensure_ascii=False).encode()) <= 4096)
            self.assertTrue(large["value_bytes"] > 4096 and "value" not in large)
            self.assertIn("a larger max_bytes", large["shortened"])

    @pytest.mark.real_time
    @pytest.mark.slow
    async def test_two_agents_one_dies(self):
        """a job through these tools alone: one agent is killed, another takes over, and its successor catches up"""
        async with connected(self.stdio("boss")) as boss:
            for number in range(3):
                await call(boss, "task_add", payload=number)
            worker = Server([PROGRAM, "mcp", "--data", self.data, "--agent", "ann"])
            claimed, _ = worker.call("task_claim", lease_ms=1500)
            self.assertEqual(len(claimed["tasks"]), 1)
            with self.assertRaises(Died):
                worker.kill()
            async with connected(self.stdio("bob")) as bob:
                for _ in range(3):
                    claimed, _ = await call(bob, "task_claim", wait_ms=LONGEST_WAIT_MS)
                    task = claimed["tasks"][0]
                    ops = [{"op": "increment", "by": 1}]
                    _, is_error = await call(
                        bob, "task_complete", token=task["lease"]["handle"],
                        writes=[{"state_key": f"done/{task['payload']}", "ops": ops}],
                        messages=[{"to": "boss", "body": task["payload"]}])
                    self.assertFalse(is_error)
            done, _ = await call(boss, "state_list", prefix="done/", include="value")
            self.assertEqual([key["value"] for key in done["keys"]], [1, 1, 1])
            mail, _ = await call(boss, "read_inbox", max=10)
            self.assertEqual(sorted(message["body"] for message in mail["messages"]), [0, 1, 2])
        async with connected(self.stdio("ann")) as ann:
            missed, _ = await call(ann, "catch_up")
            self.assertIn("lost", missed["items"][0], "the task that its last incarnation held")

    @pytest.mark.slow
    async def test_several_at_once(self):
        """requests of one client are answered as they are done, and a wait holds up nobody"""
        answered = asyncio.Event()

        async def increment() -> None:
            await call(client, "state_update", state_key="n", ops=[{"op": "increment", "by": 1}])
            answered.set()

        async def claim() -> list[object]:
            # On a slow machine, the other calls together can outlast a wait.
            while not (tasks := (await call(client, "task_claim", wait_ms=LONGEST_WAIT_MS))[0]["tasks"]):
                self.assertTrue(answered.is_set(), "the wait held up all other calls")
            return tasks

        async with connected(self.stdio("ann")) as client:
            await call(client, "agents_list")
            waiting = asyncio.create_task(claim())
            await asyncio.gather(*(increment() for _ in range(100)))
            self.assertEqual((await call(client, "state_get", state_key="n"))[0]["value"], 100)
            await call(client, "task_add", payload=1)
            self.assertEqual(len(await waiting), 1)


if __name__ == "__main__":
    unittest.main()
