"""Networks of their own for tests, on Linux and as root. Nothing changes in the machine's own network."""

import ctypes
import os
import shutil
import subprocess
import sys
import unittest
from collections.abc import Callable
from typing import TypeVar

CLONE_NEWNET = 0x4000_0000
LIBC = ctypes.CDLL(None, use_errno=True)
Result = TypeVar("Result")


class Namespace:
    """A network with nothing but its own 127.0.0.1. It ends with the last process and connection in it."""

    def __init__(self) -> None:
        if sys.platform != "linux":
            raise unittest.SkipTest("SKIPPED: network namespaces need Linux")
        if not shutil.which("ip"):
            raise unittest.SkipTest("SKIPPED: there is no 'ip'; the package iproute2 has it")
        before = Namespace.of_this_thread()
        try:
            if LIBC.unshare(CLONE_NEWNET):
                raise unittest.SkipTest("SKIPPED: a network namespace can only be made by root")
            self.descriptor = Namespace.of_this_thread()
            Namespace.enter(before)
        finally:
            os.close(before)
        self.ip("link set lo up")

    @staticmethod
    def of_this_thread() -> int:
        return os.open("/proc/thread-self/ns/net", os.O_RDONLY)

    @staticmethod
    def enter(descriptor: int) -> None:
        if LIBC.setns(descriptor, CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), "a network namespace cannot be entered")

    def run(self, function: Callable[[], Result]) -> Result:
        """Calls it there. The connections, threads and processes that it makes stay there."""
        before = Namespace.of_this_thread()
        Namespace.enter(self.descriptor)
        try:
            return function()
        finally:
            Namespace.enter(before)
            os.close(before)

    def ip(self, words: str) -> None:
        self.run(lambda: subprocess.run(["ip", *words.split()], check=True))

    def close(self) -> None:
        os.close(self.descriptor)


class Cable:
    """Joins two namespaces. The far one reaches the near one at `ADDRESS`."""

    ADDRESS = "10.77.0.1"

    def __init__(self, near: Namespace, far: Namespace) -> None:
        self.near = near
        near.ip(f"link add name cable type veth peer name cable netns /proc/{os.getpid()}/fd/{far.descriptor}")
        for end, address in ((near, Cable.ADDRESS), (far, "10.77.0.2")):
            end.ip(f"address add {address}/24 dev cable")
            end.ip("link set cable up")

    def cut(self) -> None:
        """No packet comes through, and nobody is told: not even that of a new connection."""
        self.near.ip("link set cable down")

    def mend(self) -> None:
        self.near.ip("link set cable up")
