"""A model server whose responses a test dictates. It streams Anthropic's Messages API and OpenAI's Responses API.

A request belongs to the conversation that the last `ROLE:name` in its user messages names. It stays open until the test
gives that conversation its next response.
"""

from __future__ import annotations

import dataclasses
import itertools
import json
import queue
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

TIMEOUT = 60
CALL_NUMBERS = itertools.count(1)


@dataclasses.dataclass
class Response:
    """A tool call if `tool` is set, or else a text that ends the turn."""

    text: str = ""
    tool: str | None = None
    arguments: Any = None
    namespace: str | None = None
    output_tokens: int = 50
    # An HTTP status, headers and a body, instead of a model's response.
    error: tuple[int, dict[str, str], Any] | None = None
    id: str = dataclasses.field(default_factory=lambda: f"call_{next(CALL_NUMBERS)}")


def plain_text(content: Any) -> str:
    if isinstance(content, list):
        return "\n".join(map(plain_text, content))
    if isinstance(content, dict):
        return plain_text(content.get("text", content.get("content", content.get("tool_name"))))
    return str(content or "")


class Request:
    """What a client sent to its model."""

    def __init__(self, body: dict[str, Any]) -> None:
        self.body = body
        self.items: list[dict[str, Any]] = body.get("messages") or body.get("input") or []
        self.text = json.dumps(body, ensure_ascii=False)
        self.response: queue.Queue[Response] = queue.Queue()

    @property
    def role(self) -> str | None:
        prompts = [item for item in self.items if item.get("role") == "user" or item.get("type") == "agent_message"]
        contents = [item["content"] for item in prompts]
        parts = [part for content in contents for part in (content if isinstance(content, list) else [content])]
        typed = [part for part in parts if isinstance(part, str) or part.get("type") != "tool_result"]
        names: list[str] = re.findall(r"ROLE:(\w+)", json.dumps(typed))
        return names[-1] if names else None

    @property
    def is_agent_turn(self) -> bool:
        """False for the client's own requests, such as those for a title or a suggestion."""
        has_tools = self.body.get("tools") or any(item.get("tools") for item in self.items)
        has_format = (self.body.get("text") or {}).get("format")
        return bool(has_tools) and not has_format and "SUGGESTION MODE" not in json.dumps(self.items[-2:])

    def result(self, call: str) -> str:
        for item in self.items:
            if item.get("call_id") == call and item["type"].endswith("_output"):
                return plain_text(item["output"]) if "output" in item else json.dumps(item)
            for part in item["content"] if isinstance(item.get("content"), list) else []:
                if part.get("tool_use_id") == call:
                    return plain_text(part.get("content"))
        raise LookupError(f"the request has no result of {call}")


class Conversation:
    """The model's side of one conversation."""

    def __init__(self, role: str) -> None:
        self.role = role
        self.incoming: queue.Queue[Request] = queue.Queue()
        self.pending: Request | None = None
        # While this is set, it is the response to every new request.
        self.failure: Response | None = None

    def has_request(self, timeout: float) -> bool:
        try:
            self.pending = self.pending or self.incoming.get(timeout=timeout)
        except queue.Empty:
            return False
        return True

    def request(self, timeout: float = TIMEOUT) -> Request:
        """The request that waits for a response."""
        if not self.has_request(timeout) or self.pending is None:
            raise AssertionError(f"the client of {self.role} did not call its model within {timeout} s")
        return self.pending

    def respond(self, response: Response) -> str:
        request, self.pending = self.request(), None
        request.response.put(response)
        return response.id

    def end_turn(self, text: str = "done") -> None:
        self.respond(Response(text=text))

    def start(self, tool: str, arguments: Any, namespace: str | None = None) -> str:
        """Starts a tool call and returns its id."""
        return self.respond(Response(tool=tool, arguments=arguments, namespace=namespace))

    def result(self, call: str, timeout: float = TIMEOUT) -> str:
        return self.request(timeout).result(call)

    def call(self, tool: str, arguments: Any, namespace: str | None = None) -> str:
        """Calls a tool and returns the result as the model reads it."""
        return self.result(self.start(tool, arguments, namespace))


