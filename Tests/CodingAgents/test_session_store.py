"""The real Claude Code mirrors a session to a swarm through the Claude Agent SDK."""

import shutil
from pathlib import Path

import pytest
from isolation import REPOSITORY, SCRATCH
from mock_model import TIMEOUT
from scenario import Scenario
from user_machine import Process, poll

pytestmark = pytest.mark.slow


class SessionStoreTests(Scenario):
    def turn(self, role, url, prompt, reply, *resume):
        """Runs a turn in a new home folder and then deletes it. Returns the session's ID and the model's input."""
        machine = self.machine
        home = machine.root / role
        home.mkdir()
        # The link points to claude_agent_sdk/_bundled/claude. The SDK's dependencies are in .build-python.
        packages = (machine.root / "bin/claude").resolve().parents[2]
        variables = {
            "HOME": str(home),
            "PYTHONPATH": f"{REPOSITORY}/clients/python/src:{packages}",
            SCRATCH: str(machine.root),
        }
        python, script = REPOSITORY / ".build-python/bin/python", Path(__file__).with_name("mirrored_session.py")
        command = [str(python), "-B", str(script), url, f"ROLE:{role} {prompt}", *resume]
        process = Process(machine, role, command, self.project, variables)
        model = machine.model.conversation(role)
        errors = process.output.with_suffix(".err")
        self.assertTrue(model.has_request(2 * TIMEOUT), errors.read_text())
        context = model.request().text
        model.end_turn(reply)
        self.assertEqual(process.child.wait(TIMEOUT), 0, errors.read_text())
        shutil.rmtree(home)
        return process.events()[-1]["session"], context

    def test_a_session_resumes_from_another_home_folder(self):
        command = ["moai-flow", "serve", "--data", str(self.machine.root / "data"), "--port", "0"]
        hub = Process(self.machine, "hub", command, self.project, {})
        url = poll(hub.output.read_text, TIMEOUT).split()[-1]

        session, _ = self.turn("first", url, "The parcel is in locker 4711.", "Noted: the blue locker.")
        resumed, context = self.turn("second", url, "Where is it?", "Ask the porter.", session)
        self.assertEqual(resumed, session)
        for text in ("locker 4711", "the blue locker"):
            self.assertEqual(context.count(text), 1, text)

        _, context = self.turn("third", url, "Are you sure?", "Yes.", session)
        for text in ("locker 4711", "Ask the porter"):
            self.assertEqual(context.count(text), 1, text)
