"""Measures task queues. A cycle adds a task, runs a handler that does nothing, and stores its result."""

import asyncio
import contextlib
import random
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from statistics import quantiles
from typing import Any

import bullmq
from moaiflow import AsyncHub
from redis.asyncio import Redis

PAYLOAD = "x" * 100
RESULT = "done"
# The concurrent handlers, the tasks in each add, and the tasks in all.
CYCLES = {"one at a time": (1, 1, 200), "32 at a time": (32, 1, 640), "32 at a time, bulk adds": (32, 100, 600)}
WARM_UP = 5
LATENCY_SAMPLES = 100


@dataclass
class Queue:
    add: Callable[[int], Awaitable[object]]
    # Runs a worker until this many results are stored. Each handler calls the function.
    work: Callable[[int, Callable[[], None]], Awaitable[None]]


class Countdown(asyncio.Event):
    def __init__(self, count: int) -> None:
        super().__init__()
        self._count = count

    def tick(self, *_: object) -> None:
        self._count -= 1
        if self._count == 0:
            self.set()


@contextlib.asynccontextmanager
async def hub_queue(url: str, concurrency: int) -> AsyncIterator[Queue]:
    async def add(count: int) -> None:
        await (member.add_task(PAYLOAD) if count == 1 else member.add_plan([{"payload": PAYLOAD}] * count))

    async def work(count: int, started: Callable[[], None]) -> None:
        done = Countdown(count)

        async def handle(_: object) -> str:
            started()
            done.tick()
            return RESULT

        await member.work(handle, concurrency=concurrency, stop=done, handle_signals=False)

    name = uuid.uuid4().hex
    async with AsyncHub(url) as hub:
        await hub.create_swarm(name)
        member = hub.swarm(name).join("worker")
        yield Queue(add, work)
        assert {task.get("result") async for task in member.swarm.tasks()} == {RESULT}


@contextlib.asynccontextmanager
async def bullmq_queue(url: str, concurrency: int, *, has_pool: bool) -> AsyncIterator[Queue]:
    """A pool lets Redis flush several writes at once. BullMQ's default is one connection."""

    async def connection() -> Any:
        if not has_pool:
            return url
        pool: Any = Redis.from_url(url, decode_responses=True)
        await asyncio.gather(*(pool.ping() for _ in range(concurrency)))
        return pool

    async def add(count: int) -> None:
        jobs = [{"name": "job", "data": PAYLOAD} for _ in range(count)]
        await (queue.add("job", PAYLOAD) if count == 1 else queue.addBulk(jobs))

    async def work(count: int, started: Callable[[], None]) -> None:
        async def handle(*_: object) -> str:
            started()
            return RESULT

        done = Countdown(count)
        worker = bullmq.Worker(queue.name, handle, options)
        worker.on("completed", done.tick)
        stack.push_async_callback(worker.close, force=True)
        await done.wait()

    async with contextlib.AsyncExitStack() as stack:
        queue = bullmq.Queue(uuid.uuid4().hex, {"connection": await connection()})
        stack.push_async_callback(queue.close)
        options = {"connection": await connection(), "concurrency": concurrency}
        await queue.getJobCounts()
        yield Queue(add, work)
        for start in range(0, sum((await queue.getJobCounts()).values()), 50):
            assert {job.returnvalue for job in await queue.getCompleted(start, start + 49)} == {RESULT}


async def cycles(
    opening: contextlib.AbstractAsyncContextManager[Queue], producers: int, batch: int, count: int
) -> float:
    """Fills the queue and then drains it. Returns tasks per second."""
    calls = iter(range(count // batch))

    async def produce() -> None:
        for _ in calls:
            await queue.add(batch)

    async with opening as queue:
        start = time.perf_counter()
        await asyncio.gather(*(produce() for _ in range(producers)))
        await queue.work(count, lambda: None)
        return count / (time.perf_counter() - start)


async def latencies(opening: contextlib.AbstractAsyncContextManager[Queue]) -> list[float]:
    """Returns the percentiles of the milliseconds from adding a task until an idle worker starts it."""
    starts: asyncio.Queue[float] = asyncio.Queue()
    times = []
    async with opening as queue:
        count = WARM_UP + LATENCY_SAMPLES
        worker = asyncio.ensure_future(queue.work(count, lambda: starts.put_nowait(time.perf_counter())))
        for _ in range(count):
            await asyncio.sleep(random.uniform(0.008, 0.014))
            start = time.perf_counter()
            await queue.add(1)
            times.append(1000 * (await starts.get() - start))
        await worker
    return quantiles(times[WARM_UP:], n=100)


async def compare_queues(hub: str, redis: str) -> dict[str, tuple[float, float]]:
    """Returns the figures of the hub and of BullMQ, which gets the better of its two configurations."""
    figures = {}
    for name, (concurrency, batch, count) in CYCLES.items():
        load = (concurrency if batch == 1 else 1, batch, count)
        rates = [await cycles(bullmq_queue(redis, concurrency, has_pool=pool), *load) for pool in (False, True)]
        figures[f"cycles/s, {name}"] = (await cycles(hub_queue(hub, concurrency), *load), max(rates))
    ours = await latencies(hub_queue(hub, 8))
    theirs = await latencies(bullmq_queue(redis, 8, has_pool=False))
    return figures | {f"enqueue to start, p{rank} ms": (ours[rank - 1], theirs[rank - 1]) for rank in (50, 95)}
