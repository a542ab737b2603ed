"""Calls of tools made up from their schemas, and messages that are none: no answer exceeds its budget, each request has
one, and the server neither hangs nor ends.

    python3 Tests/MCP/mcp_fuzz.py --binary .build/debug/moai-flow --calls 10000 --seed 1
"""

import argparse
import collections
import json
import random
import signal
import time

from mcp_stdio import Server
from scratch_folder import ScratchFolder

DEFAULT_BYTES = 16_384
#: Seconds that one answer may take; no call waits longer than `WAITS`.
PATIENCE = 20
WAITS = [0, 1, 10]
SIZES = [4_096, 5_000, 70_000]
NAMES = ["k", "a/b", "é\"", "0", "x" * 300, "z"]
OBJECTS = [
    {"op": "add", "element": {"b": [1] * 50}}, {"op": "increment", "by": 1},
    {"op": "put", "field": "f", "value": [None]}, {"state_key": "k", "value": "v" * 5_000},
    {"state_key": "a/b", "ops": [{"op": "increment", "by": 2}]},
    {"to": "z", "body": "b" * 9_000}, {"to": "z", "body": {"é": "\x07\u202e"}}, {},
]
STRANGE = [None, 1, -1, 1.5, [], {}, "", "\u202e", True, 2**62, -2**63, [[1]]]
#: Lines to which a request's answer must still come.
NOISE = [
    "", "{", "[]", "null", "1", "[1, 2]", '{"jsonrpc": "2.0"}', '{"jsonrpc": "1.0", "id": 1, "method": "ping"}',
    "\x00\x01", '{"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": 99}}', "[" * 500,
    '{"jsonrpc": "2.0", "id": {}, "method": "ping"}', '{"jsonrpc": "2.0", "id": "x", "result": {}}', "é" * 10_000,
]


class Fuzzer:
    def __init__(self, server, chance):
        self.server = server
        self.chance = chance
        self.tools = server.ask("tools/list")["tools"]
        #: Ids, tokens and cursors of answers, without which most calls would be refused at once.
        self.seen = ["z"]

    def value(self, name, schema):
        chance = self.chance
        if chance.random() < 0.03:
            return chance.choice(STRANGE)
        if "enum" in schema:
            return chance.choice(schema["enum"])
        if name in ("wait_ms", "timeout_ms"):
            return chance.choice(WAITS)
        if name == "max_bytes":
            return chance.choice(SIZES)
        if name in ("token", "proposal", "reply_to", "since", "ack", "after"):
            return chance.choice(self.seen)
        kind = schema.get("type")
        kind = kind[0] if isinstance(kind, list) else kind
        if kind == "integer":
            return chance.choice([0, 1, 2, 5, 100, 1_000, chance.randrange(1 << 40)])
        if kind == "boolean":
            return chance.random() < 0.5
        if kind == "array":
            return [self.value("", schema.get("items", {})) for _ in range(chance.choice([0, 1, 1, 2, 5]))]
        if kind == "object":
            return chance.choice(OBJECTS)
        if kind == "string":
            return chance.choice(NAMES)
        return chance.choice(["x", "z" * 3_000, {"a": ["é" * 100] * 200}])

    def call(self):
        """One call; returns what came of it."""
        tool = self.chance.choice(self.tools)
        schema = tool["inputSchema"]
        arguments = {
            name: self.value(name, field) for name, field in schema["properties"].items()
            if self.chance.random() < (0.97 if name in schema["required"] else 0.3)}
        if tool["name"] == "wait":
            # It waits for most of a minute if the call says nothing.
            arguments["wait_ms"] = self.chance.choice(WAITS)
        if self.chance.random() < 0.05:
            self.server.process.stdin.write(self.chance.choice(NOISE) + "\n")
        result = self.server.ask("tools/call", name=tool["name"], arguments=arguments)
        content = json.loads(result["content"][0]["text"])
        limit = arguments.get("max_bytes")
        limit = limit if limit in SIZES else DEFAULT_BYTES
        size = len(result["content"][0]["text"].encode())
        if result["isError"]:
            assert content["code"] not in ("internal", "unreachable"), (tool["name"], arguments, content)
        assert size <= limit, f"{tool['name']} {arguments}: {size} bytes, {limit} were allowed"
        assert result["isError"] or texts_match_structured_content(result), (tool["name"], arguments, result)
        self.remember(content)
        return content["code"] if result["isError"] else "done"

    def remember(self, content):
        if isinstance(content, dict):
            self.seen += [content[name] for name in ("handle", "id", "cursor") if isinstance(content.get(name), str)]
            content = list(content.values())
        if isinstance(content, list):
            for element in content[:20]:
                self.remember(element)
        del self.seen[:-200]


def texts_match_structured_content(result):
    """The first block is the result as JSON. A second block holds one text field, which the JSON omits."""
    first, *texts = (block["text"] for block in result["content"])
    content = json.loads(first)
    structured = result["structuredContent"]
    omitted = [value for name, value in structured.items() if name not in content]
    return structured | content == structured and omitted == texts


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--calls", type=int, default=10_000)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    start = time.monotonic()
    with ScratchFolder(options.binary) as folder:
        server = Server([options.binary, "mcp", "--data", folder + "/data", "--agent", "z", "--idle-exit", "5s"])
        fuzzer = Fuzzer(server, random.Random(options.seed))
        outcomes = collections.Counter()
        for _ in range(options.calls):
            # A server that hangs ends the run.
            signal.alarm(PATIENCE)
            outcomes[fuzzer.call()] += 1
        signal.alarm(0)
        server.end()
    assert server.process.returncode == 0, server.process.returncode
    refused = ", ".join(f"{count} {code}" for code, count in outcomes.most_common())
    print(f"{options.calls} calls in {time.monotonic() - start:.0f} s: {refused}")


if __name__ == "__main__":
    main()
