"""Stores and replays the steps of one run of a handler. `Lease` has the public calls."""

from __future__ import annotations

import contextlib
import json
import math
import time
from collections.abc import Callable, Mapping
from typing import Any

from .._core.encoding import _encode_json, _without_none
from .._core.errors import HubError, Unreachable
from .._core.models import JSON
from .._documents.changes import _is_transaction_function, _TransactionChange
from .._typed.step_types import _step_loader
from .._workers.step_tracker import _step_error, _StoredStep
from .._workers.task_specifications import _specifications
from .._workers.tracing import _step_span
from .copy_registry import _AsyncCopyRegistry
from .edit_waits import _forget_edits
from .step_run import _AsyncStepRun
from .transaction import _DEFAULT_ATTEMPTS, _run_transaction, _with_edits_first

# The fields of a question that its answer belongs to.
_ASKED_FIELDS = ("question", "choices", "person")


class _AsyncSteps(_AsyncStepRun):
    async def step(self, name: str, function: Callable[[], Any], type: Any) -> Any:
        if not callable(function):
            raise TypeError(f"the step {name!r} needs a function, not {function!r}; pass 'lambda: …'")
        load = _step_loader(name, type)
        async with self._calling(name, "step") as step:
            if step is None:
                with _step_span(name), self._held.fence(name).entered():
                    step = await self._run_step(name, function, None if type is None else load)
            return load(step.get("value"))

    async def spawn(self, name: str, payloads: list[JSON], options: dict[str, JSON]) -> list[str]:
        async with self._calling(name, "spawn") as step:
            if step is None:
                handled = self._admit(name)
                await self._settle_edits()
                step = await self._store(name, handled | {"children": _specifications(payloads, **options)})
            return list(step["value"])

    async def wait_for_tasks(
        self, name: str, tasks: list[str | int], at_least: int | None, after_ms: float | None, type: Any
    ) -> list[Any]:
        load = _step_loader(name, type)
        after = None if after_ms is None else _whole_ms(after_ms)
        condition = _without_none(tasks=tasks, at_least=at_least, after_ms=after)
        async with self._calling(name, "tasks") as step:
            ended = (step or await self._wait(name, condition))["value"]
            return [None if task is None else load(await self._result_of(task)) for task in ended]

    async def wait_for_proposal(self, name: str, proposal: str) -> JSON:
        async with self._calling(name, "proposal") as step:
            return (step or await self._wait(name, {"proposal": proposal}))["value"]

    async def sleep(self, name: str, ms: float) -> None:
        async with self._calling(name, "sleep") as step:
            if step is None:
                await self._wait(name, {"sleep_ms": _whole_ms(ms)})

    async def ask(
        self, name: str, fields: dict[str, JSON], on_answer: Mapping[str, Callable[[Any], Any]] | None
    ) -> str | None:
        async with self._calling(name, "ask"):
            step = self._tracker.stored.get(name)
            if step is not None and not _is_same_question(step["asked"], fields):
                step = None
            if step is None or step["state"] != "done":
                self._check_can_wait(name)
                step = await self._until_done(step or await self._store_question(name, fields, on_answer))
            outcome = step["value"]
            if outcome.get("applied") is False:
                raise _step_error(
                    "not_applied", name,
                    f"the change for the answer {outcome.get('answer')!r} to {name!r} was not applied, for example "
                    "because a value that it read has changed; catch this error, and ask again under a new name")
            answer: str | None = outcome.get("answer")
            return answer

    async def _run_step(
        self, name: str, function: Callable[[], Any], check: Callable[[JSON], object] | None
    ) -> _StoredStep:
        handled = self._admit(name)
        if name in self._held.edited_steps or name in self._lease._claim.get("streamed_steps", ()):
            await self._restart(name)
        started_at = time.monotonic()
        result = await self._runtime.call_step(function)
        elapsed_ms = round((time.monotonic() - started_at) * 1000)

        async def store(value: JSON, **fields: JSON) -> _StoredStep:
            if check is not None:
                # A stored value that does not fit would fail every later run.
                check(json.loads(_encode_json(value)))
            fields = handled | _without_none(**fields)
            return await self._store(name, fields | {"value": value, "elapsed_ms": elapsed_ms})

        async def commit(change: _TransactionChange) -> _StoredStep:
            return await store(
                change.result, writes=change.writes or None, checks=change.checks or None, tasks=change.tasks or None)

        await self._settle_edits(name)
        if _is_transaction_function(result):
            return await _run_transaction(
                self._member.swarm, result, _with_edits_first(commit), _DEFAULT_ATTEMPTS, math.inf)
        return await store(result)

    async def _restart(self, name: str) -> None:
        """Undoes the text that earlier runs of the step have streamed, also in this client's copies."""
        await _forget_edits(self._held, name)
        keys = (await self._post("restart-step", {"name": name}, has="keys"))["keys"]
        swarm = self._member.swarm
        for copy in _AsyncCopyRegistry.of(swarm.hub).open_copies(swarm.name, keys):
            # The copy's own calls raise its errors.
            with contextlib.suppress(HubError, Unreachable, RuntimeError):
                await copy._synchronize(copy._patience)

    async def _wait(self, name: str, condition: dict[str, JSON]) -> _StoredStep:
        self._check_can_wait(name)
        await self._settle_edits()
        return await self._until_done(await self._store(name, {"wait": condition}))

    async def _result_of(self, task: dict[str, JSON]) -> JSON:
        """A wait has only the ids of the results that did not fit into it."""
        return task["result"] if "result" in task else await self._member.swarm.result(task["id"])

    async def _store_question(
        self, name: str, fields: dict[str, JSON], on_answer: Mapping[str, Callable[[Any], Any]] | None
    ) -> _StoredStep:
        await self._settle_edits()
        changes = {choice: await self._member.state.prepare(function) for choice, function in (on_answer or {}).items()}
        question = await self._member.swarm._question_fields(on_answer=changes or None, **fields)
        return await self._store(name, {"ask": question})


def _is_same_question(asked: dict[str, JSON], fields: dict[str, JSON]) -> bool:
    given = json.loads(_encode_json([fields[name] or None for name in _ASKED_FIELDS]))
    return bool(given == [asked.get(name) or None for name in _ASKED_FIELDS])


def _whole_ms(milliseconds: float) -> int:
    """A computed duration can be fractional or in the past."""
    return max(0, math.ceil(milliseconds))
