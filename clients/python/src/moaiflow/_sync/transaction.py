# Generated from _async/transaction.py by Tools/generate-python. Do not edit.
"""Runs a function over several keys, and repeats it until nothing that it has read has changed."""

from __future__ import annotations

import dataclasses
import datetime
import inspect
import json
import time
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeVar, cast, overload

from .._copies.drafts import _Value
from .._copies.model_edits import _initial_document
from .._core.encoding import _encode_json, _quote
from .._core.errors import HubError
from .._core.frozen import _ABSENT
from .._core.models import _OMITTED, JSON, _TaskRef
from .._diffs.paths import _parse_path, _Path
from .._documents.bounds import _Amount, _Bounds, _plain_amount
from .._documents.changes import _Approvable, _TransactionChange
from .._documents.draft_edits import _plain_copy
from .._http.retry import _conflict_pauses
from .._transactions.call_log import _CallKind, _RunPhase, _unfinished_error
from .._transactions.field_writes import _as_field_edits, _needs_whole_values
from .._transactions.key_draft import _Addition, _KeyDraft
from .._transactions.transaction_state import _ReadRequest, _TransactionState
from .._typed.model_types import _ModelClass, _ModelType
from .._typed.unknown_fields import _has_model, _keep_unknown_fields
from .._workers.task_specifications import _specifications
from ..types import Priority, Write
from .concurrency import _Executor
from .transaction_calls import _Calls

if TYPE_CHECKING:
    from .swarm import Swarm

_Returned = TypeVar("_Returned")
_Default = TypeVar("_Default")

_DEFAULT_ATTEMPTS = 100
# The most seconds that a commit waits for the calls that its function has left behind. With less, a slow read could
# hide the write that follows it. With more, an abandoned read could delay the commit for longer.
_MAX_LATE_CALL_WAIT = 5.0
_LATE_CALL_POLL_INTERVAL = 0.001
_REPAIR_IN_TRANSACTION = "pass initial if it is absent, or replace it with set"


