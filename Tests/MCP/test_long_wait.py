"""An idle agent whose client looks for it, by the official SDK: a wait as a task of the protocol.

    Tools/pytest Tests/MCP/test_long_wait.py

with `mcp` from version 2.3 on.
"""

import asyncio
import contextlib
import json
import subprocess
from typing import Any, Literal

from mcp import Client, MCPError
from mcp.client import ClientExtension
from mcp.client.extension import ResultClaim
from mcp_types import CallToolResult, Request, Result
from pydantic import BaseModel, Field
from test_mcp import PROGRAM, ServerTests, call


class Handle(Result):
    """What comes in the place of a result."""

    result_type: Literal["task"] = Field(alias="resultType")
    task_id: str = Field(alias="taskId")
    status: str
    poll_interval_ms: int = Field(alias="pollIntervalMs")


class Standing(Result):
    """What a look at it says."""

    task_id: str = Field(alias="taskId")
    status: str
    result: dict[str, Any] | None = None


class Params(BaseModel):
    """Which task is meant."""

    taskId: str


class AboutTask(Request[Params, str]):
    """A request about a task; its id stands in a header, too."""

    name_param = "taskId"


class Tasks(ClientExtension):
    """A client that looks again until the task is over, as the extension's text says."""

    identifier = "io.modelcontextprotocol/tasks"

    def __init__(self):
        self.handles = []
        self.looks = 0

    def claims(self):
        return [ResultClaim(result_type="task", model=Handle, resolve=self.resolve)]

    async def resolve(self, handle, context):
        self.handles.append(handle.task_id)
        while True:
            self.looks += 1
            request = AboutTask(method="tasks/get", params=Params(taskId=handle.task_id))
            standing = await context.session.send_request(request, Standing)
            if standing.status == "completed":
                return CallToolResult.model_validate(standing.result)
            await asyncio.sleep(handle.poll_interval_ms / 10_000)


class LongWaitTests(ServerTests):
    @contextlib.asynccontextmanager
    async def idle(self, target):
        """A client, its extension, and a call of `wait` without an end that has become a task."""
        tasks = Tasks()
        async with Client(target, mode="2026-07-28", extensions=[tasks]) as client:
            waiting = asyncio.create_task(call(client, "wait"))
            while not tasks.looks:
                await asyncio.sleep(0.05)
            self.assertFalse(waiting.done())
            yield client, tasks, waiting
            waiting.cancel()

    def run_program(self, *arguments):
        subprocess.run([PROGRAM, *arguments, "--data", self.data], check=True, capture_output=True)

    async def test_woken(self):
        """§5.8 over both transports a message ends it; who looks once more reads the same"""
        for name, target in (("ann", self.stdio("ann")), ("bob", self.http("bob"))):
            with self.subTest(name):
                if name == "bob":
                    self.run_program("agents", "register", "bob")
                async with self.idle(target) as (client, tasks, waiting):
                    self.run_program("send", name, "hello", "--agent", "cat")
                    concerns, is_error = await asyncio.wait_for(waiting, 30)
                    self.assertFalse(is_error)
                    self.assertEqual(concerns["kinds"], ["message"])
                    again = AboutTask(method="tasks/get", params=Params(taskId=tasks.handles[0]))
                    standing = await client.session.send_request(again, Standing)
                    self.assertEqual(json.loads(standing.result["content"][0]["text"])["kinds"], ["message"])

    async def test_after_a_restart(self):
        """the hub ends and another one begins: the task goes on, since nobody keeps it"""
        async with self.idle(self.stdio("ann")) as (_, _, waiting):
            self.hub.kill()
            self.hub.wait()
            await asyncio.sleep(1)
            self.run_program("send", "ann", "hello", "--agent", "cat")
            concerns, _ = await asyncio.wait_for(waiting, 60)
            self.assertEqual(concerns["kinds"], ["message"])

    async def test_refusals(self):
        """a client that does not take tasks gets none, who says nothing of them cannot ask, a made-up id is none"""
        async with Client(self.stdio("ann"), mode="2026-07-28") as client:
            concerns, _ = await call(client, "wait", wait_ms=10)
            self.assertEqual(concerns["kinds"], [])
            for method in ("tasks/get", "tasks/update", "tasks/cancel"):
                with self.assertRaises(MCPError) as refused:
                    await client.session.send_request(AboutTask(method=method, params=Params(taskId="x")), Result)
                self.assertEqual(refused.exception.code, -32021)
        async with self.idle(self.stdio("ben")) as (client, tasks, _):
            for made_up in ("", "x", "e30=", "bnVsbA==", "A" * 100_000):
                with self.assertRaises(MCPError) as refused:
                    await client.session.send_request(
                        AboutTask(method="tasks/get", params=Params(taskId=made_up)), Result)
                self.assertEqual(refused.exception.code, -32602)
            # There is nothing to end: it is acknowledged.
            await client.session.send_request(
                AboutTask(method="tasks/cancel", params=Params(taskId=tasks.handles[0])), Result)
