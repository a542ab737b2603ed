"""The base class of the tests that run the TypeScript client in Chromium, from another origin than the hub's."""

import functools
import http.server
import os
import shutil
import subprocess
import threading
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

    def token(self, agent: str) -> str:
        command = [os.environ["MOAI_FLOW"], "token", "create", "--role", "agent", "--as", agent]
        return subprocess.check_output([*command, "--data", f"{self.hub.folder.name}/data"], text=True).strip()

    def evaluate(self, body: str, *values: object) -> Any:
        """Runs the body of an async function in the current tab. The function's arguments are in `values`."""
        outcome = self.browser.execute_async_script(RUN.replace("BODY", body), *values)
        self.assertIsNone(outcome.get("error"))
        return outcome.get("value")

    def load_client(self, url: str, *, agent: str = "kim", page: str = "", **options: object) -> None:
        """Loads a page with the globals `hub`, `me` and `warnings`."""
        self.browser.get(page or f"{self.origin}/Examples/")
        self.evaluate(CONNECT, url, options, agent)
