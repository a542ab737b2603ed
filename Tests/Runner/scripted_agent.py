"""An Agent Client Protocol agent without a model.

usage: scripted_agent.py PATH resume|load|none|broken

For each prompt it runs PATH.py, which can use the functions of this file, and the variables `prompt` and `title`. It
appends each message that it receives to PATH.jsonl. The second argument says how it continues a session: `broken`
offers session/resume, and then returns an error.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

BASE, RESUME = Path(sys.argv[1]), sys.argv[2]
SHARED = BASE.parent
session = {}


class TurnEnded(Exception):
    """The argument has the fields of the response."""


def send(**message):
    print(json.dumps({"jsonrpc": "2.0"} | message), flush=True)


def receive():
    line = sys.stdin.readline() or sys.exit()
    with BASE.with_suffix(".jsonl").open("a") as log:
        log.write(line)
    return json.loads(line)


def request(method, **params):
    send(id=7, method=method, params={"sessionId": session["id"]} | params)
    while (message := receive()).get("id") != 7:
        pass
    return message


def update(type, **fields):
    send(method="session/update", params={"sessionId": session["id"], "update": {"sessionUpdate": type} | fields})


def say(text):
    update("agent_message_chunk", content={"type": "text", "text": text})


def write(path, text="done"):
    Path(path).write_text(f"{text}\n")


def note(name, text=""):
    """Appends a line to a file that the test reads."""
    with (SHARED / name).open("a") as file:
        print(text, file=file)


def first(name):
    """True only in the first call with this name, over all processes."""
    try:
        (SHARED / name).mkdir()
    except FileExistsError:
        return False
    return True


def spend(dollars):
    """Reports a model call. The protocol's cost is the session's total, also after a resume."""
    note(session["id"], dollars)
    note("calls", dollars)
    total = sum(map(float, (SHARED / session["id"]).read_text().split()))
    update("usage_update", used=1000, size=200_000, cost={"amount": total, "currency": "USD"})


def is_permitted(kind, title, *paths):
    call = {"toolCallId": title, "kind": kind, "title": title, "locations": [{"path": path} for path in paths]}
    options = [{"optionId": id, "name": id, "kind": id} for id in ("allow_always", "allow_once", "reject_once")]
    response = request("session/request_permission", toolCall=call, options=options)
    return response["result"]["outcome"].get("optionId") == "allow_once"


def swarm(method, **params):
    """Starts the session's MCP server, and returns its response to one request."""
    (server,) = session["mcpServers"]
    variables = {"HOME": os.environ["HOME"]} | {entry["name"]: entry["value"] for entry in server["env"]}
    greeting = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "scripted", "version": "1"}}
    command = [server["command"], *server["args"]]
    with subprocess.Popen(command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        for id, (name, fields) in enumerate([("initialize", greeting), (method, params)]):
            message = {"jsonrpc": "2.0", "id": id, "method": name, "params": fields}
            print(json.dumps(message), file=process.stdin, flush=True)
            response = next(reply for reply in map(json.loads, process.stdout) if reply.get("id") == id)
        process.stdin.close()
        process.wait()
    return response


def fail(message, code=-32603):
    raise TurnEnded({"error": {"code": code, "message": message}})


def await_cancel():
    while receive().get("method") != "session/cancel":
        pass
    raise TurnEnded({"result": {"stopReason": "cancelled"}})


def respond(method, params):
    if method == "initialize":
        abilities = {"none": {}, "load": {"loadSession": True}}.get(RESUME, {"sessionCapabilities": {"resume": {}}})
        return {"protocolVersion": 1, "agentCapabilities": abilities}
    if method == "session/prompt":
        variables = {"prompt": params["prompt"][0]["text"], "title": os.environ.get("MOAI_FLOW_TASK_TITLE")}
        exec(BASE.with_suffix(".py").read_text(), globals() | variables)  # noqa: S102
        return {"stopReason": "end_turn"}
    session.update(params, id=params.get("sessionId", f"session-{os.getpid()}"))
    if method == "session/resume" and RESUME == "broken":
        fail("The session's file is damaged")
    if method == "session/load":
        say("replayed history")
    return {"sessionId": session["id"]} if method == "session/new" else {}


def main():
    while True:
        message = receive()
        if "id" in message and "method" in message:
            try:
                send(id=message["id"], result=respond(message["method"], message["params"]))
            except TurnEnded as ending:
                send(id=message["id"], **ending.args[0])


if __name__ == "__main__":
    main()