class Transaction:
    """One run of the function that you pass to `State.transact`. Nothing is written until the function returns.

    The function sees all keys as they were at one moment, with its own changes. Each part that it opens with `read`,
    `read_many`, `edit`, `set` or `remove` must be unchanged at the commit, even if it was absent. Otherwise the
    function runs again.

    A `path` works as in `Edit`, and limits that check to a part of the key. A path with an index checks the whole list,
    and one with "id=" checks only the item. A transaction cannot list keys, so keep an index in a key of its own.

    Finish every write before the function returns. If one is unfinished or arrives later, but before the commit is
    sent, the transaction raises RuntimeError and commits nothing. A write whose error the program never receives also
    fails the transaction. An abandoned read fails nothing. Neither does a late write that would change nothing, in a
    part that the function has not changed or edited.
    """

    def __init__(self, swarm: Swarm, patience: float | None, *, completes_task: bool) -> None:
        self._swarm = swarm
        self._patience = patience
        self._calls = _Calls()
        self._state = _TransactionState(self._calls.log, completes_task=completes_task)

    @overload
    def read(self, key: str, type: None = None, *, path: str = ..., default: JSON = ...) -> JSON: ...

    @overload
    def read(self, key: str, type: type[_Value], *, path: str = ...) -> _Value | None: ...

    @overload
    def read(
        self, key: str, type: type[_Value], *, path: str = ..., default: _Default
    ) -> _Value | _Default: ...

    @_Calls.tracked(_CallKind.READ)
    def read(self, key: str, type: _ModelClass | None = None, *, path: str = "", default: JSON = None) -> JSON:
        """Returns the value or its part at `path`, or `default` if that is absent. Changing the result has no effect.

        Pass a pydantic model or a dataclass as the type to get an instance of it.
        """
        model = _model_of(key, path, type)
        segments = _parse_path(path)
        return _as_result((self._open(key, segments)).read(segments), model, default)

    @overload
    def read_many(
        self, keys: Iterable[str], type: None = None, *, path: str = ..., default: JSON = ...
    ) -> list[JSON]: ...

    @overload
    def read_many(self, keys: Iterable[str], type: type[_Value], *, path: str = ...) -> list[_Value | None]: ...

    @overload
    def read_many(
        self, keys: Iterable[str], type: type[_Value], *, path: str = ..., default: _Default
    ) -> list[_Value | _Default]: ...

    def read_many(
        self, keys: Iterable[str], type: _ModelClass | None = None, *, path: str = "", default: JSON = None
    ) -> list[JSON]:
        """Returns what `read` returns for each key, in the same order, with one request for up to 100 keys.

        Later calls of `read`, `edit`, `set` and `remove` for these parts need no request. So call this first, with all
        keys that the function will use. Large values can take more requests.
        """
        if isinstance(keys, (str, bytes)):
            raise TypeError(f"keys must be a list of keys, not {keys!r}; use read for one key")
        # The iterable can wait for other calls, so it must be used up before this call begins.
        return self._read_many(list(keys), type, path, default)

    @_Calls.tracked(_CallKind.READ)
    def _read_many(self, keys: list[str], type: _ModelClass | None, path: str, default: JSON) -> list[JSON]:
        self._state.check_usable()
        drafts = {key: self._state.draft(key) for key in keys}
        models = {key: _model_of(key, path, type) for key in drafts}
        segments = _parse_path(path)
        self._open_many(list(drafts), segments)
        return [_as_result(drafts[key].read(segments), models[key], default) for key in keys]

    @overload
    def edit(self, key: str, type: None = None, *, path: str = ..., initial: JSON = ...) -> JSON: ...

    @overload
    def edit(self, key: str, type: type[_Value], *, path: str = ..., initial: _Value = ...) -> _Value: ...

    @_Calls.tracked(_CallKind.EDIT)
    def edit(
        self, key: str, type: _ModelClass | None = None, *, path: str = "", initial: JSON = _OMITTED
    ) -> JSON:
        """Returns a draft to change in place: a dict, a list, or an instance of a pydantic model or dataclass.

        An absent part starts as `initial`, or as {}, and is created only if you change it. A typed draft keeps the
        stored fields that its type does not know.

        Opening a part twice returns the same draft, and the untyped draft of a part is the same object as in the draft
        of its parent. After `set` or `remove` has replaced a part, its earlier draft has no effect.

        Raises:
            InvalidDocument: The value does not fit the type.
            TypeError: The value is a string, number, boolean or None. Use `read` and `set`.
            ValueError: The part overlaps another draft, and one of the two has a type.
        """
        model = _model_of(key, path, type)
        if initial is _OMITTED:
            initial = {}
        else:
            initial = _plain_copy(initial if model is None else _initial_document(model, initial))
        segments = _parse_path(path)
        draft = (self._open(key, segments)).edit(segments, model, initial)
        if self._state.has_returned:
            self._state.watch_drafts()
        return draft

    @_Calls.tracked(_CallKind.WRITE)
    def set(self, key: str, value: JSON, *, path: str = "") -> None:
        """Replaces the value or its part at `path`. A model keeps the unknown fields of a value of its type."""
        plain = _plain_copy(value)
        segments = _parse_path(path)
        draft = self._open(key, segments)
        if _has_model(value):
            _keep_unknown_fields(value, plain, draft.read(segments))
        if self._state.has_returned:
            self._state.accept_late_write(key, segments, plain)
        else:
            draft.set(segments, plain)

    @_Calls.tracked(_CallKind.WRITE)
    def remove(self, key: str, *, path: str = "") -> None:
        """Deletes the key, or removes its part at `path`. It does nothing if that is absent."""
        segments = _parse_path(path)
        draft = self._open(key, segments)
        if self._state.has_returned:
            self._state.accept_late_write(key, segments, _ABSENT)
        else:
            draft.remove(segments)

    @_Calls.tracked(_CallKind.WRITE)
    def append(self, key: str, value: JSON, *, path: str = "") -> None:
        """Adds an item to the end of a list, or a string to a text. It checks nothing unless you also open the part."""
        self._add(key, _Addition("append", _parse_path(path), _plain_copy(value)))

    @_Calls.tracked(_CallKind.WRITE)
    def increment(
        self, key: str, by: _Amount = 1, *, path: str = "", min: _Amount | None = None, max: _Amount | None = None
    ) -> None:
        """Adds to a counter, or to the number at `path`. It checks nothing unless you also open the part.

        If the result would be below `min` or above `max`, the commit raises `OutOfBounds` and writes nothing. Other
        agents' increments do not repeat the function. If you open the part, this call or the later one raises instead.
        """
        addition = _Addition("increment", _parse_path(path), _plain_amount("by", by), _Bounds.between(min, max))
        self._add(key, addition)

    @_Calls.tracked(_CallKind.WRITE)
    def add_task(
        self, payload: JSON, *, priority: Priority | None = None, required_capabilities: list[str] | None = None,
        depends_on: Sequence[_TaskRef] | None = None, not_before: str | datetime.datetime | None = None,
        deadline: str | datetime.datetime | None = None, max_attempts: int | None = None, title: str | None = None,
        assigned_to: str | None = None, files: list[str] | None = None, approval: str | None = None,
        name: str | None = None, plan: str | None = None, limits: list[str] | None = None,
    ) -> None:
        """Adds a task in the same commit, up to 1,000 in all. The arguments are those of `Member.add_task`."""
        specification, = _specifications(
            [payload], priority=priority, required_capabilities=required_capabilities, depends_on=depends_on,
            not_before=not_before, deadline=deadline, max_attempts=max_attempts, title=title, assigned_to=assigned_to,
            files=files, approval=approval, name=name, plan=plan, limits=limits)
        # The payload can be a draft, which the function may still change.
        self._state.add_task(json.loads(_encode_json(specification)))

    @_Calls.tracked(_CallKind.WRITE)
    def ask_person(
        self, question: str, *, choices: list[str] | None = None, default: str | None = None,
        person: str | None = None, role: str | None = None, timeout_ms: int | None = None,
        on_answer: Mapping[str, _Approvable] | None = None, name: str | None = None,
    ) -> None:
        """Asks a person in the commit that completes the task, so that a retried task never asks twice.

        The arguments are those of `Member.ask_person`. With a `name`, `Swarm.task_steps` has the id and the
        outcome. Call `State.prepare` for `on_answer` within the function, so that each run has a current change.
        That change must not rely on a part that this transaction changes.

        Raises:
            RuntimeError: The transaction does not complete a task, or has already asked a question.
        """
        with self._calls.unlocked():
            fields = self._swarm._question_fields(
                question=question, choices=choices, default=default, person=person, role=role, timeout_ms=timeout_ms,
                on_answer=on_answer, name=name)
        self._state.ask(_plain_copy(fields))

    def _add(self, key: str, addition: _Addition) -> None:
        if self._state.has_returned:
            current = (self._open(key, addition.path)).read(addition.path)
            self._state.accept_late_write(key, addition.path, addition.applied_to(key, current))
        else:
            self._state.draft(key).add(addition)

    def _open(self, key: str, path: _Path) -> _KeyDraft:
        """The loop repeats only to confirm the earlier reads, or after a concurrent read of the same function."""
        draft = self._state.draft(key)
        must_confirm = False
        while (missing := draft.path_to_fetch(path)) is not None:
            request = self._state.read_request(key, missing, must_confirm=must_confirm)
            response = self._send(f"/state/{_quote(key)}/read", request, has="check")
            must_confirm = not self._state.receive(request, [response])
        return draft

    def _open_many(self, keys: list[str], path: _Path) -> None:
        must_confirm = False
        while missing := self._state.parts_to_fetch(keys, path):
            request = self._state.read_many_request(missing, must_confirm=must_confirm)
            response = self._send("/read", request, has="parts")
            must_confirm = not self._state.receive(request, response["parts"])

    def _send(self, route: str, request: _ReadRequest, *, has: str) -> JSON:
        try:
            with self._calls.unlocked():
                return self._swarm._call(
                    "POST", route, request.body, is_read_only=True, has=has, patience=self._patience,
                    headers=self._swarm.hub._consistency.level_headers)
        except HubError as error:
            if error.code == "check_failed":
                self._state.failed_check = error
            raise


