"""Fixed costs: starting each program, and the smallest call through each interface."""

import functools
import re
import sys
from pathlib import Path

import moaiflow
from hub_process import cpu_seconds
from moaiflow import Hub

from .bench import Bench, RunningHub
from .costs import Cost, Meter
from .programs import NODE, TYPESCRIPT_CLIENT, has_typescript, run
from .report import Job
from .samples import unique
from .yardsticks import Yardstick, json_both_ways, yardstick

STARTS = 4
# Each message to Node repeats its call this often, so that the message itself costs little.
NODE_CALLS = 50
COMMANDS = (("state", "set", "k", "1"), ("state", "get", "k"), ("status",))


def measure(bench: Bench, _: int) -> None:
    git = yardstick("git --version", lambda: run("git", "--version"), STARTS)
    bench.rows.add("CLI --version", lambda: run(bench.program, "--version"), git, most=STARTS)
    data = bench.folder()
    for command in COMMANDS:
        without_hub = functools.partial(run, bench.program, *command, "--data", data)
        bench.rows.add(f"CLI {' '.join(command[:2])}, no hub", without_hub, git, most=STARTS)
    data = bench.folder()
    with bench.hub(data) as hub:
        hub.rows.meter.settle()
        hub.rows.report.add("serve, until idle", 0, Cost(server_seconds=hub.process.cpu_seconds()), git, Job.FLAT)
        for command in (*COMMANDS, ("tasks", "add", "x")):
            hub.rows.add(f"CLI {' '.join(command[:2])}", functools.partial(hub.cli, *command), git, most=STARTS)
        hub.rows.add("Python Hub.open, hub runs", lambda: Hub.open(data).close(), git, most=STARTS)
        small_calls(bench, hub)
    open_new_folder(bench, git)
    imports(bench)


def small_calls(bench: Bench, hub: RunningHub) -> None:
    def new_client() -> None:
        with Hub(hub.process.url) as client:
            client.swarm().state.value("k")

    hub.rows.add("Python new client and one read", new_client, bench.read)
    hub.rows.add("Python read, small", lambda: hub.ann.state.value("k"), bench.read)
    hub.rows.add("Python set, small", lambda: hub.ann.state.set("k", unique()), bench.write)
    if has_typescript():
        node = hub.node()
        for name, call, reference in (("get", "get('k')", bench.read), ("set", "set('k', 1)", bench.write)):
            calls = functools.partial(node.ask, f"for (let n = 0; n < {NODE_CALLS}; n++) await state.{call}")
            # Node compiles a function only after many calls.
            calls()
            calls()
            hub.rows.through(node.pid).add(f"TypeScript {name}, small", calls, reference, per=NODE_CALLS)
    model = hub.mcp()
    rows = hub.rows.through(model.pid)
    rows.add("MCP tools/list", lambda: model.call("tools/list"), json_both_ways(model.call("tools/list")))
    rows.add("MCP state_get, small", lambda: model.tool("state_get", state_key="k"), bench.read)
    rows.add("MCP task_add", lambda: model.tool("task_add", payload="x"), bench.write)


def open_new_folder(bench: Bench, git: Yardstick) -> None:
    data = bench.folder()
    try:
        client = Meter().measure(lambda: Hub.open(data).close(), most=1, warm=False)
        pid = int(re.findall(r"process (\d+)", (data / "swarms.lock").read_text())[0])
        cost = client + Cost(server_seconds=cpu_seconds(pid))
        bench.rows.report.add("Python Hub.open, new folder", 0, cost, git, Job.FLAT)
    finally:
        run(bench.program, "stop", "--data", data)


def imports(bench: Bench) -> None:
    python = (sys.executable, "-I", "-X", f"pycache_prefix={bench.folder()}", "-c")
    code = f"import sys; sys.path.insert(0, {str(Path(moaiflow.__file__).parents[1])!r}); import moaiflow"
    standard = yardstick("json, http.client", lambda: run(*python, "import json, http.client"), STARTS)
    bench.rows.add("python, import moaiflow", lambda: run(*python, code), standard, most=STARTS)
    if has_typescript():
        script = f"import {TYPESCRIPT_CLIENT.as_uri()!r}"
        empty = yardstick("empty node", lambda: run(*NODE, ""), STARTS)
        bench.rows.add("node, import moaiflow", lambda: run(*NODE, script), empty, most=STARTS)
