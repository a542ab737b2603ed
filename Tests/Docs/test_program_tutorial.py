"""Follows docs/TutorialPrograms.md against a real hub. MOAI_FLOW names the binary."""

import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "clients/python"))

from real_hub import free_ports  # noqa: E402

TIMEOUT = 60
# A code block, and the ```text block with its output if that follows immediately.
BLOCK = re.compile(r"^```(\w+)\n([^`]*)^```\n(?:\n```text\n([^`]*)^```\n)?", re.MULTILINE)


class ProgramTutorialTests(unittest.TestCase):
    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.folder, home, tools = (Path(scratch.name, name) for name in ("tutorial", "home", "bin"))
        for folder in (self.folder, home, tools):
            folder.mkdir()
        (tools / "moai-flow").symlink_to(Path(os.environ["MOAI_FLOW"]).resolve())
        (tools / "python3").symlink_to(Path(sys.executable).resolve())
        shutil.copy(ROOT / "clients/python/moaiflow.py", self.folder)

        # The page uses the default port, which may belong to the developer's own hub.
        (self.port,) = free_ports(1)
        self.page = (ROOT / "docs/TutorialPrograms.md").read_text().replace(":8420", f":{self.port}")
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("MOAI_FLOW")}
        self.environment |= {
            "HOME": str(home), "PATH": f"{tools}{os.pathsep}{os.environ['PATH']}", "MOAI_FLOW_PORT": str(self.port)}

    def test_the_tutorial_prints_what_the_page_shows(self) -> None:
        hub = None
        waiting = None
        blocks = list(BLOCK.finditer(self.page))
        position = 0
        for block in blocks:
            language, code, output = block.groups()
            instructions, position = self.page[position:block.start()], block.end()
            if "Ctrl-C" in instructions:
                hub.send_signal(signal.SIGINT)
                hub.wait(TIMEOUT)
            if language == "python":
                (name,) = re.findall(r"Save this as `(\w+\.py)`", instructions)
                (self.folder / name).write_text(code)
            elif code.startswith("moai-flow serve"):
                hub = self.start(f"exec {code}", stderr=subprocess.DEVNULL)
                self.assertEqual(hub.stdout.readline(), output or f"listening on http://127.0.0.1:{self.port}\n")
                if waiting:
                    self.expect(waiting, "")
            elif hub.poll() is not None:
                waiting = self.start_without_hub(code)
            else:
                self.expect(self.start(code), output or "")

        self.assertIsNotNone(waiting, "the page no longer starts a worker while the hub is stopped")
        self.assertEqual(waiting.returncode, 0)
        checked = len(blocks) + sum(block[3] is not None for block in blocks)
        self.assertEqual(2 * checked, self.page.count("```"), "a code block was skipped")

    def start(self, commands: str, stderr: int = subprocess.STDOUT) -> subprocess.Popen[str]:
        process = subprocess.Popen(
            ["bash", "-e", "-c", commands], cwd=self.folder, env=self.environment, text=True, stdout=subprocess.PIPE,
            stderr=stderr, start_new_session=True)
        self.addCleanup(self.stop, process)
        return process

    def start_without_hub(self, commands: str) -> subprocess.Popen[str]:
        """Returns once the first connection has failed, so that the client has to retry."""
        with socket.create_server(("127.0.0.1", self.port)) as server:
            server.settimeout(TIMEOUT)
            process = self.start(commands)
            server.accept()[0].close()
        return process

    def expect(self, process: subprocess.Popen[str], output: str) -> None:
        printed, _ = process.communicate(timeout=TIMEOUT)
        self.assertEqual((printed, process.returncode), (output, 0), process.args[-1])

    def stop(self, process: subprocess.Popen[str]) -> None:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        process.stdout.close()


if __name__ == "__main__":
    unittest.main()
