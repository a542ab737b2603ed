"""Drives Examples/SupportDesk in Chromium, and checks docs/operate/Logins.md against it."""

import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import types
from pathlib import Path

from browser_client import ROOT, BrowserClientTestCase
from moaiflow import Hub
from page_browser import HOSTILE_LINE
from real_hub import eventually, free_ports
from token_issuer import call

EXAMPLE = ROOT / "Examples/SupportDesk"
GUIDE = (ROOT / "docs/operate/Logins.md").read_text()
DRAFT = " Thank you for telling us about “Kettle arrived broken”. We will put it right today."

# Lets the first answer to a question reach the hub, and fails its request when the test calls `loseResponse()`.
HOLD_RESPONSE = """
    const real = fetch;
    window.fetch = async (url, options) => {
      const response = await real(url, options);
      if (!url.endsWith("/answer") || window.loseResponse) return response;
      await new Promise(resolve => window.loseResponse = resolve);
      throw new TypeError("the response is lost");
    };"""


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def test_the_guide_has_at_most_900_words() -> None:
    assert len(GUIDE.split()) <= 900


def test_the_code_of_the_guide_comes_from_the_example() -> None:
    python, javascript = re.findall(r"```(?:python|js)\n(.*?)```", GUIDE, re.DOTALL)
    assert python in (EXAMPLE / "backend.py").read_text()
    assert javascript in (EXAMPLE / "page/desk.js").read_text()


def test_the_first_commands_of_the_guide_work(tmp_path: Path) -> None:
    commands = re.findall(r"```sh\n(.*?)```", GUIDE, re.DOTALL)[0]
    subprocess.run(["sh", "-ec", commands.replace("moai-flow ", '"$MOAI_FLOW" ')], cwd=tmp_path, check=True)
    assert (tmp_path / "admin.token").read_text().strip()


def test_the_example_has_at_most_200_lines_of_logic() -> None:
    """Only blank lines, comments and docstrings do not count."""
    lines = [line.strip() for file in [*EXAMPLE.glob("*.py"), *EXAMPLE.glob("page/*.js")]
             for line in file.read_text().splitlines()]
    assert len([line for line in lines if line and not line.startswith(("#", '"""', "//", "/*"))]) <= 200


