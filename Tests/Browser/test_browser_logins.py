"""Runs the commands, the back end, the page and the worker of docs/operate/Logins.md."""

import os
import re
import subprocess
import sys
from pathlib import Path

from browser_client import ROOT, BrowserClientTestCase
from real_hub import RealHub, eventually, free_ports
from token_issuer import call

GUIDE = (ROOT / "docs/operate/Logins.md").read_text()

# Makes the guide's programs sign with the hub's test clock.
CLOCK = 'int(Path("clock").read_text()) / 1000'

# The part that the guide leaves to the application. A visit of /login/CUSTOMER logs in.
APPLICATION = """
import sys, uvicorn
from backend import *
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.staticfiles import StaticFiles

def login(request):
    customer = request.path_params["customer"]
    page = Path("page.html").read_text().replace("{{ customer }}", customer).replace("{{ user }}", "user-4")
    return Response(page, media_type="text/html", headers={"Set-Cookie": f"customer={customer}; Path=/"})

async def with_session(scope, receive, send):
    scope["session"] = {"customer": Request(scope).cookies.get("customer"), "user": "user-4"}
    await app(scope, receive, send)

sign_up("customer-1")
sign_up("customer-2")
app = Starlette(routes=[*routes, Route("/login/{customer}", login)])
app.mount("/moaiflow", StaticFiles(directory=sys.argv[2]))
uvicorn.run(with_session, host="127.0.0.1", port=int(sys.argv[1]), lifespan="off")
"""


def test_the_guide_has_at_most_900_words() -> None:
    assert len(GUIDE.split()) <= 900


class LoginGuideTests(BrowserClientTestCase):
    def setUp(self) -> None:
        super().setUp()
        (port,) = free_ports(1)
        self.site = f"http://127.0.0.1:{port}"
        self.hub = RealHub("--allow-origin", self.site, holds_time=True)
        self.addCleanup(self.hub.close)
        if "a test controls the clock" not in self.hub.log:
            self.skipTest("SKIPPED: only a debug build has a test clock")
        self.home = Path(self.hub.folder.name)
        guide = GUIDE.replace("http://127.0.0.1:8420", self.hub.url).replace("swarm-data", self.hub.data)
        setup, _, backend, page, worker = re.findall(r"```\w+\n(.*?)```", guide, re.DOTALL)
        subprocess.run(["sh", "-ec", setup.replace("moai-flow ", '"$MOAI_FLOW" ')], cwd=self.home, check=True)
        (self.home / "backend.py").write_text(backend.replace("time.time()", CLOCK))
        (self.home / "page.html").write_text(page)
        self.log = self.home / "programs.log"
        self.addCleanup(lambda: print(self.log.read_text()))
        self.run_program(APPLICATION, str(port), str(ROOT / "clients/typescript"))
        self.run_program(worker)
        eventually(lambda: "Uvicorn running" in self.log.read_text(), 60)

    def run_program(self, *arguments: str) -> None:
        environment = os.environ | {"PYTHONPATH": str(ROOT / "clients/python/src")}
        with self.log.open("a") as log:
            process = subprocess.Popen(
                [sys.executable, "-uc", *arguments], cwd=self.home, env=environment, stdout=log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def shown(self) -> list[str]:
        return self.evaluate("return [...document.querySelectorAll('textarea, output')].map(field => field.value);")

    def log_in(self, customer: str, expected: list[str]) -> None:
        self.browser.get(f"{self.site}/login/{customer}")
        eventually(lambda: self.shown() == expected)

    def type_and_count(self, text: str, expected: list[str]) -> None:
        self.browser.find_element("tag name", "textarea").send_keys(text)
        self.browser.find_element("tag name", "button").click()
        eventually(lambda: self.shown() == expected)

    def test_two_customers_edit_their_own_documents_and_share_a_worker(self) -> None:
        self.log_in("customer-1", ["", "0"])
        self.type_and_count("our plan", ["our plan", "2"])
        self.hub.advance(600_000)
        self.type_and_count(" grows", ["our plan grows", "3"])
        # An idle page renews its token too.
        self.hub.advance(600_000)
        eventually(lambda: self.log.read_text().count("POST /token") == 3)

        self.log_in("customer-2", ["", "0"])
        self.type_and_count("mine", ["mine", "1"])
        token = self.evaluate("return (await fetch('/token', {method: 'POST'})).text();")
        for swarm, status in [("customer-2", 200), ("customer-1", 403), ("jobs", 403)]:
            self.assertEqual(call(self.hub, token, path=f"/v1/swarms/{swarm}").status, status)
        self.log_in("customer-1", ["our plan grows", "3"])
