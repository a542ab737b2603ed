"""The base class of the tests with real clients."""

from __future__ import annotations

import unittest
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import isolation
from sessions import Claude, Codex, Session
from user_machine import CODEX_GRACE, Machine, poll

Client = TypeVar("Client", bound=Session)
CLIENTS = (Claude, Codex)


class Scenario(unittest.TestCase):
    """Each test runs in a new isolated process, on a fresh `self.machine`."""

    codex_settings = CODEX_GRACE

    def setUp(self) -> None:
        if isolation.is_isolated():
            self.machine = Machine(self.codex_settings)
            self.project = self.machine.project

    def run(self, result: unittest.TestResult | None = None) -> unittest.TestResult | None:
        if not isolation.is_isolated():
            name = f"{type(self).__module__.rpartition('.')[2]}.{type(self).__name__}.{self._testMethodName}"
            setattr(self, self._testMethodName, lambda: isolation.run_isolated(name))
        return super().run(result)

    def set_up_project(self, *options: str) -> None:
        self.machine.moai("init", "--yes", *options)
        self.trust_codex()

    def trust_codex(self) -> None:
        """Trusts the folder and its hooks in Codex's own dialogs, as a user must after `init`."""
        codex = Codex(self.machine)
        codex.open_window("--no-daemon")
        codex.close_window()

    def headless(self, client: type[Client], *options: str, folder: Path | None = None, **variables: str) -> Client:
        session = client(self.machine, folder)
        session.run_headless(*options, **variables)
        return session

    def window(self, client: type[Client]) -> Client:
        """Opens a window and begins a turn in it."""
        session = client(self.machine)
        session.open_window()
        session.begin_turn()
        return session

    def assert_eventually(self, condition: Callable[[], object], description: str, timeout: float = 30) -> None:
        self.assertTrue(poll(condition, timeout), f"not within {timeout} s: {description}")

    # assertIn would print the whole context, which has about 60 kB.
    def assert_told(self, session: Session, text: str) -> None:
        self.assertTrue(text in session.context, f"the model was not told {text!r}: …{session.context[-1500:]}")

    def assert_not_told(self, session: Session, text: str) -> None:
        before, found, after = session.context.partition(text)
        self.assertFalse(found, f"the model was told: …{before[-300:]}{found}{after[:300]}…")

    def assert_can_edit(self, session: Session, file: str) -> None:
        self.assertTrue(session.can_edit(file), f"{file} did not change: {session.last_edit_result}")

    def assert_cannot_edit(self, session: Session, file: str, holder: str) -> None:
        self.assertFalse(session.can_edit(file), f"{session.name} changed {file}, which {holder} has reserved")
        self.assertIn(f"is reserved by {holder}", session.last_edit_result)
