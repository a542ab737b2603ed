"""LangGraph threads and Claude sessions that a release stored open whole, and can be continued."""

import asyncio
import contextlib
import os
import shutil
from pathlib import Path

import pytest
from framework_sample import ENTRIES, LONG_TEXT, SESSION, SUBAGENT, chat, encrypted_saver, indexed_store, thread
from hub import serving
from langchain_core.messages import convert_to_messages
from langgraph.types import Command
from moaiflow import Hub
from moaiflow.claude import SwarmSessionStore
from moaiflow.langgraph import SwarmSaver, SwarmStore

SAMPLES = sorted(path.parent.name for path in Path(__file__).parent.glob("*/framework-data"))
since_format_2 = pytest.mark.parametrize("member", [name for name in SAMPLES if name != "cd6175dc"], indirect=True)


@pytest.fixture(scope="module", params=SAMPLES)
def member(request, tmp_path_factory):
    sample = Path(__file__).parent / request.param / "framework-data"
    data = shutil.copytree(sample, tmp_path_factory.mktemp("sample") / "data")
    with serving(os.environ["MOAI_FLOW"], data) as url, contextlib.closing(Hub(url)) as hub:
        yield hub.swarm().join("ben")


def texts(state):
    return [message.content for message in state["messages"]]


def replies(graph, name):
    """The pending writes of the thread's steps, newest first."""
    tasks = [task for snapshot in graph.get_state_history(thread(name)) for task in snapshot.tasks]
    return [convert_to_messages(task.result["messages"])[0].content for task in tasks if task.name == "reply"]


def test_a_thread_keeps_its_history_and_continues(member):
    graph = chat(SwarmSaver(member))
    stored = ["Hello", "1", LONG_TEXT, "3"]
    history = [texts(snapshot.values) for snapshot in graph.get_state_history(thread("chat"))]
    assert history == [stored[:count] for count in (4, 3, 2, 2, 1, 0)]
    assert replies(graph, "chat") == ["3", "1"]
    assert texts(graph.invoke({"messages": ["More"]}, thread("chat"), durability="sync")) == [*stored, "More", "5"]
    graph.checkpointer.remove_leftovers(older_than=0)
    graph.checkpointer.copy_thread("chat", "copy")
    graph.checkpointer.prune(["chat"])
    graph = chat(SwarmSaver(member))
    assert [texts(snapshot.values) for snapshot in graph.get_state_history(thread("copy"))][3:] == history
    assert replies(graph, "copy") == ["5", "3", "1"]
    assert texts(graph.get_state(thread("chat")).values) == [*stored, "More", "5"]


@since_format_2
def test_an_encrypted_thread_continues(member):
    graph = chat(encrypted_saver(member))
    assert texts(graph.invoke({"messages": ["More"]}, thread("chat"))) == [LONG_TEXT, "1", "More", "3"]


@since_format_2
def test_the_store_keeps_embeddings_and_ttls(member):
    store = indexed_store(member)
    found = store.search(("notes",), query="a", refresh_ttl=False)
    assert [(item.key, item.score) for item in found] == [("kept", pytest.approx(0.6)), ("expired", 0)]
    assert store.sweep_ttl() == 1


def test_an_interrupted_thread_resumes(member):
    graph = chat(SwarmSaver(member))
    assert [pause.value for pause in graph.get_state(thread("paused")).interrupts] == ["Proceed?"]
    assert texts(graph.invoke(Command(resume="Yes"), thread("paused"))) == ["Ask", "Yes"]


def test_the_store_keeps_its_items(member):
    items = SwarmStore(member).search(("users",))
    assert [(item.namespace, item.key, item.value) for item in items] == [
        (("users", "ann"), "profile", {"language": "Swift"})
    ]


def test_a_session_continues_without_duplicates(member):
    store = SwarmSessionStore(member)
    assert [session["session_id"] for session in asyncio.run(store.list_sessions("shop"))] == ["session-1"]
    assert asyncio.run(store.load(SUBAGENT)) == ENTRIES[:1]
    new = {"type": "user", "uuid": "new"}
    asyncio.run(store.append(SESSION, [ENTRIES[-1], new]))
    assert asyncio.run(store.load(SESSION)) == [*ENTRIES, new]
