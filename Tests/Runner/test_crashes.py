"""Kills, stalls and signals: a task lands exactly once, its work is kept, and no process survives."""

import os
import random
import signal
import time

import pytest
from runner import TARGET, WRITE_FILE, RunnerTest, is_alive
from workspace import poll

# Leaves a draft, and a daemon in a session of its own that has lost its parent and its environment.
LINGER = """
echo draft > draft.txt
(env -i setsid sh -c 'trap "" INT TERM; echo $$ > "$0.new"; mv "$0.new" "$0"; exec sleep 600' "$T/daemon" &)
await daemon
"""


class Processes(RunnerTest):
    def start_lingering(self, *options):
        task = self.add("one", "--attempts", "1")
        runner = self.start_runner(LINGER + "sleep 600", *options)
        self.wait_for("daemon")
        return task, runner

    def assert_daemon_ends(self):
        daemon = int((self.shared / "daemon").read_text())
        self.assertTrue(poll(lambda: not is_alive(daemon)))

    def assert_draft_is_saved(self, outcome):
        (attempt,) = self.saved()
        self.assertIn(outcome, attempt["outcome"])
        self.assertEqual(self.show("draft.txt", attempt["commit"]), "draft")

    @pytest.mark.slow
    def test_a_daemon_ends_before_the_check_starts(self):
        self.add("one")
        self.run_tasks(LINGER, "--rounds", "0", check='[ ! -e "$T/daemon" ] || ! kill -0 $(cat "$T/daemon")')

    def test_ctrl_c_saves_the_work_and_releases_the_task(self):
        task, runner = self.start_lingering()
        os.killpg(runner.pid, signal.SIGINT)
        self.assertIn("moai-flow runs show", self.finish(runner, status=1))
        self.assert_daemon_ends()
        self.assert_draft_is_saved("interrupted")
        self.assertEqual(self.task(task)["state"], "ready")

    @pytest.mark.slow
    def test_a_second_hangup_does_not_cut_the_stop_short(self):
        task = self.add("one")
        runner = self.start_runner("trap '' INT TERM; echo draft > draft.txt; touch \"$T/busy\"; await go")
        self.wait_for("busy")
        runner.send_signal(signal.SIGHUP)
        self.wait_for_output(runner, "Stopping")
        runner.send_signal(signal.SIGHUP)
        (self.shared / "go").touch()
        self.finish(runner, status=1)
        self.assert_draft_is_saved("interrupted")
        self.assertEqual(self.task(task)["state"], "ready")

    def test_a_killed_runner_leaves_no_process_and_the_next_one_saves_its_work(self):
        task, runner = self.start_lingering()
        runner.kill()
        self.assert_daemon_ends()
        self.run_tasks()
        self.assert_draft_is_saved("crashed")
        self.assertEqual(self.landed(), [task])

    @pytest.mark.essential
    def test_a_folder_whose_record_is_damaged_is_kept(self):
        _, runner = self.start_lingering()
        runner.kill()
        self.assert_daemon_ends()
        (record,) = self.home.rglob("attempt")
        record.write_text("")
        self.run_tasks()
        self.assertEqual([path.read_text() for path in self.home.rglob("kept/*/draft.txt")], ["draft\n"])

    @pytest.mark.slow
    def test_a_killed_supervisor_leaves_no_process(self):
        self.add("one", "--attempts", "1")
        agent = 'setsid sleep 600 & echo $! > "$T/daemon"; echo draft > draft.txt; kill -9 $PPID; sleep 600'
        self.run_tasks(agent, status=1)
        self.assert_daemon_ends()
        self.assert_draft_is_saved("lost its supervisor")

    @pytest.mark.real_time
    @pytest.mark.slow
    def test_cancelling_a_task_stops_its_agent(self):
        task, runner = self.start_lingering()
        start = time.monotonic()
        self.moai(self.project, "tasks", "cancel", task, "--agent", "boss")
        self.finish(runner, status=1)
        self.assertLess(time.monotonic() - start, 15, "the runner must not wait for its next renewal")
        self.assert_daemon_ends()
        self.assert_draft_is_saved("cancelled")

    @pytest.mark.real_time
    def test_a_lost_lease_stops_the_agent(self):
        task, runner = self.start_lingering("--lease", "2s")
        runner.send_signal(signal.SIGSTOP)
        self.assertTrue(poll(lambda: self.task(task)["state"] == "dead"))
        runner.send_signal(signal.SIGCONT)
        self.finish(runner, status=1)
        self.assert_daemon_ends()
        self.assert_draft_is_saved("lease expired")

    @pytest.mark.real_time
    @pytest.mark.slow
    def test_the_timeout_ends_the_attempt(self):
        _, runner = self.start_lingering("--timeout", "2s")
        self.finish(runner, status=1)
        self.assert_daemon_ends()
        self.assert_draft_is_saved("did not finish within the time limit")


