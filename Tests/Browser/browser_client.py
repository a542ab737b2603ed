"""The base class of the tests that run the TypeScript client in Chromium, from another origin than the hub's."""

import contextlib
import functools
import http.server
import os
import queue
import shutil
import socket
import subprocess
import threading
import time
import unittest
from pathlib import Path
from typing import Any

from page_browser import PageTestCase
from real_hub import RealHub

ROOT = Path(__file__).resolve().parents[2]

# Delays the page's edits until the test calls `release()`.
HOLD_EDITS = """
    const real = fetch;
    const released = new Promise(resolve => window.release = resolve);
    window.fetch = async (url, options) => {
      if (url.endsWith("/edits")) await released;
      return real(url, options);
    };"""

# Whether the page would ask before it closes. The driver would accept a real dialog by itself.
WARNS = "!dispatchEvent(new Event('beforeunload', {cancelable: true}))"

RUN = """
    const done = arguments[arguments.length - 1];
    (async (...values) => { BODY })(...arguments)
      .then(value => done({value}), error => done({error: String(error)}));"""

CONNECT = """
    const {Hub} = await import("/clients/typescript/dist/index.js");
    window.warnings = [];
    window.hub = new Hub(values[0], {onWarning: warning => warnings.push(warning), ...values[1]});
    window.me = hub.swarm().join(values[2]);"""


class QuietFiles(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


class DistantHub:
    """Forwards connections to a hub, and delays the bytes in each direction by half of a round trip."""

    def __init__(self, port: int, round_trip: float) -> None:
        self._delay = round_trip / 2
        self._hub_port = port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = [self._listener]
        self.url = f"http://127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                ends = [self._listener.accept()[0], socket.create_connection(("127.0.0.1", self._hub_port))]
                self._sockets += ends
                for source, target in (ends, reversed(ends)):
                    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    parts: queue.Queue[tuple[float, bytes]] = queue.Queue()
                    threading.Thread(target=self._read, args=(source, parts), daemon=True).start()
                    threading.Thread(target=self._write, args=(target, parts), daemon=True).start()

    def _read(self, source: socket.socket, parts: queue.Queue[tuple[float, bytes]]) -> None:
        with contextlib.suppress(OSError):
            while part := source.recv(65536):
                parts.put((time.monotonic() + self._delay, part))
        parts.put((time.monotonic() + self._delay, b""))

    def _write(self, target: socket.socket, parts: queue.Queue[tuple[float, bytes]]) -> None:
        with contextlib.suppress(OSError):
            while True:
                due, part = parts.get()
                time.sleep(max(0, due - time.monotonic()))
                if not part:
                    return target.shutdown(socket.SHUT_WR)
                target.sendall(part)


class BrowserClientTestCase(PageTestCase):
    # The port of the server for the repository's files. With 0, the system picks one.
    port = 0

    @classmethod
    def setUpClass(cls) -> None:
        node = subprocess.run([ROOT / "Tools/node.sh"], capture_output=True, check=False)
        if node.returncode or not shutil.which("tsc"):
            raise unittest.SkipTest("there is no Node 20 or no tsc")
        subprocess.run([ROOT / "Tools/typescript", "build"], check=True)
        super().setUpClass()
        handler = functools.partial(QuietFiles, directory=str(ROOT))
        files = http.server.ThreadingHTTPServer(("127.0.0.1", cls.port), handler)
        threading.Thread(target=files.serve_forever, daemon=True).start()
        cls.addClassCleanup(files.server_close)
        cls.addClassCleanup(files.shutdown)
        cls.browser.set_script_timeout(120)
        cls.origin = f"http://127.0.0.1:{files.server_port}"

    def setUp(self) -> None:
        self.browser.get("about:blank")
        self.browser.get_log("browser")

    def start_hub(self, *options: str) -> None:
        self.hub = RealHub(*options)
        self.addCleanup(self.hub.close)
        self.url = f"http://127.0.0.1:{self.hub.port}"
        self.swarm = self.hub.admin().swarm()
        self.addCleanup(self.swarm.hub.close)

    def token(self, agent: str | None) -> str:
        """Without an agent, it is an observer's token."""
        role = ["agent", "--as", agent] if agent else ["observer"]
        command = [os.environ["MOAI_FLOW"], "token", "create", "--role", *role]
        return subprocess.check_output([*command, "--data", f"{self.hub.folder.name}/data"], text=True).strip()

    def open_window(self, kind: str = "window") -> str:
        """Switches to a new window or tab, which closes after the test."""
        previous = self.browser.current_window_handle
        self.browser.switch_to.new_window(kind)
        self.addCleanup(self.close_window, self.browser.current_window_handle, previous)
        return self.browser.current_window_handle

    def close_window(self, window: str, previous: str) -> None:
        self.browser.switch_to.window(window)
        self.browser.close()
        self.browser.switch_to.window(previous)

    def evaluate(self, body: str, *values: object) -> Any:
        """Runs the body of an async function in the current tab. The function's arguments are in `values`."""
        outcome = self.browser.execute_async_script(RUN.replace("BODY", body), *values)
        self.assertIsNone(outcome.get("error"))
        return outcome.get("value")

    def load_client(self, url: str, *, agent: str = "kim", page: str = "", **options: object) -> None:
        """Loads a page with the globals `hub`, `me` and `warnings`."""
        self.browser.get(page or f"{self.origin}/Examples/")
        self.evaluate(CONNECT, url, options, agent)
