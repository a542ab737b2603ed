"""Clients that lose responses and kill their hubs."""

import functools
import random
import threading
from collections.abc import Callable, Sequence
from typing import Any

from moaiflow import Hub, Member
from real_hub import RealHub

LOST_RESPONSES = 0.04
# The seconds that a workload may take on a busy machine.
DEADLINE = 600


class Faults:
    """Makes clients that lose responses, and that kill a hub after some of the commits."""

    def __init__(self, hubs: Sequence[RealHub]) -> None:
        self.hubs = hubs
        self.kills = 0
        self.lost_commits = 0
        self._commits = 0
        self._kill_at: Sequence[int] = ()
        self._lock = threading.Lock()
        self._clients: list[Hub] = []

    def close(self) -> None:
        for client in self._clients:
            client.close()

    def kill_at(self, *commits: int) -> None:
        self._kill_at = [self._commits + number for number in commits]

    def join(self, agent: str, *, consistency: str = "session") -> Member:
        first = len(self._clients) % len(self.hubs)
        urls = ",".join(hub.url for hub in [*self.hubs[first:], *self.hubs[:first]])
        client = Hub(urls, patience=DEADLINE, consistency=consistency)
        client._exchange = functools.partial(self._exchange, client._exchange, random.Random(agent))
        self._clients.append(client)
        return client.swarm().join(agent)

    def _exchange(self, exchange: Callable[..., Any], chance: random.Random, method: str, path: str, *rest: Any) -> Any:
        response = exchange(method, path, *rest)
        is_commit = path.endswith(("/batch", "/complete")) and response.head.status < 300
        is_lost = chance.random() < LOST_RESPONSES
        if is_commit:
            with self._lock:
                self._commits += 1
                if self._commits in self._kill_at:
                    self.restart(self.hubs[self.kills % len(self.hubs)])
                    is_lost = True
                self.lost_commits += is_lost
        if is_lost:
            raise ConnectionResetError("the test has lost this response")
        return response

    def restart(self, hub: RealHub) -> None:
        hub.kill()
        hub.start()
        self.kills += 1
