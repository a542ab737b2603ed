# Generated from _async/tasks.py by Tools/generate-python. Do not edit.
# mypy: warn-return-any=False
"""Adds, claims and ends tasks."""

from __future__ import annotations

import contextlib
import datetime
import math
from collections.abc import Generator, Iterator, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from .._core.encoding import _idempotency_key, _task_path, _timestamp, _with_timestamps, _without_none
from .._core.errors import LeaseLost
from .._core.fences import _HELD_LEASES
from .._core.models import JSON, Lease, _clocks, _TaskRef
from .._documents.changes import _Check, _is_transaction_function, _TransactionChange
from .._http.waits import _LongPoll, _Waits
from .._typed.typed_writes import _SENT_VALUES
from .._workers.task_specifications import _specifications
from .._workers.tracing import _trace_fields
from ..types import (
    Completion,
    CompletionOutcome,
    NewMessage,
    NewTask,
    Outlook,
    Priority,
    Renewal,
    Task,
    TaskChanges,
    TaskOutcome,
    Write,
)
from .agent import _Agent
from .edit_waits import _drain_edits, _settle_edits
from .transaction import _DEFAULT_ATTEMPTS, Transaction, _run_transaction, _with_edits_first


@dataclass(frozen=True)
class _Claimed:
    """The response to a claim. It has an outlook if it has no leases."""

    leases: list[Lease]
    outlook: Outlook | None

    def has_tasks_soon(self, agent: str) -> bool:
        """Whether a ready task waits only for its limits, or for files that the agent itself holds."""
        outlook = self.outlook
        return outlook is not None and (bool(outlook.get("limited")) or outlook.get("file_holder") == agent)


def _claim_fields(
    count: int, lease_ms: int, *, separate_files: bool = False, capability: str | None = None
) -> dict[str, JSON]:
    return _without_none(count=count, lease_ms=lease_ms, separate_files=separate_files or None, capability=capability)


