"""A graph that appends the number of each step. As a program, it prints each number once the earlier steps are stored.

usage: counting_graph.py URL SWARM async|blocking
"""

import asyncio
import operator
import sys
from typing import Annotated, TypedDict

from langgraph.graph import END, START, StateGraph
from moaiflow import AsyncHub, Hub
from moaiflow.langgraph import SwarmSaver
from threads import config


class Count(TypedDict):
    steps: Annotated[list[int], operator.add]


def counting_graph(saver, steps, report=lambda step: None):
    def count(state):
        report(len(state["steps"]))
        return {"steps": [len(state["steps"])]}

    builder = StateGraph(Count).add_node(count).add_edge(START, "count")
    builder.add_conditional_edges("count", lambda state: "count" if len(state["steps"]) < steps else END)
    return builder.compile(checkpointer=saver)


if __name__ == "__main__":
    url, swarm, client = sys.argv[1:]
    member = (AsyncHub if client == "async" else Hub)(url).swarm(swarm).join("graph")
    graph = counting_graph(SwarmSaver(member), 1_000, lambda step: print(step, flush=True))
    if client == "async":
        asyncio.run(graph.ainvoke({"steps": []}, config(), durability="sync"))
    else:
        graph.invoke({"steps": []}, config(), durability="sync")