class SupportDeskTests(BrowserClientTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.browser.execute_cdp_cmd("Network.clearBrowserCookies", {})
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.site_port, self.hub_port = free_ports(2)
        self.site = f"http://127.0.0.1:{self.site_port}"
        self.start_desk()
        admin = Hub(f"http://127.0.0.1:{self.hub_port}", token=(self.folder / "admin.token").read_text())
        self.addCleanup(admin.close)
        self.swarm = admin.swarm("acme")

    def start_desk(self) -> None:
        options = [str(self.folder), "--port", str(self.site_port), "--hub-port", str(self.hub_port)]
        self.desk = self.start(sys.executable, "-B", str(EXAMPLE / "desk.py"), *options, prints=self.site)
        eventually(lambda: is_listening(self.site_port))

    def start(self, *command: str, prints: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True, start_new_session=True)

        def kill() -> None:
            with process, contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)

        self.addCleanup(kill)
        self.assertTrue(any(prints in line for line in process.stdout), f"{command} has not printed {prints}")
        return process

    def kill_hub(self) -> None:
        os.kill(int(subprocess.check_output(["pgrep", "-P", str(self.desk.pid)])), signal.SIGKILL)
        self.sees("Offline")

    def restart_hub(self) -> subprocess.Popen[str]:
        options = ["--data", str(self.folder / "data"), "--port", str(self.hub_port), "--allow-origin", self.site]
        hub = self.start(os.environ["MOAI_FLOW"], "serve", *options, prints="listening")
        self.sees("Connected", 60)
        return hub

    def log_in(self, user: str) -> None:
        self.browser.get(self.site)
        self.press(user)
        self.sees("Connected")

    def open_ticket(self, subject: str, shown: str = "") -> None:
        self.browser.find_element("xpath", f"//nav//button[strong={subject!r}]").click()
        eventually(lambda: self.texts("#subject") == [shown or subject])

    def type_at(self, position: int, *keys: str) -> None:
        self.field("#reply")
        self.browser.execute_script("reply.setSelectionRange(arguments[0], arguments[0])", position)
        self.types(*keys)

    def shown_reply(self) -> str:
        return self.browser.execute_script("return reply.value")

    def stored_reply(self, number: int = 1) -> str:
        return self.swarm.state.value(f"tickets/{number}")["reply"]

    def reply_becomes(self, text: str) -> None:
        with contextlib.suppress(AssertionError):
            eventually(lambda: self.shown_reply() == self.stored_reply() == text)
        self.assertEqual([self.shown_reply(), self.stored_reply()], [text, text])

    def approve(self, amount: int) -> None:
        self.sees(f"Refund ${amount}")
        self.browser.find_element("xpath", f"//li[contains(p, 'Refund ${amount}')]/button[@value='yes']").click()

    def test_a_person_types_while_the_agent_streams_and_then_undoes_and_redoes_the_draft(self) -> None:
        """Copy the screenshot to docs/desk.png."""
        size = {"width": 1000, "height": 435, "deviceScaleFactor": 1, "mobile": False}
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)
        self.addCleanup(self.browser.execute_cdp_cmd, "Emulation.clearDeviceMetricsOverride", {})
        self.log_in("kim at acme")
        self.open_ticket("Kettle arrived broken")
        self.press("Draft a reply")
        eventually(lambda: "Thank" in self.shown_reply())
        self.type_at(len("Hello Ada,"), " this is Kim.")
        eventually(lambda: "put" in self.shown_reply())
        self.browser.save_screenshot(f"{os.environ['PAGE_PICTURES']}/desk.png")
        self.reply_becomes(f"Hello Ada, this is Kim.{DRAFT}")

        self.type_at(self.shown_reply().index(" We will"), " Sorry!")
        edited = "Hello Ada, this is Kim." + DRAFT.replace(" We will", " Sorry! We will")
        self.reply_becomes(edited)
        self.press("Undo draft")
        self.reply_becomes("Hello Ada, this is Kim. Sorry!")
        self.press("Redo")
        self.reply_becomes(edited)
        self.nothingWentWrong("/session", "Please log in.")

    def test_the_desk_opens_offline_and_later_sends_what_was_typed(self) -> None:
        self.log_in("kim at acme")
        self.open_ticket("Charged twice")
        self.open_ticket("Kettle arrived broken")
        self.sees("Refund $75")
        self.press("Draft a reply")
        eventually(lambda: "Thank" in self.shown_reply())
        self.kill_hub()

        self.browser.refresh()
        for words in ["Offline", "Parcel is late", "Refund $75", "Balance: $100"]:
            self.sees(words)
        self.assertEqual(self.texts(":is(header, #questions) button:enabled"), ["Log out"])
        self.open_ticket("Parcel is late", shown="This ticket is not stored on this device yet.")
        self.open_ticket("Charged twice")
        self.type_at(len("Hello Ben,"), " sorry!")
        self.open_ticket("Kettle arrived broken")
        self.type_at(len("Hello"), " again")

        self.restart_hub()
        self.reply_becomes(f"Hello again Ada,{DRAFT}")
        eventually(lambda: self.stored_reply(2) == "Hello Ben, sorry!")
        self.press("Undo draft")
        self.reply_becomes("Hello again Ada,")

    def test_logging_out_offline_works_unless_edits_are_unsent(self) -> None:
        self.log_in("kim at acme")
        self.open_ticket("Charged twice")
        self.kill_hub()
        self.type_at(len("Hello Ben,"), " so")
        self.press("Log out")
        self.sees("has unsent edits")
        self.type_at(len("Hello Ben, so"), " sorry!")

        hub = self.restart_hub()
        eventually(lambda: self.stored_reply(2) == "Hello Ben, so sorry!")
        self.click("#solved")
        eventually(lambda: "Charged twice Solved" in self.texts("#tickets li"))
        hub.kill()
        self.sees("Offline")
        self.press("Log out")
        self.sees("Log in as")
        self.assertEqual(self.evaluate("return indexedDB.databases();"), [])

    def test_a_refund_is_paid_once_if_the_hub_dies_before_the_page_has_its_response(self) -> None:
        self.log_in("kim at acme")
        self.browser.execute_script(HOLD_RESPONSE)
        self.approve(40)
        eventually(lambda: self.browser.execute_script("return !!window.loseResponse"))
        self.kill_hub()
        self.browser.execute_script("loseResponse()")
        self.restart_hub()
        for words in ["Refund paid.", "$40 refunded", "Balance: $60"]:
            self.sees(words)

        self.approve(75)
        self.sees("Not paid")
        self.assertEqual(self.swarm.state.value("account"), {"balance": 60})
        self.assertEqual([question["applied"] for question in self.swarm.questions()], [True, False])
        eventually(lambda: self.texts("#questions li") == [])

    def test_the_list_is_live_and_each_customer_sees_only_its_own(self) -> None:
        self.log_in("kim at acme")
        ticket = {"subject": HOSTILE_LINE, "message": HOSTILE_LINE, "reply": "", "claim": 5}
        backend = self.swarm.join("backend")
        backend.state.merge("tickets/4", ticket)
        backend.add_task("tickets/4", assigned_to="billing")
        self.sees("Refund $5")
        self.click("#tickets li:last-child button")
        eventually(lambda: self.texts("#message") == [HOSTILE_LINE])
        self.click("#solved")
        eventually(lambda: self.texts("#tickets li:last-child") == [f"{HOSTILE_LINE} Solved"])
        self.assertEqual(self.texts("main :is(img, script)"), [])
        self.click("#questions li:last-child [value=no]")
        self.sees("Refund declined.")
        self.assertEqual([question["answer"] for question in self.swarm.questions()], [None, None, "no"])
        self.assertEqual(self.swarm.state.value("account"), {"balance": 100})

        self.press("Log out")
        self.sees("Log in as")
        self.press("sam at globex")
        self.sees("Connected")
        self.assertEqual(len(self.texts("#tickets li")), 3)
        token = self.evaluate("return (await (await fetch('/session', {method: 'POST'})).json()).token;")
        hub = types.SimpleNamespace(port=self.hub_port)
        for swarm, status in [("globex", 200), ("acme", 403)]:
            self.assertEqual(call(hub, token, path=f"/v1/swarms/{swarm}").status, status)

    def test_the_desk_stops_its_hub_and_starts_again_with_its_data(self) -> None:
        self.log_in("kim at acme")
        self.approve(40)
        self.sees("Refund paid.")
        self.desk.terminate()
        self.desk.wait(30)
        self.sees("Offline")
        eventually(lambda: not is_listening(self.hub_port))

        self.start_desk()
        self.sees("Connected", 60)
        self.assertEqual(self.swarm.state.value("account"), {"balance": 60})
        self.assertEqual([question["state"] for question in self.swarm.questions()], ["answered", "open"])
