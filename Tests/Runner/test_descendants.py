"""The clean-up of a command's processes without a subreaper, as on macOS."""

import os
import shlex
import signal
import subprocess
import sys

import pytest
from runner import WRITE_FILE, RunnerTest, is_alive
from workspace import poll, write

# Leaves an orphan that has only one link to its command. The file KIND gets its process ID and its new parent's.
LEAVE = """
import os, pathlib, sys, time
kind = sys.argv[1]
output = pathlib.Path(os.environ["T"], kind)
record = pathlib.Path.cwd().parent / "processes"
parent = os.getpid()
if child := os.fork():
    for _ in range(600 if kind == "sighting" else 0):
        if record.exists() and str(child) in record.read_text().split()[::2]:
            break
        time.sleep(0.05)
    os._exit(0)
os.setpgid(0, 0) if kind == "session" else os.setsid()
if kind not in ("folder", "editor"):
    os.chdir("/")
while os.getppid() == parent:
    time.sleep(0.001)
script = f"import os, time; os.symlink('{os.getpid()} {os.getppid()}', '{output}.ids'); os.mkdir('{output}')"
variables = os.environ if kind in ("mark", "editor") else {}
os.execve(sys.executable, [sys.executable, "-ISc", script + "; time.sleep(120)"], variables)
"""
KINDS = ("sighting", "session", "mark")


class Descendants(RunnerTest):
    adopts_orphans = False

    def setUp(self):
        super().setUp()
        self.addCleanup(self.hub.wait)
        self.addCleanup(self.hub.kill)
        self.environment["MOAI_FLOW_SUBREAPER"] = "off"
        write(self.shared / "leave.py", LEAVE)
        self.add("one", "--attempts", "1")

    def leave(self, *kinds):
        return "".join(f'{shlex.quote(sys.executable)} -IS "$T/leave.py" {kind}; await {kind}\n' for kind in kinds)

    def ids(self, kind):
        return [int(word) for word in os.readlink(self.shared / f"{kind}.ids").split()]

    def survivors(self, *kinds):
        alive = [kind for kind in kinds if is_alive(self.ids(kind)[0])]
        for kind in alive:
            os.kill(self.ids(kind)[0], signal.SIGKILL)
        return alive

    def test_each_kind_of_orphan_is_killed(self):
        self.run_tasks(self.leave(*KINDS) + 'echo $PPID > "$T/supervisor"\n' + WRITE_FILE)
        self.assertNotEqual(self.ids("mark")[1], int(self.lines("supervisor")[0]))
        self.assertEqual(self.survivors(*KINDS), [])

    @pytest.mark.slow
    def test_an_orphan_in_the_clone_is_killed(self):
        self.run_tasks(self.leave("folder") + WRITE_FILE)
        survivors = self.survivors("folder")
        if self.ids("folder")[1] != 1:
            self.skipTest("a subreaper above the tests adopts orphans, so this machine cannot imitate macOS")
        self.assertEqual(survivors, [])

    @pytest.mark.slow
    def test_the_runner_cleans_up_after_a_killed_supervisor(self):
        self.run_tasks(self.leave(*KINDS) + "kill -9 $PPID; sleep 120", status=1)
        self.assertEqual(self.survivors(*KINDS), [])

    @pytest.mark.slow
    def test_the_next_run_cleans_up_after_both_were_killed(self):
        runner = self.start_runner(self.leave("sighting") + 'echo $PPID > "$T/supervisor"; touch "$T/busy"; sleep 120')
        self.wait_for("busy")
        supervisor = int(self.lines("supervisor")[0])
        runner.send_signal(signal.SIGSTOP)
        os.kill(supervisor, signal.SIGKILL)
        runner.kill()
        runner.wait()
        self.assertTrue(poll(lambda: not is_alive(supervisor)))
        self.run_tasks()
        self.assertEqual(self.survivors("sighting"), [])

    def test_a_command_of_the_user_in_the_clone_survives(self):
        runner = self.start_runner('pwd > "$T/clone"; touch "$T/busy"; await go; ' + WRITE_FILE)
        self.wait_for("busy")
        editor = [sys.executable, self.shared / "leave.py", "editor"]
        subprocess.run(editor, cwd=self.lines("clone")[0], env=self.environment, check=True)
        self.wait_for("editor")
        with subprocess.Popen(["cat"], cwd=self.lines("clone")[0], stdin=subprocess.PIPE) as visitor:
            (self.shared / "go").touch()
            self.finish(runner)
        self.assertEqual(visitor.returncode, 0)
        self.assertEqual(self.survivors("editor"), ["editor"])
