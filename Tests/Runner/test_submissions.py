"""Finished work lands without another turn of its agent, and keeps no unrelated task waiting."""

import signal

import pytest
from runner import HELPERS, NOTE_TURN, TARGET, WRITE_FILE, RunnerTest
from test_landing import MEET
from workspace import poll

AGENT = NOTE_TURN + WRITE_FILE
SLOW_CHECK = HELPERS + '[ ! -e one.txt ] || { touch "$T/checking"; await go; }'


@pytest.mark.slow
class Interruptions(RunnerTest):
    def setUp(self):
        super().setUp()
        self.one = self.add("one", "--attempts", "1")

    def assert_lands_after_one_turn(self, *options):
        self.run_tasks(AGENT, *options)
        self.assertEqual((self.landed(), self.lines("turns"), self.saved()), ([self.one], ["one"], []))

    def stop_at_question(self, *options):
        runner = self.start_runner(AGENT, *options)
        self.question()
        runner.send_signal(signal.SIGINT)
        self.finish(runner, status=1)

    @pytest.mark.essential
    def test_a_stop_keeps_the_work_and_its_review(self):
        # The agent reports no cost, and uses up the budget.
        options = ["--budget", "1", "--task-budget", "1"]
        self.stop_at_question("--review", "me", *options)
        runner = self.start_runner(AGENT, "--review", "me", "--protect", "*.txt", *options)
        self.answer(self.question(), "yes")
        self.assertIn("protected files", self.question()["question"])
        runner.kill()
        runner.wait()
        self.assert_lands_after_one_turn("--review", "me", *options)

    @pytest.mark.real_time
    def test_a_crash_in_the_last_attempt(self):
        runner = self.start_runner(AGENT, "--lease", "2s", check=SLOW_CHECK)
        self.wait_for("checking")
        runner.kill()
        self.assertTrue(poll(lambda: self.task(self.one)["state"] == "dead"))
        self.assert_lands_after_one_turn()

    @pytest.mark.real_time
    def test_a_crash_while_the_hub_is_frozen(self):
        runner = self.start_runner(f"{AGENT}; kill -STOP {self.hub.pid}", "--budget", "9")
        is_stored = poll(lambda: self.git(self.project, "for-each-ref", "refs/moai/submissions"))
        runner.kill()
        runner.wait()
        self.hub.send_signal(signal.SIGCONT)
        self.assertTrue(is_stored)
        self.assert_lands_after_one_turn()

    def test_a_new_note_sends_finished_work_back_to_an_agent(self):
        self.stop_at_question("--review", "me")
        self.moai(self.project, "tasks", "note", "1", "Use capitals")
        self.run_tasks("grep -q capitals && sed -i s/one/ONE/ one.txt")
        self.assertEqual(self.show("one.txt"), "ONE")

    def test_stored_work_that_fails_goes_back_with_its_files(self):
        self.stop_at_question("--review", "me")
        self.run_tasks("grep -q 'Fix the check' && mv one.txt moved", check="[ ! -e one.txt ]")
        self.assertEqual(self.show("moved"), "one")

    def test_a_target_that_stays_checked_out(self):
        output = self.run_tasks(f'git -C "{self.project}" switch -q {TARGET}; {AGENT}', status=1)
        self.assertIn("git switch --detach", output)
        self.assertEqual((self.landed(), self.git(self.project, "status", "--short")), ([], ""))
        self.git(self.project, "switch", "-q", "main")
        self.assert_lands_after_one_turn()

    def test_an_outage_of_the_remote_only_pauses_landing(self):
        remote = self.root / "shared.git"
        self.git(self.root, "clone", "-q", "--bare", self.project, remote)
        self.add("two")
        agent = (
            f'{MEET} {AGENT}; if first down; then mv "{remote}" "$T/away"; else sleep 6; mv "$T/away" "{remote}"; fi'
        )
        self.assertIn("Landing is paused", self.run_tasks(agent, "--remote", remote.as_uri()))
        self.assertEqual((len(self.landed(remote)), len(self.lines("turns"))), (2, 2))


@pytest.mark.slow
class Conflicts(RunnerTest):
    def test_a_task_that_was_overtaken_twice_holds_only_its_files(self):
        slow = self.add("slow")
        agent = """case $MOAI_FLOW_TASK_TITLE in
            slow) for n in 1 2 3; do first turn$n && break; done; await go$n; echo slow > a.txt;;
            other) touch other;;
            *) echo $MOAI_FLOW_TASK_TITLE > a.txt;; esac"""
        runner = self.start_runner(agent)
        for turn, title in enumerate(["rival1", "rival2", "other"], 1):
            self.wait_for(f"turn{turn}")
            if title == "other":
                last = self.add("rival3")
                self.wait_for_output(runner, "rival3: waiting for files")
            self.add(title)
            self.wait_for_output(runner, f"{title}: landed")
            (self.shared / f"go{turn}").touch()
        self.finish(runner)
        self.assertEqual(self.landed()[3:], [slow, last])

    def run_with_driver(self, driver, edit, status):
        self.commit_files({".gitattributes": "a.txt merge=own\n", "a.txt": "one\n1\n2\n3\ntwo\n"})
        self.git(self.project, "config", "merge.own.driver", driver)
        self.add("one", "--attempts", "1")
        self.add("two", "--attempts", "1")
        agent = f'{MEET} {WRITE_FILE}; if first $MOAI_FLOW_TASK; then {edit}; else cp a.txt "$T"; git add a.txt; fi'
        return self.run_tasks(agent, "--rounds", "1", status=status)

    @pytest.mark.essential
    def test_a_missing_merge_driver_loses_no_edit(self):
        output = self.run_with_driver("no-such-driver %A", "sed -i s/$MOAI_FLOW_TASK_TITLE/new/ a.txt", status=0)
        self.assertRegex(output, "a merge driver failed: .*no-such-driver")
        self.assertEqual(self.show("a.txt").count("new"), 2)

    @pytest.mark.essential
    def test_a_driver_that_empties_the_file_leaves_both_sides_labelled(self):
        self.run_with_driver("echo oops; : > %A; false", "echo $MOAI_FLOW_TASK_TITLE! > a.txt", status=1)
        self.assertRegex("\n".join(self.lines("a.txt")), r"<<< landed .*\n\w+!\n=+\n\w+!\n>+ yours")

    @pytest.mark.essential
    def test_a_silent_driver_loses_no_binary_edit(self):
        self.run_with_driver("false", "printf '\\0 '$MOAI_FLOW_TASK > a.txt", status=1)
        self.assertEqual(len(self.saved()), 1)

    @pytest.mark.essential
    def test_a_dropped_edit_is_reported_and_kept(self):
        agent = f"{MEET} {WRITE_FILE}; echo $MOAI_FLOW_TASK > a.txt; first $MOAI_FLOW_TASK || git checkout --ours a.txt"
        self.assertIn("Dropped its own edit in a conflict: a.txt", self.run_tasks(agent, self.plan("one", "two")))
        self.assertEqual(len(self.saved()), 1)
