"""What may stand between a client and its hub, or in the hub's place: a server that answers as a test says."""

import contextlib
import http.server
import json
import threading
from collections.abc import Callable, Iterator

#: The next answer to a method and path: all bytes of it; None: the connection ends without one.
Script = Callable[[str, str], bytes | None]


def answer(status: int, body: bytes | str | dict = b"", type: str = "application/json", **headers: str) -> bytes:
    """The bytes of a whole answer. A header's name has `_` for `-`."""
    content = json.dumps(body).encode() if isinstance(body, dict) else body.encode() if isinstance(body, str) else body
    fields = {"Content-Type": type, "Content-Length": str(len(content))}
    fields |= {name.replace("_", "-"): value for name, value in headers.items()}
    lines = [f"HTTP/1.1 {status} Said", *(f"{name}: {value}" for name, value in fields.items() if value), "", ""]
    return "\r\n".join(lines).encode() + content


class Impostor:
    """A server on this machine. It keeps its connections, and notes what it was asked."""

    def __init__(self, script: Script) -> None:
        self.asked: list[str] = []
        self.headers: list[dict[str, str]] = []
        # The `headers` and `body` of the request that the script is answering.
        self.current = threading.local()
        impostor = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def respond(self) -> None:
                impostor.asked.append(f"{self.command} {self.path}")
                impostor.headers.append(dict(self.headers))
                impostor.current.headers = dict(self.headers)
                impostor.current.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                said = script(self.command, self.path)
                if said is not None:
                    self.wfile.write(said)
                    self.wfile.flush()
                # What has no end that the client can see ends with the connection.
                head = (said or b"").partition(b"\r\n\r\n")[0]
                has_end = b"Content-Length" in head or b"chunked" in head
                self.close_connection = not has_end or b"close" in head

            do_GET = do_POST = do_PUT = do_DELETE = do_OPTIONS = respond

            def log_message(self, *_: object) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.daemon_threads = True
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True)
        self.thread.start()

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()
        self.thread.join()


@contextlib.contextmanager
def impostor(script: Script) -> Iterator[Impostor]:
    server = Impostor(script)
    try:
        yield server
    finally:
        server.close()


def in_turn(*answers: bytes | None) -> Script:
    """One after the other; the last one from then on."""
    left = list(answers)
    return lambda _method, _path: left.pop(0) if len(left) > 1 else left[0]
