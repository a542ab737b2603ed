"""Agents that vanish, by the official SDK of the Model Context Protocol, and two that edit one file.

    Tools/pytest Tests/MCP/test_departures.py

with `mcp` installed.
"""

import asyncio
import os
import pathlib
import signal
import statistics
import subprocess
import threading
import time
import unittest

import pytest
from scratch_folder import ScratchFolder
from test_mcp import PROGRAM, ServerTests, call, connected

pytestmark = pytest.mark.slow


class DepartureTests(ServerTests):
    """Whoever waits for what a killed agent has gets it within 30 seconds (§7.7)."""

    def server(self, agent: str) -> int:
        """The process that speaks for an agent."""
        listing = subprocess.run(["ps", "-Aww", "-o", "pid,args"], capture_output=True, text=True, check=True).stdout
        words = f"mcp --data {self.data} --agent {agent}"
        return next(int(line.split()[0]) for line in listing.splitlines() if line.endswith(words))

    async def lost(self, agent: str) -> None:
        """Kills an agent's server as the machine would, and takes what the SDK makes of that."""
        os.kill(self.server(agent), signal.SIGKILL)

    @pytest.mark.real_time
    async def test_killed_in_the_middle_of_a_task_and_of_a_lock(self):
        """§7.7 §9.9 its task and its files go to who waits for them"""
        async with connected(self.stdio("ben")) as ben:
            await call(ben, "task_add", payload="report", files=["report.md"])
            gone = asyncio.create_task(self.vanishing("ann"))
            while not (await call(ben, "task_list", state="leased"))[0]["tasks"]:
                await asyncio.sleep(0.05)
            refused, is_error = await call(ben, "reserve", files=["report.md"])
            self.assertTrue(is_error and refused["code"] == "reserved", refused)
            started = time.monotonic()
            await self.lost("ann")
            taken, _ = await call(ben, "task_claim", wait_ms=50_000)
            self.assertEqual(taken["tasks"][0]["payload"], "report")
            self.assertLess(time.monotonic() - started, 30)
            gone.cancel()

    async def vanishing(self, agent: str) -> None:
        async with connected(self.stdio(agent)) as client:
            await call(client, "task_claim")
            await asyncio.sleep(600)

    @pytest.mark.real_time
    async def test_killed_while_it_waits(self):
        """§9.10 a place in the queue ends with its agent, and nobody waits behind it"""
        async with connected(self.stdio("ben")) as ben, connected(self.stdio("cat")) as cat:
            held, _ = await call(ben, "reserve", names=["port"])

            async def waiting():
                async with connected(self.stdio("ann")) as ann:
                    await call(ann, "reserve", names=["port"], wait_ms=50_000)

            gone = asyncio.create_task(waiting())
            while "ann" not in str((await call(ben, "agents_list"))[0]):
                await asyncio.sleep(0.05)
            await asyncio.sleep(0.5)
            await self.lost("ann")
            next_one = asyncio.create_task(call(cat, "reserve", names=["port"], wait_ms=50_000))
            await asyncio.sleep(0.2)
            await call(ben, "release", token=held["handle"])
            taken, is_error = await next_one
            self.assertFalse(is_error, taken)
            gone.cancel()


class GuardTests(unittest.TestCase):
    def test_two_agents_edit_one_file_200_times(self) -> None:
        """§9.8 the guard before each edit lets one of them at a time"""
        with ScratchFolder(PROGRAM) as folder:
            root = pathlib.Path(folder).resolve()
            (root / "count").write_text("0")
            data = str(root / ".moai-flow")
            hub = subprocess.Popen(
                [PROGRAM, "serve", "--data", data, "--port", "0"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
            self.addCleanup(lambda: (hub.terminate(), hub.wait(), hub.stdout.close()))
            hub.stdout.readline()
            times: list[float] = []

            def edit(agent: str) -> None:
                for _ in range(100):
                    while True:
                        started = time.monotonic()
                        command = [PROGRAM, "guard", "count", "--hold", "300ms", "--agent", agent, "--data", data]
                        answer = subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)
                        times.append(time.monotonic() - started)
                        if answer.returncode == 0:
                            break
                        assert "reserved by" in answer.stderr or "has just reserved" in answer.stderr, answer.stderr
                    number = int((root / "count").read_text())
                    time.sleep(0.005)
                    (root / "count").write_text(str(number + 1))

            editors = [threading.Thread(target=edit, args=(agent,)) for agent in ["ann", "ben"]]
            for editor in editors:
                editor.start()
            for editor in editors:
                editor.join()
            self.assertEqual((root / "count").read_text(), "200")
            times.sort()
            late = times[int(len(times) * 0.99)]
            print(f"guard: median {statistics.median(times) * 1000:.0f} ms, p99 {late * 1000:.0f} ms")


if __name__ == "__main__":
    unittest.main()
