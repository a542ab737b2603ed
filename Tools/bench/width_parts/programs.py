"""Runs the clients that are separate programs: commands, the MCP server and Node."""

import contextlib
import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from .samples import unique

TYPESCRIPT_CLIENT = Path(__file__).resolve().parents[3] / "clients/typescript/dist/index.js"
NODE = ("node", "--input-type=module", "-e")
# Runs each line as the body of an async function. The body can use `state`, and keep values in `kept`.
EVALUATOR = """
const {Hub} = await import(process.argv[1]), {createInterface} = await import("node:readline");
const state = new Hub(process.argv[2]).swarm().join("tess").state, kept = {}, compiled = {};
for await (const line of createInterface({input: process.stdin})) {
  try {
    await (compiled[line] ??= eval(`async () => { ${JSON.parse(line)} }`))();
    console.log("{}");
  } catch (error) {
    console.log(JSON.stringify({error: String(error)}));
  }
}"""


def has_typescript() -> bool:
    return TYPESCRIPT_CLIENT.is_file() and shutil.which("node") is not None


def run(*command: str | Path, stdin: bytes = b"") -> bytes:
    done = subprocess.run(command, input=stdin, capture_output=True, check=False)
    if done.returncode:
        raise RuntimeError(f"{Path(command[0]).name} exited with {done.returncode}: {done.stderr.decode()[-250:]}")
    return done.stdout


class LineProgram:
    """A program that responds to each line of JSON with one line."""

    def __init__(self, process: "subprocess.Popen[bytes]") -> None:
        assert process.stdin and process.stdout
        self.pid = process.pid
        self._input, self._output = process.stdin, process.stdout

    def ask(self, message: object) -> Any:
        self._input.write(json.dumps(message).encode() + b"\n")
        self._input.flush()
        # Notifications have a method.
        while "method" in (response := json.loads(self._output.readline())):
            pass
        if "error" in response or response.get("result", {}).get("isError"):
            raise RuntimeError(json.dumps(response))
        return response.get("result")


@contextlib.contextmanager
def line_program(*command: str | Path) -> Iterator[LineProgram]:
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        try:
            yield LineProgram(process)
        finally:
            process.terminate()


class MCPSession:
    def __init__(self, server: LineProgram) -> None:
        self.pid = server.pid
        self._server = server
        client = {"name": "width", "version": "1"}
        self.call("initialize", protocolVersion="2025-06-18", capabilities={}, clientInfo=client)

    def call(self, method: str, **params: object) -> Any:
        return self._server.ask({"jsonrpc": "2.0", "id": unique(), "method": method, "params": params})

    def tool(self, name: str, **arguments: object) -> Any:
        return self.call("tools/call", name=name, arguments=arguments)
