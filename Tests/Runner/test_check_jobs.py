"""`--check-jobs`: candidates are checked at the same time, each on top of those ahead of it."""

import itertools

import pytest
from runner import HELPERS, TARGET, WRITE_FILE, RunnerTest
from test_landing import APPEND
from workspace import poll

pytestmark = pytest.mark.slow

# The check of a candidate announces its title, and waits for the file `go`.
GATE = (
    HELPERS
    + """
title=$(git log -1 --format=%s); [ $title = work ] && exit
echo $title >> "$T/started"; touch "$T/checking-$title"; await go
"""
)
PASS = 'git rev-parse HEAD >> "$T/passed"'


def in_order(*titles):
    """Shell code that makes each agent wait until the check of the task before it has started."""
    pairs = itertools.pairwise(titles)
    return "".join(f"[ $MOAI_FLOW_TASK_TITLE != {later} ] || await checking-{earlier}\n" for earlier, later in pairs)


class CheckJobs(RunnerTest):
    def add_all(self, *titles):
        return [self.add(title, "--attempts", "1") for title in titles]

    def assert_landed_after_checks(self, tasks):
        self.assertCountEqual(self.landed(), tasks)
        commits = self.git(self.project, "rev-list", f"HEAD..{TARGET}").split()
        self.assertEqual(set(commits) - set(self.lines("passed")), set())

    def open_gate(self, checks):
        self.assertTrue(poll(lambda: len(self.lines("started")) >= checks), self.lines("started"))
        (self.shared / "go").touch()

    def test_checks_overlap_up_to_the_limit(self):
        tasks = self.add_all("a1", "a2", "a3", "a4", "a5")
        runner = self.start_runner(WRITE_FILE, "--check-jobs", "3", check=GATE + PASS)
        expected = ["checking"] * 3 + ["queued"] * 2
        self.assertTrue(poll(lambda: sorted(run["phase"] for run in self.runs()) == expected), self.runs())
        self.assertTrue(poll(lambda: len(self.lines("started")) == 3))
        (self.shared / "go").touch()
        self.finish(runner)
        self.assert_landed_after_checks(tasks)
        self.assertEqual(len(self.lines("started")), 5, "no candidate needs a second check")

    def test_a_failing_candidate_does_not_fail_those_behind_it(self):
        ahead, bad, behind = self.add_all("ahead", "bad", "behind")
        agent = in_order("ahead", "bad", "behind") + WRITE_FILE
        runner = self.start_runner(
            agent, "--check-jobs", "3", "--rounds", "0", check=f"{GATE} [ ! -e bad.txt ] && {PASS}"
        )
        self.open_gate(checks=3)
        self.finish(runner, status=1)
        self.assert_landed_after_checks([ahead, behind])
        self.assertEqual(self.task(bad)["state"], "dead")
        self.assertNotIn("bad.txt", self.files())

    def test_an_agent_that_fixes_its_check_does_not_block_those_behind_it(self):
        bad, behind = self.add_all("bad", "behind")
        agent = (
            f"{in_order('bad', 'behind')} if [ -e bad.txt ]; then await fix; mv bad.txt fixed; else {WRITE_FILE}; fi"
        )
        runner = self.start_runner(agent, "--check-jobs", "2", check=f"{GATE} [ ! -e bad.txt ] && {PASS}")
        self.open_gate(checks=2)
        self.assertTrue(poll(lambda: self.landed() == [behind]))
        (self.shared / "fix").touch()
        self.finish(runner)
        self.assert_landed_after_checks([behind, bad])

    def test_conflicts_are_resolved_on_the_real_tip(self):
        tasks = self.add_all("a1", "a2", "a3", "a4")
        self.run_tasks(APPEND, "--check-jobs", "4", "--jobs", "4", "--rounds", "1", check=PASS)
        self.assert_landed_after_checks(tasks)
        self.assertCountEqual(self.show("a.txt").split(), ["one", "a1", "a2", "a3", "a4"])

    def test_two_runners_land_only_checked_commits(self):
        tasks = self.add_all(*(f"a{number}" for number in range(6)))
        options = ["--check-jobs", "2", "--jobs", "1"]
        runners = [self.start_runner(WRITE_FILE, *options, check=GATE + PASS) for _ in range(2)]
        self.open_gate(checks=4)
        for runner in runners:
            self.finish(runner)
        self.assert_landed_after_checks(tasks)

    @pytest.mark.essential
    def test_a_kill_after_the_first_push_loses_and_repeats_nothing(self):
        tasks = self.add_all("a1", "a2", "a3")
        self.wrap_git(after='case "$*" in *push*--atomic*) [ -e "$T/go" ] && first kill && kill -9 $PPID;; esac')
        runner = self.start_runner(WRITE_FILE, "--check-jobs", "3", check=GATE + PASS)
        self.open_gate(checks=3)
        self.finish(runner, status=-9)
        self.assertEqual(len(self.landed()), 1)
        self.run_tasks(WRITE_FILE, "--check-jobs", "3", check=PASS)
        self.assert_landed_after_checks(tasks)
