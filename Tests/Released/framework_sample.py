"""Writes the sample of LangGraph threads and Claude sessions. test_framework_data.py reads and continues them."""

from __future__ import annotations

import asyncio
import random
from typing import Any

from langgraph.checkpoint.serde.encrypted import EncryptedSerializer
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import interrupt
from moaiflow import Member
from moaiflow.claude import SwarmSessionStore
from moaiflow.langgraph import SwarmSaver, SwarmStore

# Released samples contain these values. Add new ones instead of changing them.
LONG_TEXT = random.Random(1).randbytes(3000).hex()
SESSION = {"project_key": "shop", "session_id": "session-1"}
SUBAGENT = SESSION | {"subpath": "subagents/agent-1"}
ENTRIES = [
    {"type": "user", "uuid": str(number), "message": {"role": "user", "content": text}}
    for number, text in enumerate(["Größe 🐝", LONG_TEXT, "Thanks"])
]
# Small enough that LONG_TEXT is stored in several chunks.
VALUE_BYTES = 1024


class ReversingCipher:
    def encrypt(self, plaintext: bytes) -> tuple[str, bytes]:
        return "reversed", plaintext[::-1]

    def decrypt(self, ciphername: str, ciphertext: bytes) -> bytes:
        return ciphertext[::-1]


def encrypted_saver(member: Member) -> SwarmSaver:
    return SwarmSaver(member, "encrypted", serde=EncryptedSerializer(ReversingCipher()))


def indexed_store(member: Member) -> SwarmStore:
    index = {"dims": 2, "embed": lambda texts: [[text.count("a"), text.count("b")] for text in texts]}
    return SwarmStore(member, "indexed", index=index)


def thread(name: str) -> Any:
    return {"configurable": {"thread_id": name}}


def chat(saver: SwarmSaver) -> Any:
    """A graph that replies with the number of messages, and pauses at the message "Ask"."""

    def reply(state: MessagesState) -> dict[str, Any]:
        messages = state["messages"]
        return {"messages": [("ai", interrupt("Proceed?") if messages[-1].content == "Ask" else str(len(messages)))]}

    return StateGraph(MessagesState).add_node(reply).add_edge(START, "reply").compile(checkpointer=saver)


def write_framework_sample(member: Member) -> None:
    graph = chat(SwarmSaver(member, value_bytes=VALUE_BYTES))
    for name, text in [("chat", "Hello"), ("chat", LONG_TEXT), ("paused", "Ask")]:
        graph.invoke({"messages": [text]}, thread(name), durability="sync")
    SwarmStore(member).put(("users", "ann"), "profile", {"language": "Swift"})
    chat(encrypted_saver(member)).invoke({"messages": [LONG_TEXT]}, thread("chat"), durability="sync")
    store = indexed_store(member)
    store.put(("notes",), "kept", {"text": "aaabbbb"})
    store.put(("notes",), "expired", {"text": "b"}, ttl=0)
    store.get(("notes",), "expired")
    sessions = SwarmSessionStore(member, value_bytes=VALUE_BYTES)
    for key, entries in [(SESSION, ENTRIES[:2]), (SESSION, ENTRIES[2:]), (SUBAGENT, ENTRIES[:1])]:
        asyncio.run(sessions.append(key, entries))
