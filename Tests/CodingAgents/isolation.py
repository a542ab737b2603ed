"""Runs one test in network and PID namespaces of its own, with only loopback and an empty environment.

The real clients must never reach a network or see the user's configuration and credentials. Every process that a test
starts ends with its PID namespace.
"""

from __future__ import annotations

import ctypes
import functools
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
SYSTEM_PATH = "/usr/bin:/bin:/usr/sbin:/sbin"
TEST_TIMEOUT = 420
PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL = 47, 4
# Set only inside the namespaces.
SCRATCH = "ISOLATED_SCRATCH"


def is_isolated() -> bool:
    return SCRATCH in os.environ


def programs() -> dict[str, Path]:
    """The binaries that a test puts on its PATH."""
    environment = Path(os.environ.get("CODING_AGENTS", REPOSITORY / ".build-coding-agents")).absolute()
    packages = next(environment.glob("lib/python*/site-packages"), environment)
    return {
        "claude": packages / "claude_agent_sdk/_bundled/claude",
        "codex": packages / "codex_cli_bin/bin/codex",
        "moai-flow": Path(os.environ["MOAI_FLOW"]).resolve(strict=True),
    }


def acp_agent() -> Path:
    """Mistral's Vibe, which Tools/acp-agent.sh installs."""
    return Path(os.environ.get("ACP_AGENT", REPOSITORY / ".build-acp-agent")).absolute() / "bin/vibe-acp"


def unshare() -> list[str]:
    user = [] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"]
    return ["unshare", *user, "--net", "--pid", "--kill-child", "--mount-proc"]


@functools.cache
def skip_reason() -> str | None:
    """Why this machine cannot run the tests."""
    for program in ("unshare", "ip", "tmux", "git"):
        if not shutil.which(program, path=SYSTEM_PATH):
            return f"'{program}' is not installed"
    probe = subprocess.run(
        [*unshare(), "ip", "link", "set", "lo", "up"],
        env={"PATH": SYSTEM_PATH},
        capture_output=True,
        text=True,
        check=False,
    )
    if probe.returncode:
        return f"namespaces are unavailable ({probe.stderr.strip()})"
    # Even root cannot create one inside a chroot.
    if subprocess.run(["unshare", "--user", "true"], capture_output=True, check=False).returncode:
        return "user namespaces are unavailable, and Codex's sandbox needs them"
    if not all(path.exists() for path in programs().values()):
        return "the clients are not installed (run Tools/coding-agents.sh)"
    return None


def run_isolated(test: str) -> None:
    """Runs a test, given as `module.Class.method`, and raises an AssertionError with its output if it fails."""
    if reason := skip_reason():
        raise unittest.SkipTest(f"SKIPPED: {reason}")
    keep = os.environ.get("KEEP_SCRATCH")
    # The path must be short, because the clients create sockets below it.
    scratch = Path(tempfile.mkdtemp(prefix="agents-", dir=keep or "/tmp")).resolve()
    (scratch / "bin").mkdir()
    for name, path in (programs() | {"vibe-acp": acp_agent()}).items():
        (scratch / "bin" / name).symlink_to(path)
    try:
        done = subprocess.run(
            [*unshare(), sys.executable, "-B", "-W", "ignore", __file__, test],
            env={SCRATCH: str(scratch), "PATH": SYSTEM_PATH, "LANG": "C.UTF-8"},
            cwd=scratch,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TEST_TIMEOUT,
            check=False,
        )
    finally:
        # Codex's daemon copies 400 MB of itself, which is not worth keeping.
        shutil.rmtree(scratch / "home/.codex/packages" if keep else scratch, ignore_errors=True)
    if done.returncode:
        raise AssertionError(f"failed in {scratch}:\n{done.stdout}")


def main() -> None:
    """The first process of the PID namespace. It reaps orphans until the test has ended."""
    if os.getpid() != 1:
        sys.exit("isolation.py must be started by run_isolated()")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # Only `ip` needed the capabilities from --keep-caps. Codex's sandbox does not start with them.
    ctypes.CDLL(None).prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0)
    test = os.fork()
    if test == 0:
        unittest.main(module=None)
    while True:
        process, status = os.wait()
        if process == test:
            sys.exit(os.waitstatus_to_exitcode(status))


if __name__ == "__main__":
    main()