class _Tasks(_Agent):
    """A member's calls for tasks. A call with the token of a lease that has ended raises `LeaseLost`."""

    def add_task(
        self, payload: JSON, *, priority: Priority | None = None, required_capabilities: list[str] | None = None,
        depends_on: Sequence[_TaskRef] | None = None, not_before: str | datetime.datetime | None = None,
        deadline: str | datetime.datetime | None = None, max_attempts: int | None = None, id: str | None = None,
        title: str | None = None, assigned_to: str | None = None, files: list[str] | None = None,
        approval: str | None = None, lease_ms: int | None = None, name: str | None = None, plan: str | None = None,
        limits: list[str] | None = None, lease: bool = True,
    ) -> Task:
        """Adds a task and returns it. Other calls accept its `id`, its `number` or its `name`.

        If a retried handler adds an equal task, it gets the earlier one. `Lease.spawn` also covers a changed payload.

        Args:
            priority: critical, high, medium (the default), low or background.
            depends_on: The tasks that must be completed first.
            not_before: An RFC 3339 string, or a datetime with a time zone.
            deadline: The time at which the task becomes dead, even if an agent holds it.
            max_attempts: How often the task can be claimed. The default is 3.
            assigned_to: The only agent that may claim it.
            files: Patterns as in `.gitignore`, which are reserved for the task's holder.
            approval: The id of a proposal that must be approved first.
            lease_ms: Claims the task in the same step. Pass the result to `working`, or use the token in its `lease`.
            name: A name that is unique within the task's `plan`.
            limits: Up to four names that match the swarm's `task_limits`. It starts only when all of them allow that.
            lease: Pass False in a handler to add the task on each attempt, even after the lease is lost.
        """
        fields, = _specifications(
            [payload], priority=priority, required_capabilities=required_capabilities, depends_on=depends_on,
            not_before=not_before, deadline=deadline, max_attempts=max_attempts, title=title, assigned_to=assigned_to,
            files=files, approval=approval, lease_ms=lease_ms, name=name, plan=plan, limits=limits)
        key = _idempotency_key(id)
        if lease_ms is None:
            return self._post("/tasks", fields, key, has="id", is_fenced=lease)
        return self.swarm.hub._runtime.acquire(
            lambda _: self._post("/tasks", fields, key, has="id", is_fenced=lease),
            lambda task: self.release(Lease._from_json(task).token))

    def add_plan(
        self, tasks: Sequence[NewTask], *, plan: str | None = None, id: str | None = None, lease: bool = True
    ) -> list[str]:
        """Adds several tasks atomically, and returns their ids.

        Each task has a `payload` and any arguments of `add_task`. Its `depends_on` can use the `name` of another task
        in the list. `plan` names the group, so that `Swarm.overview` shows its progress.
        """
        trace = _trace_fields()
        fields = _without_none(tasks=[trace | _with_timestamps(task) for task in tasks], plan=plan)
        response = self._post("/tasks/plan", fields, id, has="tasks", is_fenced=lease)
        return [str(task["id"]) for task in response["tasks"]]

    def change_task(
        self, task: _TaskRef, changes: TaskChanges, *, if_revision: int | None = None, id: str | None = None,
        forget: str | None = None,
    ) -> Task:
        """Changes a task that no agent holds. `changes` uses the names of `add_task`, and None clears a field.

        With `if_revision`, the call fails if the task has changed since that revision. `forget` works as in `requeue`.
        A new payload needs it once the task has stored a step.
        """
        body = _with_timestamps(changes) | _without_none(agent_id=self.agent, if_revision=if_revision, forget=forget)
        return self.swarm._call("PATCH", _task_path(task), body, key=_idempotency_key(id), has="id")

    def claim(
        self, count: int = 1, *, lease_ms: int = 60_000, wait_ms: int = 0, id: str | None = None,
        capability: str | None = None,
    ) -> list[Lease]:
        """Claims up to `count` tasks that this agent can do, the most urgent first.

        It waits up to `wait_ms` if no task is ready, or if the agent holds as many as its registered `capacity`. A
        cancelled call takes nothing, or releases its tasks without using an attempt.

        All leases start now, so claim only as many tasks as you start at once. `lease_ms` is 100 ms to one day. A short
        lease passes a crashed worker's tasks on sooner, but needs more renewals. The same `id` returns the same leases.

        With `capability`, it claims only tasks that require that capability, and the agent needs no registration. It
        then skips tasks whose files overlap those that the agent already holds.
        """
        return self._claim(_claim_fields(count, lease_ms, capability=capability), wait_ms, id)

    def claims(self, *, lease_ms: int = 60_000, wait_ms: int | None = None) -> Generator[Lease, None, None]:
        """Claims and yields one task per iteration. Ends if no task arrives within `wait_ms`, by default never."""
        while leases := self._claim(_claim_fields(1, lease_ms), math.inf if wait_ms is None else wait_ms, None):
            yield leases[0]

    def take(self, task: _TaskRef, *, lease_ms: int = 60_000, id: str | None = None) -> Lease:
        """Claims a specific task, which must be ready."""
        key = _idempotency_key(id)

        def attempt(_: _Waits) -> Lease:
            requested_at = _clocks()
            claimed = self._post(f"{_task_path(task)}/claim", {"lease_ms": lease_ms}, key, has="lease")
            return Lease._from_json(claimed, requested_at)

        return self.swarm.hub._runtime.acquire(attempt, lambda lease: self.release(lease.token))

    def leases(self) -> list[Lease]:
        """Returns this agent's leases, including those from before a restart. Reads all leased tasks to find them."""
        tasks = self.swarm.tasks("leased")
        return [
            Lease._from_json(task) for task in tasks if task["lease"] and task["lease"]["agent_id"] == self.agent]

    def outlook(self) -> Outlook:
        """Explains why a claim finds nothing.

        The result has a sentence in `detail`, the number of tasks in each state, the number of tasks for each of the
        `reasons`, and in `holdings` the held tasks that others depend on.
        """
        return self.swarm._call("GET", f"{self._agent_path}/outlook", has="detail")

    def renew(self, token: str, *, lease_ms: int = 60_000, id: str | None = None) -> Renewal:
        """Extends a lease to `lease_ms` from now. `expires_at` in the result is its new end."""
        return self._lease_command(token, "renew", {"lease_ms": lease_ms}, id)

    def complete(
        self, token: str, result: JSON = None, *, writes: Sequence[Write] | None = None,
        messages: Sequence[NewMessage] | None = None, id: str | None = None, checks: Sequence[_Check] | None = None,
        attempts: int = _DEFAULT_ATTEMPTS,
    ) -> TaskOutcome:
        """Completes a task, applies `writes` and sends `messages`, all atomically. See `State.batch` for `checks`.

        `result` can be a function, as for `State.transact`. Its changes are committed with the task, and its
        return value is the result. It runs up to `attempts` times, so do the task's slow work before this call.

        A repeated call with the same token has no further effect, so it is safe after `Unreachable`. After a
        `MergeConflict`, `OutOfBounds` or a failed check, you still hold the task.
        """
        if _is_transaction_function(result):
            if writes or checks or id:
                raise ValueError("a function makes its own writes, checks and ids; do not pass them with it")
            return self._complete_with(token, result, messages=messages, attempts=attempts)
        fields = _without_none(result=result, messages=messages) | self.swarm._change_fields(writes, checks)
        outcome = self._send_completion(token, fields, id)
        _SENT_VALUES.add(fields.get("writes"), outcome.get("keys", ()))
        return outcome

    def complete_many(self, completions: Sequence[Completion]) -> list[CompletionOutcome]:
        """Completes up to 1,000 tasks in one request, and returns an outcome for each, in the same order.

        Each item has a `token`, and optionally the `result`, `writes`, `checks` and `messages` of `complete`, but no
        function. Items succeed or fail independently. A failed item's outcome has an `error` with a `code`, such as
        `lease_lost`. A malformed item raises `HubError`, and then no task is completed. The call is safe to repeat.

        An item's `ask` is a dict with the arguments of `Transaction.ask_person`.
        """
        if not completions:
            return []
        items = [
            _without_none(**{**completion, "checks": None})
            | self.swarm._change_fields(completion.get("writes"), completion.get("checks"))
            | ({"ask": self.swarm._question_fields(**completion["ask"])} if completion.get("ask") else {})
            for completion in completions]
        with _completing(item.get("token") for item in items) as completed:
            response = self._post("/tasks/complete", {"completions": items}, has="results")
            for item, outcome in zip(items, response["results"], strict=False):
                if "error" not in outcome:
                    completed.add(item["token"])
                    _SENT_VALUES.add(item.get("writes"), outcome.get("keys", ()))
        return list(response["results"])

    def fail(
        self, token: str, reason: str, *, retry: bool = True, after_ms: int = 0, id: str | None = None,
        detail: str | None = None,
    ) -> TaskOutcome:
        """Reports a failed attempt, with a reason of at most 1,024 bytes, and a `detail` of at most 8,192.

        The task is ready again after `after_ms`. It becomes dead if this was its last attempt or `retry` is False.
        """
        fields = _without_none(reason=reason, retry=retry, after_ms=after_ms, detail=detail)
        return self._lease_command(token, "fail", fields, id)

    def release(self, token: str, *, id: str | None = None, after_ms: int = 0) -> TaskOutcome:
        """Returns a task to the queue without using an attempt. It is ready again after `after_ms`."""
        return self._lease_command(token, "release", _without_none(after_ms=after_ms or None), id)

    def requeue(self, task: _TaskRef, *, id: str | None = None, forget: str | None = None) -> TaskOutcome:
        """Makes a dead or cancelled task ready again, with all its attempts.

        It keeps its steps, except the one named `forget` and all later ones.
        """
        return self._post(f"{_task_path(task)}/requeue", _without_none(forget=forget), id, has="state")

    def cancel(self, task: _TaskRef, *, id: str | None = None) -> TaskOutcome:
        """Cancels a task and its children, and withdraws their questions and proposals. Its holder loses the lease."""
        return self._post(f"{_task_path(task)}/cancel", {}, id, has="state")

    def unassign(self, task: _TaskRef, *, id: str | None = None) -> TaskOutcome:
        """Takes a task from its holder and clears its assignee, so that any agent can claim it. No attempt is used."""
        return self._post(f"{_task_path(task)}/unassign", {}, id, has="state")

    def add_note(self, task: _TaskRef, text: str, *, id: str | None = None) -> TaskOutcome:
        """Adds a note of at most 2,000 bytes to a task that is not completed. A claim includes the last ten notes."""
        return self._post(f"{_task_path(task)}/notes", {"text": text}, id, has="state")

    def prune(
        self, ended_by: str | datetime.datetime, *, dead: bool = False, dry_run: bool = False, id: str | None = None,
        questions: bool = False,
    ) -> int:
        """Removes the completed and cancelled tasks that ended by a time, and returns their number.

        With `dead`, it removes dead tasks too. It keeps the tasks of unfinished plans and the dependencies of
        unfinished tasks. `dry_run` only counts. Needs the admin role.

        With `questions`, it also removes the questions and proposals that ended by that time, and adds their number to
        the result. It keeps the proposals of unfinished tasks. The text stays in the history until `Swarm.trim`.
        """
        fields = _without_none(ended_by=_timestamp(ended_by), dry_run=dry_run)
        response = self._post("/prune", fields | _without_none(dead=dead or None), id, has="tasks")
        count = int(response["tasks"])
        # This comes second, because a dead task keeps its proposals.
        if questions:
            response = self._post("/questions/prune", fields, id and f"questions/{id}", has="questions")
            count += int(response["questions"])
        return count

    def _complete_with(
        self, token: str, function: Callable[[Transaction], Any], *, messages: Sequence[NewMessage] | None = None,
        attempts: int = _DEFAULT_ATTEMPTS, patience: float | None = None,
    ) -> TaskOutcome:
        def commit(change: _TransactionChange) -> TaskOutcome:
            fields = _without_none(
                result=change.result, writes=change.writes or None, checks=change.checks or None, messages=messages,
                ask=change.question, tasks=change.tasks or None)
            return self._send_completion(token, fields, None, patience=patience)

        if held := _HELD_LEASES.get(token):
            # The transaction must see the handler's edits.
            _settle_edits(held)
        return _run_transaction(
            self.swarm, function, _with_edits_first(commit), attempts, patience, completes_task=True)

    def _send_completion(self, token: str, fields: dict[str, JSON], id: str | None, **limits: Any) -> TaskOutcome:
        with _completing([token]) as completed:
            outcome: TaskOutcome = self._lease_command(token, "complete", fields, id, **limits)
            completed.add(token)
        return outcome

    def _claim(self, fields: dict[str, JSON], wait_ms: float, id: str | None) -> list[Lease]:
        def attempt(waits: _Waits) -> list[Lease]:
            poll = _LongPoll(wait_ms, waits)
            while True:
                claimed = self._claim_once(fields, poll.next_wait_ms(), waits, id)
                if claimed.leases or poll.is_over:
                    return claimed.leases

        def undo(leases: list[Lease]) -> None:
            for lease in leases:
                with contextlib.suppress(LeaseLost):
                    self.release(lease.token)

        return self.swarm.hub._runtime.acquire(attempt, undo)

    def _claim_once(self, fields: dict[str, JSON], wait_ms: int, waits: _Waits, id: str | None) -> _Claimed:
        """Sends one claim. Its retries share an idempotency key, so they get the leases of a lost response."""
        requested_at = _clocks()
        fields = fields | {"brief": True}
        response = self._post_and_wait("/tasks/claim", fields, id, wait_ms=wait_ms, waits=waits, has="tasks")
        return _Claimed([Lease._from_json(task, requested_at) for task in response["tasks"]], response.get("outlook"))

    def _lease_command(
        self, token: str, command: str, fields: dict[str, JSON], id: str | None, **limits: Any
    ) -> JSON:
        if command in ("fail", "release") and (held := _HELD_LEASES.get(token)):
            _drain_edits(held)
        # A token starts with its task's id.
        path = f"{_task_path(token.partition('.')[0])}/{command}"
        return self._post(path, {"token": token} | fields, id, has="state", **limits)


@contextlib.contextmanager
def _completing(tokens: Iterable[object]) -> Iterator[set[str]]:
    """Surrounds a request that may complete a handler's task. Add the tokens of the completed tasks to the set."""
    runs = [held for token in tokens if isinstance(token, str) and (held := _HELD_LEASES.get(token))]
    for held in runs:
        _settle_edits(held)
    completed: set[str] = set()
    for held in runs:
        held.is_completing = True
    try:
        yield completed
    finally:
        for held in runs:
            if held.token in completed:
                held.is_completed, held.is_fencing = True, False
            held.is_completing = False
