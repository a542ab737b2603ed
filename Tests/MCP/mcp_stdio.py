"""A client of `moai-flow mcp` in a few lines, so that tests need nothing but Python."""

import collections
import contextlib
import json
import os
import signal
import subprocess
from typing import ClassVar

from mcp_results import OutputSchemas


class Died(Exception):
    """The server's process was killed in the middle of what it was asked."""


def kill_hub(data):
    """Kills the hub that holds a data folder, by the process id in the folder's lock. False: it has ended before."""
    with open(f"{data}/swarms.lock", encoding="utf-8") as lock:
        process = int(lock.readline().split()[1])
    try:
        os.kill(process, signal.SIGKILL)
    except ProcessLookupError:
        return False
    return True


class Server:
    """One agent's server. Given `dies_at`, a tool and a number, it is killed at its so-manieth call of that tool:
    "before" the request is sent, when it has been "sent", or when it is "done" but nobody has read the answer.

    Each successful tool call is checked against the tool's `outputSchema`."""

    # Shared, so that only a program's first server gets an additional request.
    schemas: ClassVar = collections.defaultdict(OutputSchemas)

    def __init__(self, command, dies_at=None, moment="before"):
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.requests = 0
        self.calls = collections.Counter()
        self.dies_at = dies_at
        self.moment = moment

    def ask(self, method, moment=None, **params):
        """The result of a request; a JSON-RPC error is a KeyError."""
        self.requests += 1
        if moment == "before":
            self.kill()
        message = {"jsonrpc": "2.0", "id": self.requests, "method": method, "params": params}
        self.process.stdin.write(json.dumps(message) + "\n")
        self.process.stdin.flush()
        if moment == "sent":
            self.kill()
        answer = self.answer()
        if moment == "done":
            self.kill()
        assert answer["id"] == self.requests, answer
        if method == "tools/call":
            self.schemas[self.process.args[0]].check(params, answer["result"], lambda: self.ask("tools/list"))
        return answer["result"]

    def answer(self):
        """The answer to the last request; those to anything else are left out."""
        while True:
            answer = json.loads(self.process.stdout.readline())
            if isinstance(answer, dict) and answer.get("id") == self.requests:
                return answer

    def call(self, tool, **arguments):
        """What a tool answers, and whether it is an error."""
        self.calls[tool] += 1
        moment = self.moment if self.dies_at == (tool, self.calls[tool]) else None
        result = self.ask("tools/call", moment, name=tool, arguments=arguments)
        return json.loads(result["content"][0]["text"]), result["isError"]

    def kill(self):
        self.process.kill()
        self.end()
        raise Died

    def end(self):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        # It may still have much to say.
        self.process.stdout.close()
        self.process.wait()
