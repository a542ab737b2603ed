#!/usr/bin/env python3
"""Everything by which programs of others use a moai-flow, one name a line.

Commands with their options, routes with the fields of their bodies and answers, tools with their arguments.

    Tests/Released/interface.py PROGRAM              prints it
    Tests/Released/interface.py PROGRAM RELEASED     names what a released list has and this program has not
"""

from __future__ import annotations

import json
import pathlib
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).parent))

from hub import serving

Schema = dict[str, Any]

# Commands that the program passes on to its developers' tools, which describe them.
PASSED_ON = ["bench", "bench-hello", "child-writer", "crash"]


def commands(command: Schema, path: str = "") -> Iterator[str]:
    """A command with its arguments, and all below it."""
    path = f"{path} {command['commandName']}".strip()
    yield f"command {path}"
    for argument in command.get("arguments", []):
        names = ["-" * (1 if name["kind"] == "short" else 2) + name["name"] for name in argument.get("names", [])]
        for name in names or [f"<{argument['valueName']}>"]:
            yield f"command {path} {name}"
            for value in argument.get("allValues", []):
                yield f"command {path} {name} {value}"
    for below in command.get("subcommands", []):
        yield from commands(below, path)


def fields(
    schema: Schema | bool, document: Schema | bool, place: str, *, sent: bool, seen: tuple[str, ...] = ()
) -> Iterator[str]:
    """The fields of a JSON schema, at any depth, and the words that a field may have.

    Of what programs send it says what may be left out, of what they get what is always there.
    """
    if not isinstance(schema, dict) or not isinstance(document, dict):
        return
    if "$ref" in schema:
        if schema["$ref"] in seen:
            return
        seen += (schema["$ref"],)
        target = document
        for part in schema["$ref"].removeprefix("#/").split("/"):
            target = target[part]
        schema = target
    for word in schema.get("enum", []):
        yield f"{place} = {json.dumps(word)}"
    for name, below in schema.get("properties", {}).items():
        yield f"{place}.{name}"
        is_required = name in schema.get("required", [])
        if sent and not is_required:
            yield f"{place}.{name} may be left out"
        if not sent and is_required:
            yield f"{place}.{name} is always there"
        yield from fields(below, document, f"{place}.{name}", sent=sent, seen=seen)
    yield from fields(schema.get("items", False), document, f"{place}[]", sent=sent, seen=seen)
    for kind in ("oneOf", "anyOf", "allOf"):
        for below in schema.get(kind, []):
            yield from fields(below, document, place, sent=sent, seen=seen)


def routes(document: Schema) -> Iterator[str]:
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            if not isinstance(operation, dict):
                continue
            place = f"route {method.upper()} {path}"
            yield place
            for parameter in operation.get("parameters", []):
                yield f"{place} {parameter['in']} {parameter['name']}"
            for content in operation.get("requestBody", {}).get("content", {}).values():
                yield from fields(content.get("schema", {}), document, f"{place} body", sent=True)
            for status, answer in operation.get("responses", {}).items():
                # What is refused is told in one form by every route.
                told = "problem" if status == "default" else f"{place} {status}"
                for content in answer.get("content", {}).values():
                    yield from fields(content.get("schema", {}), document, told, sent=False)


def tools(url: str) -> Iterator[str]:
    message = {"jsonrpc": "2.0", "id": 1, "method": "tools/list", "params": {}}
    request = urllib.request.Request(
        f"{url}/mcp?agent_id=ann",
        json.dumps(message).encode(),
        {"Content-Type": "application/json", "Accept": "application/json, text/event-stream"},
    )
    with urllib.request.urlopen(request, timeout=30) as answer:
        found = json.load(answer)["result"]["tools"]
    for tool in found:
        yield f"tool {tool['name']}"
        yield from fields(tool["inputSchema"], tool["inputSchema"], f"tool {tool['name']} argument", sent=True)
        answer = tool.get("outputSchema", {})
        yield from fields(answer, answer, f"tool {tool['name']} answer", sent=False)


def described(program: str, *command: str) -> Schema:
    dump = subprocess.run([program, *command, "--experimental-dump-help"], capture_output=True, text=True, check=True)
    description: Schema = json.loads(dump.stdout)["command"]
    return description


def interface(program: str) -> list[str]:
    lines = set(commands(described(program)))
    for name in PASSED_ON:
        lines.update(commands(described(program, name), "moai-flow"))
    with tempfile.TemporaryDirectory() as folder, serving(program, pathlib.Path(folder)) as url:
        with urllib.request.urlopen(f"{url}/openapi.json", timeout=30) as answer:
            lines.update(routes(json.load(answer)))
        lines.update(tools(url))
    return sorted(lines)


def main() -> int:
    now = interface(sys.argv[1])
    if len(sys.argv) < 3:
        print("\n".join(now))
        return 0
    gone = sorted(set(pathlib.Path(sys.argv[2]).read_text().splitlines()) - set(now))
    for line in gone:
        print("gone:", line)
    return 1 if gone else 0


if __name__ == "__main__":
    sys.exit(main())
