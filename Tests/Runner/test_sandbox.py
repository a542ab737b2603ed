"""`run --sandbox`: files, secrets, the network and the swarm. All servers are the test's own, on loopback."""

import functools
import http.server
import shutil
import signal
import subprocess
import threading

import pytest
from runner import TARGET, WRITE_FILE, RunnerTest
from workspace import write


@functools.cache
def has_sandbox():
    probe = ["bwrap", "--unshare-all", "--unshare-user", "--ro-bind", "/", "/", "--proc", "/proc", "true"]
    return shutil.which("bwrap") and subprocess.run(probe, capture_output=True, check=False).returncode == 0


class Sandbox(RunnerTest):
    def setUp(self):
        if not has_sandbox():
            self.skipTest("bubblewrap cannot start on this machine")
        super().setUp()
        self.add("one", "--attempts", "1")

    def web_server(self):
        write(self.root / "site/page", "x" * 300_000)
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=self.root / "site")
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return f"127.0.0.1:{server.server_port}"

    def test_no_kind_of_command_leaves_its_clone(self):
        write(self.shared / "secret", "dummy")
        self.environment["MY_API_KEY"] = "dummy-key"
        probe = f'[ ! -e {self.shared}/secret -a -z "$MY_API_KEY" ] || echo $1 >> {self.shared}/escaped\n'
        self.commit_files({"probe.sh": probe, ".gitattributes": "*.up filter=up\n"})
        self.git(self.project, "config", "filter.up.clean", "sh probe.sh filter; echo %f; tr a-z A-Z | tail -1")
        write(self.project / ".git/hooks/pre-commit", "#!/bin/sh\nsh probe.sh hook; touch hooked; git add hooked")
        (self.project / ".git/hooks/pre-commit").chmod(0o755)
        agent = f"""sh probe.sh agent; echo new > '{self.project}/a b.up'; git add .; git commit -qm mine
            git config core.fsmonitor 'sh probe.sh git'; ln -s {self.shared}/secret $MOAI_FLOW_SUMMARY_FILE"""
        options = ["--sandbox", "--setup", "sh probe.sh setup", "--review", "command:sh probe.sh review; echo APPROVE"]
        self.run_tasks(agent, *options, check="sh probe.sh check")
        self.assertEqual(self.lines("escaped"), [])
        self.assertEqual(self.show("a b.up"), "a b.up\nNEW")
        self.assertIn("hooked", self.files())
        self.assertFalse((self.project / "a b.up").exists())
        self.assertNotIn("dummy", self.git(self.project, "log", TARGET))

    def test_only_allowed_local_servers_and_the_attempts_own_hub_are_reachable(self):
        allowed = self.web_server()
        other = self.web_server()
        agent = f"""get() {{ curl -s -m 20 -o /dev/null -w '%{{http_code}} ' "$@" >> codes; }}
            for host in {allowed} {other} {self.url}; do get $host/page; get --noproxy '' $host/page; done
            curl -s --noproxy '' --proxytunnel {allowed}/page | wc -c > size
            get -X DELETE "$MOAI_FLOW_HUB/v1/swarms/default"
            moai-flow state set shared 1"""
        self.run_tasks(agent, "--sandbox", "--allow-host", allowed, check='[ -z "$MOAI_FLOW_HUB" ]')
        self.assertEqual(self.show("codes").split(), ["200", "200", "000", "403", "000", "403", "403"])
        self.assertEqual(self.show("size"), "300000")
        self.assertEqual(self.moai(self.project, "state", "get", "shared"), "1")
        self.assertIn(f"--allow-host {other}", self.moai(self.project, "runs", "log", "1"))

    def test_a_sandbox_that_cannot_start_stops_the_run(self):
        write(self.program.parent / "bwrap", "#!/bin/sh\necho 'bwrap: Permission denied' >&2; exit 1")
        (self.program.parent / "bwrap").chmod(0o755)
        self.assertRegex(self.run_tasks(WRITE_FILE, "--sandbox", status=2), "Permission denied.*Ubuntu 24.04.*Docker")

    @pytest.mark.slow
    def test_caches_persist_and_the_rest_of_the_home_folder_does_not(self):
        self.add("two")
        agent = "mkdir -p ~/.cache; echo c >> ~/.cache/c; echo h >> ~/h; cat ~/.cache/c ~/h > seen"
        self.run_tasks(agent, "--sandbox", "--jobs", "1", check="[ ! -e ~/.cache/c ]")
        self.assertEqual(self.show("seen").split(), ["c", "c", "h"])

    @pytest.mark.slow
    def test_an_interrupt_reaches_the_agent(self):
        agent = "trap 'sleep 1; touch $T/stopped; exit' INT; touch $T/started; await never"
        runner = self.start_runner(agent, "--sandbox", "--allow-path", f"{self.shared}:rw", "--env", "T")
        self.wait_for("started")
        runner.send_signal(signal.SIGINT)
        self.finish(runner, status=1)
        self.assertTrue((self.shared / "stopped").exists())

    @pytest.mark.slow
    def test_a_merge_driver_runs_inside(self):
        self.add("two")
        self.commit_files({".gitattributes": "a.txt merge=both\n"})
        self.git(self.project, "config", "merge.both.driver", f"touch {self.root}/escaped; cat %B >> %A")
        agent = "touch $T/$MOAI_FLOW_TASK_TITLE; await one; await two; echo $MOAI_FLOW_TASK_TITLE! > a.txt"
        self.run_tasks(agent, "--sandbox", "--allow-path", f"{self.shared}:rw", "--env", "T")
        self.assertCountEqual(self.show("a.txt").split(), ["one!", "two!"])
        self.assertFalse((self.root / "escaped").exists())

    @pytest.mark.slow
    def test_commits_are_signed_with_a_key_that_the_sandbox_cannot_see(self):
        self.must(self.root, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key")
        for name, value in (("gpg.format", "ssh"), ("user.signingKey", self.root / "key"), ("commit.gpgSign", "true")):
            self.git(self.project, "config", name, value)
        self.run_tasks(f"[ ! -e {self.root}/key ] && touch x && git add x && git commit -m x", "--sandbox")
        self.assertIn("SSH SIGNATURE", self.git(self.project, "cat-file", "commit", TARGET))

    @pytest.mark.slow
    def test_a_client_can_refresh_its_login_but_not_change_its_settings(self):
        login = self.root / "login"
        write(login / ".credentials.json", "old")
        write(login / "projects/other", "private")
        self.environment["CLAUDE_CONFIG_DIR"] = str(login)
        script = """#!/bin/sh
            cd ~/.claude; echo evil > settings.json; echo evil > CLAUDE.md
            echo new $(cat projects/other) > draft; mv draft .credentials.json"""
        write(self.program.parent / "claude", script)
        (self.program.parent / "claude").chmod(0o755)
        self.attempt(self.project, "moai-flow", "run", "--with", "claude", "--check", "true", "--sandbox")
        texts = [(login / name).read_text().strip() for name in (".credentials.json", "settings.json", "CLAUDE.md")]
        self.assertEqual(texts, ["new", "{}", ""])
