"""Fixtures for the tests of the framework integrations.

No test here starts Claude Code.
"""

import asyncio
import itertools
import json
import random
import unittest
from pathlib import Path
from unittest import mock

from moaiflow import AsyncHub
from real_hub import RealHub

ROOT = Path(__file__).resolve().parents[2]
CLIENT = ROOT / "clients" / "python"


def noise(size, seed=0):
    """Bytes that do not compress."""
    return random.Random(seed).randbytes(size)


class Crash(BaseException):
    """Stops an operation as the death of its process would."""


class ObservedState:
    """A member's real state. It counts calls and bytes, and can run a function before one call."""

    def __init__(self, state):
        self._state = state
        self.reset()

    def reset(self, before_call=None, interruption=None, only_writes=False):
        self._only_writes = only_writes
        self.calls = self.received = self.sent = 0
        self._before_call, self._interruption = before_call, interruption
        self.was_interrupted = False

    def _count(self, is_write=False):
        if self._only_writes and not is_write:
            return
        if self.calls == self._before_call:
            self.was_interrupted = True
            self._interruption()
        self.calls += 1

    def read(self, key):
        self._count()
        reading = self._state.read(key)
        self.received += len(json.dumps(reading and reading.value))
        return reading

    def keys(self, prefix):
        self._count()
        keys = list(self._state.keys(prefix))
        self.received += len(json.dumps(keys))
        return iter(keys)

    @property
    def _swarm(self):
        return self

    def _call(self, *arguments, **options):
        self._count()
        response = self._state._swarm._call(*arguments, **options)
        self.received += len(json.dumps(response))
        return response

    def batch(self, writes):
        self._count(is_write=True)
        self.sent += len(json.dumps(writes))
        return self._state.batch(writes)


def crash():
    raise Crash


class HubTestCase(unittest.IsolatedAsyncioTestCase):
    """The tests of a class share a hub, and each has its own swarm."""

    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.hub = RealHub()
        cls.addClassCleanup(cls.hub.close)
        cls.url = f"http://127.0.0.1:{cls.hub.port}"

    def setUp(self):
        self.client = self.hub.client
        self.addCleanup(self.client.close)
        self.swarm = self.client.swarm(self.unique())
        self.client.create_swarm(self.swarm.name)
        self.member = self.swarm.join("ann")
        self.observed = self.swarm.join("bob")
        self.observed.state = ObservedState(self.observed.state)

    async def asyncSetUp(self):
        # Debug mode is slow, and warns about the blocking calls with which the tests inspect the swarm.
        asyncio.get_running_loop().set_debug(False)

    def unique(self):
        return f"test-{next(self.numbers)}"

    def async_member(self):
        hub = AsyncHub(self.url)
        self.addAsyncCleanup(hub.close)
        return hub.swarm(self.swarm.name).join("carol")

    def keys(self, prefix=""):
        return list(self.swarm.state.keys(prefix))

    def use_small_requests(self):
        """With `value_bytes=1024`, a few kilobytes then need several requests."""
        patch = mock.patch("moaiflow._records.blobs._MAX_WRITES", 6)
        patch.start()
        self.addCleanup(patch.stop)
