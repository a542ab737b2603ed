"""What the official SDK of the Model Context Protocol makes of calls that no strict parser takes: each has its answer,
and the session goes on, over standard input and output and over HTTP. Needs `mcp` or `mcp<2`.

    Tools/pytest Tests/MCP/test_mcp_refusals.py
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import unittest
from collections.abc import AsyncIterator
from typing import Any

import mcp
from mcp import ClientSession, StdioServerParameters
from mcp.client.stdio import stdio_client
from real_hub import RealHub

PROGRAM = os.path.abspath(os.environ.get("MOAI_FLOW", ".build/debug/moai-flow"))
#: From version 2 on, which asks for the era of the server.
CLIENT: Any = getattr(mcp, "Client", None)
#: What a model sends, and what it is told.
REFUSED: list[tuple[Any, str]] = [
    (10**19, "send it as a string"),
    ({"deep": [10**30]}, "/value/deep/0"),
    ("x" * (5 << 20), "at most 4194304 bytes"),
    (functools.reduce(lambda inner, _: [inner], range(190), []), "nested deeper than"),
]


@contextlib.asynccontextmanager
async def connected(target: str | StdioServerParameters) -> AsyncIterator[Any]:
    """A client's session with a server that is started by a command, or is at a URL."""
    if CLIENT:
        async with CLIENT(target) as client:
            yield client
        return
    if isinstance(target, str):
        from mcp.client.streamable_http import streamablehttp_client

        transport: Any = streamablehttp_client(target)
    else:
        transport = stdio_client(target)
    async with transport as streams, ClientSession(*streams[:2]) as session:
        await session.initialize()
        yield session


class RefusalTests(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        hub = RealHub()
        self.addCleanup(hub.close)
        self.data = hub.data
        self.url = hub.url

    async def test_refusals(self) -> None:
        """a call that cannot be read is a tool's error that says what to send instead"""
        stdio = StdioServerParameters(command=PROGRAM, args=["mcp", "--data", self.data, "--agent", "ann"])
        for target in (stdio, f"{self.url}/mcp?agent_id=bob"):
            async with connected(target) as client:
                for value, advice in REFUSED:
                    with self.subTest(target=type(target).__name__, advice=advice):
                        call = client.call_tool("state_set", {"state_key": "k", "value": value})
                        result = await asyncio.wait_for(call, 60)
                        self.assertTrue(getattr(result, "is_error", None) or getattr(result, "isError", False))
                        self.assertIn(advice, result.content[0].text)
                result = await client.call_tool("state_set", {"state_key": "k", "value": str(10**19)})
                self.assertFalse(getattr(result, "is_error", None) or getattr(result, "isError", False))


if __name__ == "__main__":
    unittest.main()
