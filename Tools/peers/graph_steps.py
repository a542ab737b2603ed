"""Measures LangGraph checkpointers with a graph that waits for each step to be stored."""

import asyncio
import contextlib
import os
import time
import uuid
from typing import Any, TypedDict

from counting_relay import counting_relay
from langgraph.checkpoint.postgres.aio import AsyncPostgresSaver
from langgraph.graph import END, START, StateGraph
from moaiflow import AsyncHub
from moaiflow.langgraph import SwarmSaver

STEPS = 20
# The runs of each graph, by the number of concurrent graphs.
RUNS = {1: 10, 8: 2}


class Progress(TypedDict):
    step: int
    note: str


async def advance(state: Progress) -> Progress:
    return {"step": state["step"] + 1, "note": os.urandom(250).hex()}


async def route(state: Progress) -> str:
    return "advance" if state["step"] < STEPS else END


async def run(graph: Any, times: int) -> Any:
    for _ in range(times):
        config = {"configurable": {"thread_id": uuid.uuid4().hex}}
        await graph.ainvoke({"step": 0}, config, durability="sync")
    return config


async def steps_per_second(savers: list[Any]) -> float:
    builder = StateGraph(Progress).add_node(advance).add_edge(START, "advance").add_conditional_edges("advance", route)
    graphs = [builder.compile(checkpointer=saver) for saver in savers]
    times = RUNS[len(graphs)]
    await run(graphs[0], 1)
    start = time.perf_counter()
    configs = await asyncio.gather(*(run(graph, times) for graph in graphs))
    seconds = time.perf_counter() - start
    for config in configs:
        assert (await graphs[0].aget_state(config)).values["step"] == STEPS
    return len(graphs) * times * STEPS / seconds


async def requests_per_step(hub_port: int) -> float:
    async with counting_relay(hub_port) as (port, traffic), AsyncHub(f"http://127.0.0.1:{port}") as hub:
        await steps_per_second([SwarmSaver(hub.swarm().join("graph"))])
        # One more run warms up.
        return traffic.requests / ((RUNS[1] + 1) * STEPS)


async def compare_savers(hub: str, database: str) -> dict[str, tuple[float, float]]:
    """Each graph gets its own PostgresSaver, because a shared one takes a lock."""
    figures = {}
    async with contextlib.AsyncExitStack() as stack:
        enter = stack.enter_async_context
        ours = SwarmSaver((await enter(AsyncHub(hub))).swarm().join("graph"))
        theirs = [await enter(AsyncPostgresSaver.from_conn_string(database)) for _ in range(max(RUNS))]
        await theirs[0].setup()
        for count in RUNS:
            rates = (await steps_per_second([ours] * count), await steps_per_second(theirs[:count]))
            figures[f"LangGraph steps/s, {count} at a time"] = rates
    return figures
