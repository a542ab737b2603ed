"""Kills a LangGraph graph in the middle of a node, and resumes it in another process.

    pip install 'moaiflow[langgraph]'
    moai-flow serve --data swarm-data &
    python3 Examples/Python/langgraph_resume.py http://127.0.0.1:8420

The second process repeats the interrupted node, but not the nodes that had finished.
"""

import operator
import os
import subprocess
import sys
import time
import uuid
from typing import Annotated, TypedDict

from langchain_core.runnables import RunnableConfig
from langgraph.graph import START, StateGraph
from moaiflow import Hub
from moaiflow.langgraph import SwarmSaver


class Report(TypedDict):
    sections: Annotated[list[str], operator.add]


def work(url: str, thread_id: str, name: str) -> None:
    """Starts the thread, or resumes it if it has a checkpoint."""

    def write_section(section: str) -> Report:
        print(f"{name} process: {section}", flush=True)
        if name == "first" and section == "review":
            time.sleep(600)  # A slow model call, during which the process is killed.
        return {"sections": [f"{section} by {name}"]}

    builder = StateGraph(Report)
    builder.add_node("research", lambda state: write_section("research"))
    builder.add_node("draft", lambda state: write_section("draft"))
    builder.add_node("review", lambda state: write_section("review"))
    builder.add_edge(START, "research").add_edge("research", "draft").add_edge("draft", "review")

    member = Hub(url, token=os.environ.get("MOAI_FLOW_TOKEN")).swarm().join(name)
    graph = builder.compile(checkpointer=SwarmSaver(member))
    config: RunnableConfig = {"configurable": {"thread_id": thread_id}}
    # The input None resumes a thread. With durability="sync", a node starts only after the previous step is stored.
    start = None if graph.get_state(config).next else Report(sections=[])
    print(", ".join(graph.invoke(start, config, durability="sync")["sections"]))


def main(url: str) -> None:
    command = [sys.executable, __file__, url, f"report-{uuid.uuid4()}"]
    with subprocess.Popen([*command, "first"], stdout=subprocess.PIPE, text=True) as first:
        for line in first.stdout or ():
            print(line, end="")
            if line.endswith("review\n"):
                first.kill()
    print(f"the first process exited with status {first.returncode}", flush=True)
    subprocess.run([*command, "second"], check=True)


if __name__ == "__main__":
    match sys.argv[1:]:
        case [url]:
            main(url)
        case [url, thread_id, name]:
            work(url, thread_id, name)
        case _:
            sys.exit("usage: langgraph_resume.py URL")