def _model_of(key: str, path: str, type: _ModelClass | None) -> _ModelType | None:
    return None if type is None else _ModelType(key + path, type, _REPAIR_IN_TRANSACTION)


def _as_result(value: JSON, model: _ModelType | None, default: JSON) -> JSON:
    if value is _ABSENT:
        return default
    return value if model is None else model.read(value)


def _run_once(
    swarm: Swarm, function: Callable[[Transaction], JSON], patience: float | None, *,
    completes_task: bool,
) -> _TransactionChange | HubError:
    """Returns the failed check if a read was stale, even if the function has caught that error."""
    tx = Transaction(swarm, patience, completes_task=completes_task)
    state, calls, reference = tx._state, tx._calls, weakref.ref(tx)
    try:
        result = function(tx)
        _check_not_deferred(result, tx)
        # From here on, the transaction stays alive only if the program can still call it.
        del tx
        with calls.lock:
            state.check_usable()
            calls.log.phase = _RunPhase.RETURNED
            writes = cast(list[Write], state.finish())
            change = _TransactionChange(writes, state.checks, result, state.question, state.tasks)
            if calls.quiet_pauses(is_shared=reference() is not None, has_drafts=state.has_drafts):
                state.watch_drafts()
        deadline = time.monotonic() + min(swarm.hub.timeout, _MAX_LATE_CALL_WAIT)
        _wait_for_late_calls(swarm, calls, reference, state.has_drafts, deadline)
        if calls.try_unstarted_writes():
            _wait_for_late_calls(swarm, calls, reference, state.has_drafts, deadline)
        with calls.lock:
            calls.log.phase = _RunPhase.ENDED
            calls.log.check_complete(calls.unsettled_writes())
            if place := state.changed_draft():
                raise _unfinished_error(f"a change of the draft of {place}")
            if error := calls.unseen_error():
                raise error
        return state.failed_check or dataclasses.replace(change, checks=state.with_late_checks(change.checks))
    except Exception:
        if state.failed_check is None:
            raise
        return state.failed_check
    finally:
        calls.close()