def anthropic_events(response: Response, model: str) -> list[dict[str, Any]]:
    message = {"id": f"msg_{response.id}", "type": "message", "role": "assistant", "model": model, "content": []}
    block: dict[str, Any]
    if response.tool:
        block = {"type": "tool_use", "id": response.id, "name": response.tool, "input": {}}
        delta = {"type": "input_json_delta", "partial_json": json.dumps(response.arguments)}
    else:
        block, delta = {"type": "text", "text": ""}, {"type": "text_delta", "text": response.text}
    stop_reason = "tool_use" if response.tool else "end_turn"
    return [
        {"type": "message_start", "message": {**message, "usage": {"input_tokens": 1000, "output_tokens": 1}}},
        {"type": "content_block_start", "index": 0, "content_block": block},
        {"type": "content_block_delta", "index": 0, "delta": delta},
        {"type": "content_block_stop", "index": 0},
        {
            "type": "message_delta",
            "delta": {"stop_reason": stop_reason},
            "usage": {"output_tokens": response.output_tokens},
        },
        {"type": "message_stop"},
    ]


def openai_events(response: Response) -> list[dict[str, Any]]:
    item: dict[str, Any] = {"call_id": response.id, "name": response.tool}
    if not response.tool:
        item = {"type": "message", "role": "assistant", "content": [{"type": "output_text", "text": response.text}]}
    elif isinstance(response.arguments, str):
        item |= {"type": "custom_tool_call", "input": response.arguments}
    else:
        item |= {"type": "function_call", "arguments": json.dumps(response.arguments)}
    if response.namespace:
        item["namespace"] = response.namespace
    usage = {
        "input_tokens": 1000,
        "output_tokens": response.output_tokens,
        "total_tokens": 1000 + response.output_tokens,
    }
    return [
        {"type": "response.created", "response": {"id": f"resp_{response.id}"}},
        {"type": "response.output_item.done", "item": item},
        {"type": "response.completed", "response": {"id": f"resp_{response.id}", "usage": usage}},
    ]


class MockModel(ThreadingHTTPServer):
    daemon_threads = True

    def __init__(self, log: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.log = log
        self.conversations: dict[str, Conversation] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def conversation(self, role: str) -> Conversation:
        return self.conversations.setdefault(role, Conversation(role))


class Handler(BaseHTTPRequestHandler):
    server: MockModel

    def log_message(self, format: str, *arguments: Any) -> None:
        pass

    def send(self, status: int, content_type: str, body: str, headers: dict[str, str] | None = None) -> None:
        try:
            self.send_response(status)
            for name, value in (headers or {}).items():
                self.send_header(name, value)
            self.send_header("content-type", content_type)
            self.send_header("content-length", str(len(body.encode())))
            self.end_headers()
            self.wfile.write(body.encode())
        except ConnectionError:
            pass  # Tests kill clients in the middle of a request.

    def do_GET(self) -> None:
        self.send(404, "application/json", "{}")

    def do_POST(self) -> None:
        request = Request(json.loads(self.rfile.read(int(self.headers["content-length"]))))
        path, role = self.path.partition("?")[0], request.role
        with self.server.log.open("a") as log:
            log.write(json.dumps({"role": role, "path": path, "body": request.body}) + "\n")
        if not path.endswith(("/messages", "/responses")):
            return self.send(404, "application/json", "{}")
        response = Response(text="ok")
        if role and request.is_agent_turn:
            conversation = self.server.conversation(role)
            if conversation.failure is None:
                conversation.incoming.put(request)
            response = conversation.failure or request.response.get()
        if response.error:
            status, headers, body = response.error
            return self.send(status, "application/json", json.dumps(body), headers)
        is_anthropic = path.endswith("/messages")
        events = anthropic_events(response, request.body["model"]) if is_anthropic else openai_events(response)
        stream = "".join(f"event: {event['type']}\ndata: {json.dumps(event)}\n\n" for event in events)
        self.send(200, "text/event-stream", stream)