class ExactlyOnce(RunnerTest):
    def assert_completed(self, tasks):
        self.assertCountEqual(self.landed(), tasks)
        log = self.git(
            self.project, "log", "--format=%(trailers:key=Moai-Task,valueonly,separator=%x2c) %H", f"HEAD..{TARGET}"
        )
        for task, commit in (line.split() for line in log.splitlines()):
            self.assertEqual(self.task(task)["result"]["commit"], commit)

    def restart_hub(self):
        self.hub.kill()
        self.hub.wait()
        port = self.url.rpartition(":")[2]
        self.hub = self.start(self.root, "moai-flow", "serve", "--data", self.root / "data", "--port", port)
        self.hub.stdout.readline()

    def test_a_kill_right_after_the_push(self):
        self.wrap_git(after='case "$*" in *--atomic*) first killed && kill -9 $PPID; esac')
        task = self.add("one")
        agent = f'echo run >> "$T/runs"; {WRITE_FILE}'
        self.run_tasks(agent, status=-9)
        self.assertEqual((self.landed(), self.task(task)["state"]), ([task], "leased"))
        self.assertIn("already landed", self.run_tasks(agent))
        self.assert_completed([task])
        self.assertEqual((self.shared / "runs").read_text(), "run\n")

    @pytest.mark.real_time
    @pytest.mark.essential
    def test_a_kill_after_the_push_of_the_last_attempt(self):
        self.wrap_git(after='case "$*" in *--atomic*) first killed && kill -9 $PPID; esac')
        task = self.add("one", "--attempts", "1")
        self.run_tasks(WRITE_FILE, "--lease", "2s", status=-9)
        self.assertTrue(poll(lambda: self.task(task)["state"] == "dead"))
        self.run_tasks()
        self.assert_completed([task])

    @pytest.mark.real_time
    @pytest.mark.essential
    def test_the_fence_stops_a_runner_that_stalled_before_its_push(self):
        self.wrap_git(before='case "$*" in *--atomic*) first stalled && kill -STOP $PPID && await resume; esac')
        task = self.add("one")
        stalled = self.start_runner(WRITE_FILE, "--lease", "2s")
        self.wait_for("stalled")
        self.moai(self.project, "runs", "prune", "--all", "--yes")
        # The target does not move, so only the fence can reject the old push.
        self.run_tasks('echo "not needed" > "$MOAI_FLOW_NO_CHANGE_FILE"')
        (self.shared / "resume").touch()
        stalled.send_signal(signal.SIGCONT)
        self.finish(stalled)
        self.assertEqual((self.landed(), self.task(task)["result"]), ([], {"no_change": "not needed"}))

    def test_the_hub_restarts_between_the_push_and_the_completion(self):
        self.wrap_git(after='case "$*" in *--atomic*) first pushed && await down; esac')
        task = self.add("one")
        runner = self.start_runner()
        self.wait_for("pushed")
        self.hub.kill()
        (self.shared / "down").touch()
        self.restart_hub()
        self.finish(runner)
        self.assert_completed([task])

    @pytest.mark.real_time
    @pytest.mark.slow
    def test_random_kills_stalls_and_hub_restarts(self):
        """`make runner-chaos` sets 50 tasks and 100 kills."""
        count, kills = int(os.environ.get("RUNNER_TASKS", "6")), int(os.environ.get("RUNNER_KILLS", "8"))
        chance = random.Random(int(os.environ.get("RUNNER_SEED", "1")))
        # One push in four kills its runner right after the branch has moved.
        self.wrap_git(
            after="""case "$status $*" in 0*--atomic*) echo >> "$T/pushes"
                [ $(($(wc -l < "$T/pushes") % 4)) = 1 ] && kill -9 $PPID; esac"""
        )
        agent = f'{WRITE_FILE}; echo $$ > "run-$$"; echo "run-$$" >> "$T/runs"; sleep 0.$(($$ % 5))'

        def start():
            return self.start_runner(agent, "--jobs", "2", "--lease", "3s", "--watch", check="[ -e b.txt ]")

        self.git(self.project, "branch", TARGET)
        runners, tasks = [start(), start()], []
        for kill in range(1, kills + 1):
            while len(tasks) < kill * count / kills:
                tasks.append(self.add(f"task{len(tasks)}", "--attempts", "100"))
            time.sleep(chance.uniform(0.1, 1.5))
            victim = chance.randrange(2)
            if kill % 8 == 0:
                runners[victim].send_signal(signal.SIGSTOP)
                time.sleep(5)
                runners[victim].send_signal(signal.SIGCONT)
                time.sleep(chance.uniform(0, 0.5))
            if kill % 8 == 4:
                self.restart_hub()
            runners[victim].kill()
            runners[victim].wait()
            for runner in runners:
                self.assertIn(runner.poll(), (None, -9), runner.log.read_text())
            runners = [runner if runner.poll() is None else start() for runner in runners]
        (self.program.parent / "git").rename(self.root / "wrapper")
        for runner in runners:
            runner.kill()
            runner.wait()
        final = self.start_runner(agent)
        self.assertEqual(final.wait(600), 0, final.log.read_text())
        self.assert_completed(tasks)
        # A slot stays locked until the last git command of a killed runner has ended.
        self.run_tasks()
        kept = set(self.git(self.project, "log", "--all", "-m", "--name-only", "--format=").split())
        self.assertEqual(set((self.shared / "runs").read_text().split()) - kept, set())
        self.git(self.project, "fsck", "--no-dangling")
