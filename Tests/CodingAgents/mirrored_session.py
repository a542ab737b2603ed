"""Runs one turn through the Claude Agent SDK with a swarm as its session store, and prints the session's ID.

Only test_session_store.py starts it, inside the namespaces. Arguments: the hub's URL, the prompt, and optionally the ID
of the session to resume.
"""

import asyncio
import json
import sys

import isolation
from claude_agent_sdk import ClaudeAgentOptions, ResultMessage, query
from moaiflow import AsyncHub
from moaiflow.claude import SwarmSessionStore


async def main(url, prompt, resume=None):
    async with AsyncHub(url) as hub:
        options = ClaudeAgentOptions(session_store=SwarmSessionStore(hub.swarm().join("sdk")), resume=resume)
        async for message in query(prompt=prompt, options=options):
            if isinstance(message, ResultMessage):
                print(json.dumps({"session": message.session_id}))


if __name__ == "__main__":
    if not isolation.is_isolated():
        sys.exit("mirrored_session.py must be started by test_session_store.py")
    asyncio.run(main(*sys.argv[1:]))
