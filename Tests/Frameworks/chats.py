"""Chat graphs, and a cipher, for the tests of long threads."""

import hashlib
import os
import random
import string
from typing import Annotated, TypedDict

from langgraph.channels import DeltaChannel
from langgraph.graph import START, MessagesState, StateGraph

THREAD = {"configurable": {"thread_id": "t"}}


class Cipher:
    """Like a real cipher, it never produces the same ciphertext twice."""

    def __init__(self, name="test"):
        self.name = name

    def encrypt(self, plaintext):
        nonce = os.urandom(16)
        return self.name, nonce + self.decrypt(self.name, nonce + plaintext)

    def decrypt(self, ciphername, ciphertext):
        data = ciphertext[16:]
        stream = hashlib.shake_128(ciphername.encode() + ciphertext[:16]).digest(len(data))
        return (int.from_bytes(data, "big") ^ int.from_bytes(stream, "big")).to_bytes(len(data), "big")


def text(number, length=300):
    return "".join(random.Random(number).choices(string.ascii_lowercase + " ", k=length))


def chat(saver, length=300, *, is_nested=False):
    def reply(state):
        return {"messages": [("ai", text(len(state["messages"]), length))]}

    builder = StateGraph(MessagesState).add_node("reply", chat(None, length) if is_nested else reply)
    return builder.add_edge(START, "reply").compile(checkpointer=saver)


def take_turn(graph, turn, length=300):
    return graph.invoke({"messages": [text(2 * turn, length)]}, THREAD, durability="sync")


def concatenate(state, writes):
    return [*state, *(item for write in writes for item in write)]


def delta_chat(saver, snapshot_frequency=1_000):
    class Chat(TypedDict):
        messages: Annotated[list, DeltaChannel(concatenate, snapshot_frequency=snapshot_frequency)]
        notes: Annotated[list, DeltaChannel(concatenate, snapshot_frequency=snapshot_frequency)]

    def reply(state):
        return {"messages": [text(len(state["messages"]))], "notes": [1]}

    return StateGraph(Chat).add_node(reply).add_edge(START, "reply").compile(checkpointer=saver)