def _check_not_deferred(result: object, tx: Transaction) -> None:
    """Fails if the function has returned a coroutine that still needs the transaction."""
    if inspect.iscoroutine(result) and any(each is tx for each in inspect.getcoroutinelocals(result).values()):
        raise _unfinished_error(f"the coroutine {result.__qualname__}")


def _wait_for_late_calls(
    swarm: Swarm, calls: _Calls, tx: weakref.ref[Transaction], has_drafts: bool, deadline: float
) -> None:
    """Lets the tasks or threads that the function has left behind continue, until they make no more calls."""
    log = calls.log
    pauses = 0
    while time.monotonic() < deadline:
        finished = log.finished
        if log.running or calls.is_late_writer_running():
            if not swarm.hub._runtime.sleep(_LATE_CALL_POLL_INTERVAL):
                return
        elif pauses < calls.quiet_pauses(is_shared=tx() is not None, has_drafts=has_drafts):
            calls.pause()
        else:
            return
        pauses = pauses + 1 if log.finished == finished and not log.running else 0


def _with_edits_first(
    commit: Callable[[_TransactionChange], _Returned]
) -> Callable[[_TransactionChange], _Returned]:
    """Commits only the changed parts of objects. If the hub rejects their form, it commits the whole values."""
    def commit_edits(change: _TransactionChange) -> _Returned:
        if edits := _as_field_edits(change.writes):
            try:
                return commit(dataclasses.replace(change, writes=edits))
            except HubError as error:
                if not _needs_whole_values(error):
                    raise
        return commit(change)

    return commit_edits


def _run_transaction(
    swarm: Swarm, function: Callable[[Transaction], Any],
    commit: Callable[[_TransactionChange], _Returned], attempts: int, patience: float | None = None, *,
    completes_task: bool = False,
) -> _Returned:
    """`commit` must use a new idempotency key for each call, because a failed check uses up its key."""
    if not callable(function):
        raise TypeError(f"a transaction needs a function, not {function!r}")
    if attempts < 1:
        raise ValueError(f"attempts must be at least 1, not {attempts}")
    call = _Executor.adapt(function)
    pauses = _conflict_pauses()
    for attempt in range(1, attempts + 1):
        outcome = _run_once(swarm, call, patience, completes_task=completes_task)
        if isinstance(outcome, HubError):
            failure = outcome
        else:
            try:
                return commit(outcome)
            except HubError as error:
                # Only this code proves that no resend of the commit was applied, or ever will be.
                if error.code != "check_failed":
                    raise
                failure = error
        if attempt == attempts or not swarm.hub._runtime.sleep(next(pauses)):
            break
    detail = (
        f"{failure.detail}; the transaction gave up after attempt {attempt}, so open a smaller part with path= instead "
        "of the whole key, or raise attempts")
    raise HubError(failure.status, failure.problem | {"detail": detail}, failure.request)
