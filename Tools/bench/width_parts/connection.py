"""A plain HTTP connection, for streams and for requests that overlap."""

import json
import re
import socket
from collections.abc import Iterator

TIMEOUT_SECONDS = 240

# A method, a path and a JSON body. A relative path starts at the default swarm.
Request = tuple[str, str, object]


class Connection:
    def __init__(self, port: int) -> None:
        self._socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS)
        self._responses = self._socket.makefile("rb")

    def close(self) -> None:
        self._responses.close()
        self._socket.close()

    def send(self, method: str, path: str, body: object = None, accept: str = "application/json") -> None:
        data = b"" if body is None else json.dumps(body).encode()
        path = path if path.startswith("/") else f"/v1/swarms/default/{path}"
        head = (
            f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAccept: {accept}\r\n"
            f"Content-Type: application/json\r\nContent-Length: {len(data)}\r\n\r\n")
        self._socket.sendall(head.encode() + data)

    def receive(self) -> bytes:
        head = self._head()
        body = self._responses.read(int(re.findall(r"(?i)content-length: (\d+)", head)[0]))
        if not head.startswith("HTTP/1.1 2"):
            raise RuntimeError(f"the hub responded with {head[9:12]}: {body.decode()}")
        return body

    def get(self, path: str) -> bytes:
        self.send("GET", path)
        return self.receive()

    def open_session(self, agent: str) -> None:
        """Afterwards, `lines` yields the agent's events."""
        self.send("GET", f"agents/{agent}/events", accept="text/event-stream")
        if not (head := self._head()).startswith("HTTP/1.1 200"):
            raise RuntimeError(f"the hub responded to the session of {agent} with {head[9:12]}")

    def lines(self) -> Iterator[bytes]:
        while line := self._responses.readline():
            yield line
        raise ConnectionError("the hub closed the connection")

    def _head(self) -> str:
        return b"".join(iter(self.lines().__next__, b"\r\n")).decode()
