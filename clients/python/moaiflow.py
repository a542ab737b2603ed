"""Client of a MoaiFlow hub: shared state, tasks and votes for swarms of agents. One file, standard library only.

    from moaiflow import Hub

    swarm = Hub("http://127.0.0.1:8420").swarm()
    alice = swarm.join("alice")
    alice.state.increment("requests", 3)
    alice.state.add("tasks", "task-7")
    seen = alice.state.read("config")
    alice.state.set("config", {"timeout": 90}, base=seen.cursor if seen else None)
    for batch in swarm.state.follow():          # all that is there, then entry by entry, endlessly
        print(batch.changes)

    alice.add_task({"url": "https://example.org"}, priority="high")
    for task in alice.claim(wait_ms=60_000):
        with alice.working(task) as work:       # renews the lease; an exception fails the task
            work.complete("done", writes=[{"state_key": "seen", "ops": [{"op": "add", "element": task.payload}]}])

    alice.register()
    plan = alice.propose({"release": "2.1"})    # all that are registered vote on it
    alice.vote(plan["id"], "for")
    decided = swarm.proposal(plan["id"], wait_ms=60_000)        # its decision: approved, rejected or timeout

Every write carries an Idempotency-Key, so that one whose answer is lost is sent again and done once. What a hub that
is away, or busy, does not answer is tried again for `patience` seconds, with growing pauses; then the last error is
raised. So it is with what a proxy answers in the place of a hub. A stream resumes from its last place by itself, and
once it was open it waits for its hub for as long as it is read.

Everything here may be used by several threads, and by processes that are forked or get it as an argument: each has
connections of its own. `Hub.end_waits` lets threads go that wait, so that a program can end. The variables HTTP_PROXY
and HTTPS_PROXY are not heeded, as a hub is near most of the time.
"""

from __future__ import annotations

import base64
import contextlib
import datetime
import email.utils
import functools
import hashlib
import http.client
import io
import json
import logging
import math
import os
import queue
import random
import re
import select
import signal
import socket
import threading
import time
import traceback
import types
import urllib.parse
import uuid
import zlib
from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import dataclass, field
from typing import IO, Any

__all__ = [
    "Answer", "Batch", "Change", "Hub", "HubError", "Lease", "LeaseLost", "Member", "Memory", "MemoryReader",
    "NotTheHub", "Reading", "State", "StateReader", "Swarm", "Unreachable", "WaitEnded", "Work", "Written", "ballot",
]

__version__ = "0.2.0"

JSON = Any
# A task's id, its number, its name, or "PLAN/NAME".
_Task = str | int
# Namespaces of the memory, with what they hold.
_Spaces = list[dict[str, JSON]]

_log = logging.getLogger("moaiflow")

# Milliseconds for which one request waits at a hub, which takes up to 60,000. Raising it saves requests; lowering it
# gives fewer tasks to claims whose sender died while they waited.
_LONGEST_WAIT_MS = 20_000
# Seconds for which a connection may rest and be used again. A hub closes one after 75 s, which is seen; what forgets it
# on the way, as routers do after some minutes, says nothing.
_LONGEST_REST = 60.0
# Seconds for which a stream may say nothing. A hub says something every 15 s.
_LONGEST_SILENCE = 45.0
# Seconds to pause at most, whatever `Retry-After` says: who asks for an hour is mostly back after a minute.
_LONGEST_PAUSE = 10.0
# Seconds for which whoever wants to end waits for a hub that does not answer.
_LAST_WAIT = 1.0
# The hub's limit for the reason of a failure.
_REASON_BYTES = 1024
# Bytes that are read at once.
_PART = 1 << 16
# With several hubs: the seconds of silence after which a hub is probed, and the seconds that it has to respond.
_PROBE_AFTER = 1.5
_PROBE_TIMEOUT = 2.0
# One lock per process, because a fork can copy a lock that another thread holds.
_POSITION_LOCKS: dict[int, threading.RLock] = {}
_SWARM_PATH = re.compile(r"/v1/swarms/([^/?]+)")
_CURSOR = re.compile(r"([0-9a-f]{16})-([0-9]{1,19})")


class HubError(Exception):
    """What a hub answers when it does not do what was asked (RFC 9457)."""

    def __init__(self, status: int, problem: dict[str, JSON], request: str | None = None) -> None:
        self.status = status
        # A word from a closed list, for programs.
        self.code: str = problem.get("code", "unknown")
        self.detail: str = problem.get("detail", "")
        # A JSON Pointer to the field that is to blame.
        self.field: str | None = problem.get("field")
        self.problem = problem
        # The method and address of what was asked.
        self.request = request
        # Whether it was asked before, and nobody knows what became of that.
        self._is_repeated = False
        place = f"{self.field}: " if self.field and self.field not in self.detail else ""
        super().__init__(f"{status} {self.code}: {place}{self.detail}" + (f" ({request})" if request else ""))

    def __reduce__(self) -> tuple[Any, ...]:
        # By itself an exception is made again from its text: a worker's error would break the pool that waits for it.
        return type(self), (self.status, self.problem, self.request)


class LeaseLost(HubError):
    """The lease is over: it expired, its agent failed, or the task has ended. What was done under it does not count."""


class NotTheHub(HubError):
    """Something else answers at the hub's address: a redirect, a log-in page, another server.

    If that was a write, look whether it was done: a hub behind it may have got it.
    """


class Unreachable(Exception):
    """No hub says what became of it. Whether one of the attempts had an effect is unknown; repeating it under its id is
    safe."""


class WaitEnded(BaseException):
    """`Hub.end_waits` was called. It is no `Exception`, so that whoever goes on after every error ends, too."""


class _Fault(Exception):
    """Why one attempt has no answer that counts."""

    def __init__(
        self, error: Exception, *, pause: float | None = None, is_undone: bool = False, is_lasting: bool = False
    ) -> None:
        if _is_from_handler(error):
            raise error
        said = str(error) or type(error).__name__
        if isinstance(error, http.client.IncompleteRead):
            said = "the answer was cut off"
        elif isinstance(error, http.client.BadStatusLine) and not isinstance(error, ConnectionError):
            said = f"the answer is not HTTP, but {_shown(said)}"
        super().__init__(said)
        self.error = error
        # Seconds after which trying again may help.
        self.pause = pause
        # Surely nothing was done.
        self.is_undone = is_undone
        # Nobody says whether it was done.
        is_told = isinstance(error, HubError) and error.code not in ("not_the_hub", "outcome_unknown")
        self.is_doubtful = not (is_undone or is_told)
        # Trying again will not help: somebody must mend something.
        self.is_lasting = is_lasting


@dataclass(frozen=True)
class Reading:
    """A key as it is."""

    key: str
    value: JSON
    type: str
    strategy: str
    version: int
    revision: int
    # What the reader has now seen of the swarm: what to give as `base`.
    cursor: str
    timestamp: str
    agent: str
    siblings: JSON = None

    @staticmethod
    def _of(answer: dict[str, JSON]) -> Reading:
        return Reading(
            answer["state_key"], answer["value"], answer["crdt_type"], answer["strategy"], answer["version"],
            answer["revision"], answer["cursor"], answer["timestamp"], answer["agent_id"], answer.get("siblings"))


@dataclass(frozen=True)
class Written:
    """The answer to a write: the key as it is then, and whom the write overwrote."""

    key: str
    revision: int
    version: int
    cursor: str
    # None: the key is absent.
    reading: Reading | None
    overwrote: list[dict[str, JSON]]

    @staticmethod
    def _of(answer: dict[str, JSON]) -> Written:
        reading = Reading._of(answer) if answer.get("crdt_type") else None
        return Written(
            answer["state_key"], answer["revision"], answer["version"], answer["cursor"], reading,
            answer.get("overwrote", []))


@dataclass(frozen=True)
class Change:
    """What became of one key: `ops` turn the reader's value into the value now, or `value` replaces it."""

    key: str
    revision: int
    agent: str
    timestamp: str
    type: str
    deleted: bool = False
    ops: list[dict[str, JSON]] | None = None
    value: JSON = None

    @staticmethod
    def _of(change: dict[str, JSON]) -> Change:
        delta = change.get("delta", {})
        return Change(
            change["state_key"], change["revision"], change["agent_id"], change["timestamp"], change["crdt_type"],
            change.get("deleted", False), delta.get("ops"), change.get("value", delta.get("replace")))


@dataclass(frozen=True)
class Batch:
    """What one entry changed, or what was missed."""

    changes: list[Change]
    # What the receiver has afterwards; None on every page of a pass but the last.
    cursor: str | None
    # It is all that there is, and replaces everything that the receiver has.
    snapshot: bool = False
    # The author of the one entry that the batch is; None for what was missed.
    agent: str | None = None


@dataclass(frozen=True)
class Lease:
    """A task that this agent holds until the lease ends."""

    # The task's.
    id: str
    # Not hashed, as JSON has lists and objects.
    payload: JSON = field(hash=False)
    priority: str
    # 1 for the first.
    attempt: int
    # What proves it, to this agent's name only.
    token: str
    # By the clock of the hub.
    expires_at: str
    lease_ms: int
    # How the task is called in lists, if it has a name there.
    title: str | None = None
    # What is reserved with the lease.
    files: tuple[str, ...] = ()
    # What became of the attempt before, if there was one: who, why and when.
    last_failure: dict[str, JSON] | None = field(default=None, hash=False)
    # When it was asked for, by this machine's clocks: it ends no sooner than `lease_ms` after that.
    _asked: tuple[float, float] = field(default=(-math.inf, -math.inf), repr=False, compare=False)
    # The short id that people see. None for a task of an earlier release, until the next task is added.
    number: int | None = None
    # Notes from earlier holders and from people, oldest first: `agent_id`, `text` and `time`.
    notes: tuple[dict[str, JSON], ...] = field(default=(), hash=False)
    # The tasks that it depends on: `id`, `number`, `title`, and `result` or, above 2,000 bytes, `result_preview`.
    # Only `Member.claim` and `Member.take` fill it in.
    dependencies: tuple[dict[str, JSON], ...] = field(default=(), hash=False)

    @staticmethod
    def _of(task: dict[str, JSON], asked: tuple[float, float] = (-math.inf, -math.inf)) -> Lease:
        lease = task["lease"]
        return Lease(
            task["id"], task["payload"], task["priority"], task["attempt"], lease["token"], lease["expires_at"],
            lease["lease_ms"], task.get("title"), tuple(task.get("files", ())),
            task.get("last_failure"), asked, number=task.get("number"), notes=tuple(task.get("notes", ())),
            dependencies=tuple(task.get("dependencies", ())))


class Hub:
    """A hub at a URL, which may have a path: `https://example.org/moai`.

    Of several hubs that serve one swarm name all, with commas between them: if one does not answer, the next is asked.

    `consistency` says what a read from a cluster reflects. With "session", that is everything that this client has
    written or read, and all writes more than about 3 s old. With "linearizable", it is every acknowledged write, at the
    cost of a write. With "stale", a hub responds even while it is cut off, and `staleness` says so.

    May be used by several threads and processes: each has a connection of its own.
    """

    def __init__(
        self, url: str = "http://127.0.0.1:8420", *, token: str | None = None, timeout: float = 30.0,
        patience: float = 30.0, consistency: str = "session",
    ) -> None:
        if consistency not in ("session", "linearizable", "stale"):
            raise ValueError(f"consistency must be session, linearizable or stale, not {consistency!r}")
        self._consistency = consistency
        # The latest position that this client has seen in each swarm of a cluster: the epoch and the revision.
        self._seen: dict[str, tuple[str, int]] = {}
        self._places = [_Place(place) for place in re.split(r",\s*(?=https?://)", url)]
        self._place = self._places[0]
        self._token = _secret(token)
        # Seconds that a hub may say nothing, on top of what it was asked to wait.
        self.timeout = timeout
        # Seconds, from its first failure on, for which a request is tried again.
        self.patience = patience
        self._local = threading.local()
        self._waits = _Waits()

    def __getstate__(self) -> dict[str, Any]:
        # Another process gets all but the connections.
        return {name: value for name, value in vars(self).items() if name not in ("_local", "_waits")}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._local = threading.local()
        self._waits = _Waits()

    @property
    def staleness(self) -> float | None:
        """The maximum age in seconds of this thread's latest response, if the hub marked it as stale."""
        return getattr(self._local, "staleness", None)

    def swarm(self, name: str = "default") -> Swarm:
        return Swarm(self, name)

    def swarms(self) -> list[str]:
        """The names of all swarms."""
        return [swarm["swarm"] for swarm in self._listed("/v1/swarms", "swarms")]

    def create_swarm(self, name: str, settings: dict[str, JSON] | None = None) -> dict[str, JSON]:
        """Makes a swarm, or replaces its settings if some are given."""
        return self._call("PUT", f"/v1/swarms/{_segment(name)}", settings, key=_key(None), has="epoch")

    def delete_swarm(self, name: str) -> None:
        """Deletes a swarm with all its history."""
        try:
            self._call("DELETE", f"/v1/swarms/{_segment(name)}", key=_key(None), has="deleted")
        except HubError as error:
            # A hub that was started anew has forgotten that it was asked before.
            if not (error._is_repeated and error.code == "unknown_swarm"):
                raise

    # What an operator asks; with tokens, an admin

    def tokens(self) -> list[dict[str, JSON]]:
        """The tokens that the caller may revoke, without their secrets."""
        return list(self._listed("/v1/tokens", "tokens"))

    def create_token(
        self, role: str, *, swarm: str | None = None, agent: str | None = None, covers: str | None = None,
        note: str | None = None, expires_in_ms: int | None = None, requests_per_s: int | None = None,
    ) -> dict[str, JSON]:
        """Makes a token; `token` in the answer is its secret, shown once. Not repeated if the answer is lost: then
        `tokens` has one more, to be revoked."""
        body = _given(
            role=role, swarm=swarm, agent=agent, covers=covers, note=note, expires_in_ms=expires_in_ms,
            requests_per_s=requests_per_s)
        return self._call("POST", "/v1/tokens", body, has="token")

    def revoke_token(self, id: str) -> bool:
        """Ends a token and the streams that it opened; False: there was none."""
        try:
            self._call("DELETE", "/v1/tokens", query={"id": id}, has="revoked")
        except HubError as error:
            if error.code == "unknown_token":
                return error._is_repeated
            raise
        return True

    def backup(self, path: str | os.PathLike[str]) -> int:
        """Saves a copy of all swarms as one new file; returns its bytes. A copy that is not whole is removed.

        In a folder, which may be new if `path` ends in a slash, the file is `swarms.sqlite`: the folder can be served.

        The hub may take 10 minutes to make the copy, each time that it is asked, however short `timeout` is.
        """
        path = os.fspath(path)
        if path.endswith("/") or os.path.isdir(path):
            os.makedirs(path, exist_ok=True)
            path = os.path.join(path, "swarms.sqlite")
        pauses = self._pauses()
        with open(path, "x+b") as file:
            try:
                while True:
                    place = self._place
                    try:
                        # The hub says nothing until its copy is made.
                        with self._opened(
                            "POST", "/v1/backup", "application/vnd.sqlite3", timeout=max(self.timeout, 600.0)
                        ) as answer:
                            file.writelines(_parts(answer))
                        file.flush()
                        os.fsync(file.fileno())
                        return _database_bytes(file)
                    except _Fault as fault:
                        self._waits.check()
                        if fault.is_lasting or not self._goes_on(place, fault, pauses):
                            raise self._given_up("POST", "/v1/backup", fault, self.patience) from fault.error
                        file.seek(0)
                        file.truncate()
            except BaseException:
                file.close()
                os.unlink(path)
                raise

    def resolve(self, strategy: str, versions: list[dict[str, JSON]], key: str | None = None) -> dict[str, JSON]:
        """Makes one version of many, without a swarm. `key`: the one that all must be of, if it is not the first's."""
        if key is None:
            key = next((version["state_key"] for version in versions if "state_key" in version), None)
        body = _given(strategy=strategy, versions=versions, state_key=key)
        return self._call("POST", "/v1/resolve", body, is_repeatable=True, has="value")

    def conflicts(self, versions: list[dict[str, JSON]], strategy: str | None = None) -> list[str]:
        """The keys whose versions contradict each other."""
        body = _given(versions=versions, strategy=strategy)
        keys: list[str] = self._call("POST", "/v1/detect", body, is_repeatable=True, has="conflicts")["conflicts"]
        return keys

    def close(self) -> None:
        """Closes this thread's connection; the next request opens another."""
        connection = getattr(self._local, "connection", None)
        self._local.connection = None
        if connection is not None:
            connection.close()

    def end_waits(self) -> None:
        """Lets all threads of this process go that wait for something to happen, so that a program can end.

        Every call with a `wait_ms`, every stream and every backup raises `WaitEnded`, also those that begin later; one
        that has just got something returns it. What does not wait goes on, so that tasks can be completed or given
        back. Who is only connecting to a hub may do so for as long as `timeout`. A signal's handler may call this. To
        wait again, create another `Hub`.
        """
        self._waits.end()

    # Requests

    def _connect(self, place: _Place, timeout: float) -> http.client.HTTPConnection:
        make = http.client.HTTPSConnection if place.scheme == "https" else http.client.HTTPConnection
        connection = make(place.host, place.port, timeout=timeout)
        connection.response_class = _Response
        return connection

    def _connected(self, place: _Place, timeout: float) -> http.client.HTTPConnection:
        """A new connection, that is there as soon as any answer must be."""
        has_others = len(self._places) > 1
        connection = self._connect(place, min(timeout, self.timeout, _PROBE_TIMEOUT if has_others else math.inf))
        try:
            connection.connect()
            connection.sock.settimeout(timeout)
            if has_others:
                _Watchdog(connection.sock, functools.partial(_is_ready, place)).attach(connection)
        except OSError as error:
            connection.close()
            raise _Fault(error, is_undone=True, is_lasting=getattr(error, "reason", None) in _TLS_FAULTS) from error
        return connection

    def _rested(self, place: _Place, timeout: float) -> http.client.HTTPConnection | None:
        """This thread's connection, if it can be used again."""
        connection: http.client.HTTPConnection | None = getattr(self._local, "connection", None)
        self._local.connection = None
        if connection is None:
            return None
        # One that another process has opened goes on there. To close it here takes nothing from it.
        is_own = self._local.process == os.getpid() and self._local.place is place
        has_rested = max(now - then for now, then in zip(_clocks(), self._local.rests_since, strict=True))
        if is_own and connection.sock is not None and has_rested < _LONGEST_REST and _is_quiet(connection.sock):
            connection.sock.settimeout(timeout)
            return connection
        connection.close()
        return None

    def _headers(self, more: dict[str, str] | None = None) -> dict[str, str]:
        headers = dict(more or {})
        if self._token:
            headers["Authorization"] = f"Bearer {self._token}"
        return headers

    def _session_headers(self, method: str, path: str) -> dict[str, str]:
        """Asks a hub in a cluster to wait until it has everything that this client has seen."""
        headers = {}
        if method == "GET" and self._consistency != "session":
            headers["Moai-Consistency"] = self._consistency
        if self._seen and (swarm := _SWARM_PATH.match(path)) and (seen := self._seen.get(swarm[1])):
            headers["Moai-Cursor"] = f"{seen[0]}-{seen[1]}"
        return headers

    def _note_response(self, path: str, response: http.client.HTTPResponse) -> None:
        stale = response.getheader("Moai-Stale", "")
        self._local.staleness = int(stale) / 1000 if stale.isdecimal() else None
        self._note_position(path, response.getheader("Moai-Cursor"))

    def _note_position(self, path: str, cursor: str | None) -> None:
        if cursor is None or not (swarm := _SWARM_PATH.match(path)) or not (parts := _CURSOR.fullmatch(cursor)):
            return
        epoch, revision = parts[1], int(parts[2])
        with _POSITION_LOCKS.setdefault(os.getpid(), threading.RLock()):
            known = self._seen.get(swarm[1])
            # Another epoch means that the swarm has been replaced.
            if known is None or known[0] != epoch or known[1] < revision:
                self._seen[swarm[1]] = (epoch, revision)

    def _call(
        self, method: str, path: str, body: JSON = None, *, query: dict[str, Any] | None = None,
        key: str | None = None, timeout: float | None = None, patience: float | None = None, waits_ms: int = 0,
        is_repeatable: bool = False, has: str | None = None,
    ) -> dict[str, JSON]:
        """One request, tried again until it is answered; the hub may take `waits_ms` more for it. `has`: a field that
        a hub's answer to it has.

        A POST is repeated under its key, or if it `is_repeatable` without one. Any other is repeated only where it
        surely was not done, and so never goes over a connection that the hub may be about to close.
        """
        path += _query(query)
        headers = self._headers()
        data = None
        if body is not None:
            data = _encoded(body)
            headers["Content-Type"] = "application/json"
        if key is not None:
            headers["Idempotency-Key"] = key
        may_repeat = is_repeatable or key is not None or method != "POST"
        if not may_repeat:
            self.close()
        patience = self.patience if patience is None else patience
        pauses = _Pauses(patience, self._waits if waits_ms else getattr(self._local, "ended", None))
        is_change = method != "GET" and not is_repeatable
        is_repeated = is_doubtful = False
        while True:
            place = self._place
            try:
                status, answer, pause = self._attempt(
                    method, path, data, headers, (timeout or self.timeout) + waits_ms / 1000, waits_ms > 0)
                return self._judged(method, path, status, answer, pause, has)
            except _Fault as fault:
                if waits_ms:
                    self._waits.check()
                is_doubtful = is_doubtful or (is_change and fault.is_doubtful)
                is_final = fault.is_lasting or not (may_repeat or fault.is_undone)
                if is_final or not self._goes_on(place, fault, pauses):
                    raise self._given_up(
                        method, path, fault, 0.0 if is_final else patience, is_doubtful=is_doubtful) from fault.error
                is_repeated = is_repeated or not fault.is_undone
            except HubError as error:
                error._is_repeated = is_repeated
                raise

    def _wait(self, until: float) -> int:
        """Milliseconds that the next request of a call may wait."""
        left = (until - time.monotonic()) * 1000
        if left > 0:
            self._waits.check()
        return max(0, round(min(left, _LONGEST_WAIT_MS)))

    def _pauses(self) -> _Pauses:
        """Between the attempts of what may last without end."""
        return _Pauses(self.patience, self._waits)

    def _goes_on(self, place: _Place, fault: _Fault, pauses: _Pauses, *, is_endless: bool = False) -> bool:
        """Pauses after a hub has failed, and asks the next one from then on; False: there is no time left."""
        behind = self._places.index(place) + 1
        others = self._places[behind:] + self._places[:behind]
        following = pauses.turn(others, fault.pause, is_endless=is_endless)
        # Another thread may have found one already.
        if following is not None and following is not place and self._place is place:
            self.close()
            self._place = following
        return following is not None

    def _listed(self, path: str, name: str, query: dict[str, Any] | None = None) -> Iterator[dict[str, JSON]]:
        """What a list has on all its pages."""
        after: str | None = None
        while True:
            page = self._call("GET", path, query={**(query or {}), "after": after, "limit": 1000}, has=name)
            yield from page[name]
            after = page["next"]
            if after is None:
                return

    def _attempt(
        self, method: str, path: str, data: bytes | None, headers: dict[str, str], timeout: float, waits: bool = False
    ) -> tuple[int, JSON, float | None]:
        try:
            return self._exchange(method, path, data, headers, timeout, waits)
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise _Fault(error) from error

    def _exchange(
        self, method: str, path: str, data: bytes | None, headers: dict[str, str], timeout: float, waits: bool
    ) -> tuple[int, JSON, float | None]:
        """Asks once: the status, what was answered, and the seconds after which to come again."""
        place = self._place
        connection = self._rested(place, timeout) or self._connected(place, timeout)
        is_clean = False
        try:
            try:
                connection.request(method, place.prefix + path, data, headers | self._session_headers(method, path))
                is_sent = True
            except (BrokenPipeError, ConnectionResetError):
                # Who refuses a large body may close before all of it was sent; the answer says why.
                if data is None:
                    raise
                is_sent = False
            with self._waits.over(connection.sock) if waits else contextlib.nullcontext():
                response = connection.getresponse()
                answer = _content(response, response.read())
            self._note_response(path, response)
            is_shut = waits and self._waits.are_over
            is_clean = is_sent and not response.will_close and not is_shut
            return response.status, answer, _pause(response)
        finally:
            # An exception of any kind may leave half an answer in it, which the next request would take for its own.
            if is_clean:
                # A signal's handler may have asked meanwhile, and left its own here.
                self.close()
                self._local.process, self._local.rests_since = os.getpid(), _clocks()
                self._local.place, self._local.connection = place, connection
            else:
                connection.close()

    def _judged(
        self, method: str, path: str, status: int, answer: JSON, pause: float | None, has: str | None
    ) -> dict[str, JSON]:
        """The answer, if it is a hub's and says that it was done."""
        request = f"{method} {self._place.url}{path}"
        if isinstance(answer, dict):
            if 200 <= status < 300 and (has is None or has in answer):
                return answer
            if status >= 400 and isinstance(answer.get("code"), str) and isinstance(answer.get("detail"), str):
                code = answer["code"]
                refusal = (LeaseLost if code == "lease_lost" else HubError)(status, answer, request)
                if status in (408, 429, 503) and code != "not_reached":
                    is_undone = code in ("busy", "not_ready", "rate_limited", "shutting_down")
                    raise _Fault(refusal, pause=pause, is_undone=is_undone)
                raise refusal
            answer = _Page("JSON that has " + (", ".join(map(str, list(answer)[:5])) or "no fields"))
        # A hub answers with JSON, whatever it says. This is from a proxy before it, or from anything else.
        page = answer if isinstance(answer, _Page) else _Page("JSON that is not an object")
        # Of the others some ask for a log-in to the network (511), or will never do it (501, 505).
        is_away = status in (408, 425, 429) or (status >= 500 and status not in (501, 505, 511))
        raise _Fault(
            NotTheHub(status, {"code": "not_the_hub", "detail": self._explained(path, status, page, is_away)}, request),
            pause=pause, is_undone=status in (429, 503), is_lasting=not is_away)

    def _explained(self, path: str, status: int, page: _Page, is_away: bool) -> str:
        """What a person should do about it."""
        said = page.content + (f" from {page.server}" if page.server else "")
        if 300 <= status < 400 and page.location:
            target = page.location
            with contextlib.suppress(ValueError):  # what stands there may be no address
                target = urllib.parse.urljoin(self._place.url + path, page.location)
            if target.endswith(path):
                return f"redirected to {target}; create Hub({target.removesuffix(path)!r}) to ask there"
            return f"redirected to {target}; Hub must be given the address at which the hub itself answers"
        if is_away:
            return f"{said}: the hub behind this proxy is away"
        return f"no hub answers there, but {said}; 'moai-flow serve' must answer below {self._place.url}"

    def _given_up(
        self, method: str, path: str, fault: _Fault, patience: float, *, is_doubtful: bool = False
    ) -> Exception:
        """What is raised when an attempt was the last one. `is_doubtful`: it, or one before it, may have done it."""
        error = fault.error
        if isinstance(error, HubError):
            # What a hub says of one attempt does not hold for an earlier one.
            says_all = error.code == "outcome_unknown" or not is_doubtful
            if fault.is_lasting or (says_all and not isinstance(error, NotTheHub)):
                return error
        said = f"{error.status} {error.detail}" if isinstance(error, HubError) else str(fault)
        tried = f"; tried for {patience:.0f} s" if patience else ""
        hint = "; it may have been done; look before you repeat it" if is_doubtful else ""
        if fault.is_lasting:
            hint += "; the certificate must be valid for this name, and https:// is for a proxy that speaks TLS"
        elif isinstance(error, TimeoutError) and not fault.is_undone:
            hint += f"; to wait longer than {self.timeout:g} s for an answer, create Hub(…, timeout=…)"
        elif not isinstance(error, HubError) or isinstance(error, NotTheHub):
            hint += f"; 'moai-flow serve' must run there{_proxy_note(self._place.host)}"
        return Unreachable(f"{method} {self._place.url}{path}: {said}{tried}{hint}")

    @contextlib.contextmanager
    def _opened(
        self, method: str, path: str, type: str, *, headers: dict[str, str] | None = None, timeout: float
    ) -> Iterator[http.client.HTTPResponse]:
        """An answer of that type, to be read as it comes, on a connection of its own. `timeout` is for its head."""
        place = self._place
        connection = self._connected(place, timeout)
        # The connection forgets it where it ends with the answer.
        sock = connection.sock
        with contextlib.closing(connection), self._waits.over(sock, is_stream=True):
            try:
                headers = self._headers(headers) | self._session_headers(method, path)
                connection.request(method, place.prefix + path, headers=headers)
                response = connection.getresponse()
                self._note_response(path, response)
                if response.status != 200 or _type(response) != type or _encoding(response) not in _PACKINGS:
                    body = response.read(1 << 20)
                    # Nothing but a body of that type says that it was done.
                    is_done = response.status < 300
                    answer = _page(response, _unpacked(response, body)) if is_done else _content(response, body)
                    self._judged(method, path, response.status, answer, _pause(response), has=None)
                sock.settimeout(max(timeout, _LONGEST_SILENCE))
            except (OSError, http.client.HTTPException) as error:
                raise _Fault(error) from error
            yield response

    def _events(
        self, path: str, query: dict[str, Any], *, resumes: bool, since: str | None = None
    ) -> Generator[tuple[str, str | None, dict[str, JSON]], None, None]:
        """The events of a stream: name, id, data. Comes back by itself, from the last id where `resumes`.

        A stream that never opens is given up after `patience`. Once it was open, its hub is waited for without end; if
        something else answers in its place, or a hub that lags behind, for as long as `patience`.

        Changes that were missed and fill more than one event are asked for page by page: a page has a place of its own
        to go on from, while a stream that breaks between two such events would repeat the first.
        """
        last = since
        pages = path
        path += _query(query)
        was_open = is_away = was_lasting = is_behind = False
        pauses = self._pauses()
        while True:
            self._waits.check()
            opened = math.inf
            place = self._place
            try:
                if is_behind:
                    page = self._page(pages, query if last is None else query | {"since": last})
                    is_away, is_behind, pauses = False, page["more"], self._pauses()
                    last = page["next"] if is_behind else page["cursor"]
                    yield "snapshot" if page["snapshot"] else "change", page.get("cursor"), page
                    continue
                headers = {"Accept": "text/event-stream"}
                if last is not None and resumes:
                    headers["Last-Event-ID"] = last
                with self._opened("GET", path, "text/event-stream", headers=headers, timeout=self.timeout) as response:
                    process = os.getpid()
                    opened = time.monotonic()
                    was_open, is_away = True, False
                    for name, identifier, data in _parse(response):
                        # Much may have come before, and the reader take long for it.
                        self._waits.check()
                        if name == "end":
                            if data.get("reason") == "deleted":
                                return
                            # An agent's newer session may have taken the place of this one, and keeps it. Any other
                            # stream is asked for again, and the hub says what is wrong with the token.
                            if data.get("reason") == "revoked" and pages.endswith("/events"):
                                cause = "" if data.get("replaced") else "its token was revoked or has expired, or "
                                _log.warning(
                                    "%s%s has ended: %sanother one took its place", self._place.url, path, cause)
                                return
                            break
                        pauses = self._pauses()
                        is_behind = name in ("change", "snapshot") and identifier is None
                        if is_behind:
                            break
                        last = identifier or last
                        if self._seen:
                            self._note_position(path, identifier)
                        yield name, identifier, data
                        if os.getpid() != process:
                            # Forked since: the other process reads this connection, and here another one goes on.
                            break
                if not is_behind:
                    pauses.wait(None)
            except _Fault as fault:
                self._waits.check()
                if fault.is_lasting and not was_open:
                    raise self._given_up("GET", path, fault, self.patience) from fault.error
                if not is_away:
                    is_away = True
                    _log.warning("%s is away (%s); trying again", self._place.url, fault)
                # A stream that was there for so long was there, though nothing happened.
                if time.monotonic() - opened > self.patience or fault.is_lasting != was_lasting:
                    pauses = self._pauses()
                was_lasting = fault.is_lasting
                if not self._goes_on(place, fault, pauses, is_endless=was_open and not fault.is_lasting):
                    raise self._given_up("GET", path, fault, self.patience) from fault.error
            except HubError as error:
                if was_open and error.code == "unknown_swarm":
                    return
                if was_open and (error.code == "future_revision" or error.field == "/since"):
                    # Another hub, that has not come yet to where the one before was.
                    if not was_lasting:
                        pauses, was_lasting = self._pauses(), True
                    if pauses.wait(None):
                        continue
                # Its own troubles may pass, its refusals do not.
                if not was_open or error.status < 500:
                    raise
                _log.warning("%s; trying again", error)
                pauses.wait(None, is_endless=True)

    def _page(self, path: str, query: dict[str, Any]) -> dict[str, JSON]:
        """A page of changes, asked for once."""
        path += _query(query | {"limit": 1000})
        return self._judged("GET", path, *self._attempt("GET", path, None, self._headers(), self.timeout), "changes")

    @contextlib.contextmanager
    def _beating(self, name: str, pause: float, beat: Callable[[], float | None]) -> Iterator[None]:
        """Calls `beat` from a thread of its own, first after a pause, until the block ends. It says how many seconds to
        pause next; None: it is over. In a process that is forked in the block there is no such thread.

        The end of the block ends its pauses, those between attempts too, and hardly waits for a request that is under
        way.
        """
        ended = threading.Event()
        process = os.getpid()

        def run() -> None:
            self._local.ended = ended
            following: float | None = pause
            try:
                while following is not None and not ended.wait(following):
                    try:
                        following = beat()
                    except Exception as error:  # noqa: BLE001, whatever it is, an agent lives on it
                        _log.warning("%s goes on after %r", name, error)
                        following = 1.0
            finally:
                self.close()

        thread = threading.Thread(target=run, name=name, daemon=True)
        thread.start()
        try:
            yield
        finally:
            # The thread may have held the event's lock when this process was forked.
            if os.getpid() == process:
                ended.set()
                thread.join(_LAST_WAIT)


class Swarm:
    """One swarm of a hub, for reading; writing takes a name: `join`.

    `state` is what its agents share (`StateReader`), and `memory` has named values in namespaces (`MemoryReader`).
    """

    def __init__(self, hub: Hub, name: str) -> None:
        self.hub = hub
        self.name = name
        self._path = f"/v1/swarms/{_segment(name)}"
        self.state = StateReader(self)
        self.memory = MemoryReader(self)

    def join(self, agent: str) -> Member:
        return Member(self, agent)

    def status(self) -> dict[str, JSON]:
        return self._call("GET", "", has="epoch")

    def overview(self, limit: int = 20) -> dict[str, JSON]:
        """What `moai-flow status` shows: the `counts` of tasks by state, the open `questions`, the `failed`, `working`,
        `next` and `blocked` tasks, and the progress of `plans`. Each list has at most `limit` items."""
        return self._call("GET", "/overview", query={"limit": limit}, has="counts")

    def search(self, query: str, limit: int = 20, *, messages: bool = True) -> dict[str, JSON]:
        """Finds the tasks, questions, proposals, messages and keys that contain all words of `query`, ignoring case.

        `results` has at most `limit` matches of each kind, and `more` says whether any were omitted. With tokens, only
        an admin's search includes messages.
        """
        asked = {"q": query, "limit": limit, "messages": None if messages else "false"}
        return self._call("GET", "/search", query=asked, has="results")

    def log(self, since: str | int | None = None, limit: int = 100) -> tuple[list[dict[str, JSON]], str | None]:
        """Raw entries, oldest first, and where the page after this one begins; with tokens, for an admin."""
        page = self._call("GET", "/log", query={"since": since, "limit": limit}, has="entries")
        return page["entries"], page["next"]

    def follow_log(self, since: str | int | None = None) -> Generator[dict[str, JSON], None, None]:
        """Raw entries, and whatever comes from now on."""
        for name, _, data in self.hub._events(f"{self._path}/log", {"since": since}, resumes=True):
            if name == "entry":
                yield data

    def skip(
        self, revision: int, reason: str, *, dry_run: bool = False, even_if_intact: bool = False
    ) -> dict[str, JSON]:
        """Goes on without an entry that cannot be read; what it did is lost."""
        body = {"revision": revision, "reason": reason, "dry_run": dry_run, "even_if_intact": even_if_intact}
        return self._call("POST", "/skip", body, is_repeatable=dry_run, has="revision")

    def replicas(self) -> list[dict[str, JSON]]:
        """What the journal knows of offline replicas."""
        return list(self.hub._listed(f"{self._path}/replicas", "replicas"))

    def replica(self, id: str) -> dict[str, JSON] | None:
        try:
            return self._call("GET", f"/replicas/{_segment(id)}", has="replica")
        except HubError as error:
            if error.code == "unknown_replica":
                return None
            raise

    def agents(self) -> list[dict[str, JSON]]:
        """Who is registered, and how they are, in the order of their names."""
        return list(self.hub._listed(f"{self._path}/agents", "agents"))

    def agent(self, name: str) -> dict[str, JSON] | None:
        """How an agent is; None: it is not registered."""
        try:
            return self._call("GET", f"/agents/{_segment(name)}", has="agent_id")
        except HubError as error:
            if error.code == "unknown_agent":
                return None
            raise

    def agent_history(self, name: str, limit: int = 50, before: str | int | None = None) -> dict[str, JSON]:
        """One page of an agent's journal entries, newest first. With tokens, it needs an admin token."""
        query = {"limit": limit, "before": before}
        return self._call("GET", f"/agents/{_segment(name)}/history", query=query, has="events")

    def task_history(self, id: _Task, limit: int = 50, before: str | int | None = None) -> dict[str, JSON]:
        """One page of a task's changes, newest first."""
        query = {"limit": limit, "before": before}
        return self._call("GET", f"{_task_path(id)}/history", query=query, has="events")

    def tasks(
        self, state: str | None = None, *, after: _Task | None = None, limit: int | None = None,
        plan: str | None = None,
    ) -> Iterator[dict[str, JSON]]:
        """The tasks, oldest first: those in one state, made after one, so many at most.

        States: waiting, ready, leased, completed, dead, cancelled, blocked. A task that changes meanwhile is told as it
        was when its page was read. `plan` lists the tasks of one plan, and cannot be combined with `state`.
        """
        left = math.inf if limit is None else limit
        while left > 0:
            query = {"state": state, "plan": plan, "after": after, "limit": int(min(left, 1000))}
            page = self._call("GET", "/tasks", query=query, has="tasks")
            yield from page["tasks"]
            left -= len(page["tasks"])
            after = page["next"]
            if after is None:
                return

    def task(self, id: _Task, *, wait_ms: int = 0) -> dict[str, JSON] | None:
        """A task as it stands; waits for so long until it is completed, dead or cancelled. None: there is none, or it
        ended long ago."""
        until = time.monotonic() + wait_ms / 1000
        while True:
            wait = self.hub._wait(until)
            try:
                task = self._call("GET", _task_path(id), query={"wait_ms": wait}, waits_ms=wait, has="state")
            except HubError as error:
                if error.code == "unknown_task":
                    return None
                raise
            if task["state"] in ("completed", "dead", "cancelled") or time.monotonic() >= until:
                return task

    def blockers(self, task: _Task) -> list[dict[str, JSON]]:
        """The root causes that keep a task from ever becoming ready, such as a dead indirect dependency. Each has an
        `id`, a `number`, a `title`, a `state` and possibly a `reason`. Empty if the task only has to wait."""
        causes: list[dict[str, JSON]] = self._call("GET", f"{_task_path(task)}/blockers", has="tasks")["tasks"]
        return causes

    def reservations(self, file: str | None = None) -> Iterator[dict[str, JSON]]:
        """What agents have for themselves, oldest first; of a `file` only what covers it, by its path from the top of
        the project."""
        return self.hub._listed(f"{self._path}/reservations", "reservations", _given(file=file))

    def questions(self, *, open: bool | None = None) -> Iterator[dict[str, JSON]]:
        """What agents ask of people, oldest first. `open`: only those that can be answered, or cannot."""
        wanted = None if open is None else str(open).lower()
        return self.hub._listed(f"{self._path}/questions", "questions", _given(open=wanted))

    def question(self, id: str, *, wait_ms: int = 0) -> dict[str, JSON]:
        """A question as it stands; waits for its answer for so long.

        `state` is open, answered, expired or withdrawn.
        """
        until = time.monotonic() + wait_ms / 1000
        while True:
            wait = self.hub._wait(until)
            question = self._call(
                "GET", f"/questions/{_segment(id)}", query={"wait_ms": wait}, waits_ms=wait, has="state")
            if question["state"] != "open" or time.monotonic() >= until:
                return question

    def proposals(self, *, open: bool | None = None, after: str | None = None) -> Iterator[dict[str, JSON]]:
        """What is, or was, put to the vote, oldest first; without who voted how. `open`: only what is, or is not."""
        wanted = None if open is None else str(open).lower()
        while True:
            query = {"open": wanted, "after": after, "limit": 1000}
            page = self._call("GET", "/proposals", query=query, has="proposals")
            yield from page["proposals"]
            after = page["next"]
            if after is None:
                return

    def proposal(self, id: str, *, wait_ms: int = 0) -> dict[str, JSON] | None:
        """A proposal as it stands; waits for its decision for so long. None: there is none, or it was decided long ago.

        `decision` is None, approved, rejected or timeout; `applied` says whether what it writes was written.
        """
        until = time.monotonic() + wait_ms / 1000
        while True:
            wait = self.hub._wait(until)
            try:
                proposal = self._call(
                    "GET", f"/proposals/{_segment(id)}", query={"wait_ms": wait}, waits_ms=wait, has="decision")
            except HubError as error:
                if error.code == "unknown_proposal":
                    return None
                raise
            if proposal["decision"] is not None or time.monotonic() >= until:
                return proposal

    def topology(self) -> dict[str, JSON]:
        """How the agents are linked, and how they are: `shape`, and in `agents` the `links` of each."""
        found = self._call("GET", "/topology", query={"limit": 1000}, has="shape")
        while found["next"] is not None:
            page = self._call("GET", "/topology", query={"limit": 1000, "after": found["next"]}, has="shape")
            found = page | {"agents": found["agents"] + page["agents"]}
        return found

    def set_topology(self, kind: str, *, center: str | None = None, width: int | None = None) -> None:
        """Links the agents in another way: mesh, star, ring, hierarchical or adaptive. All other settings stay."""
        kept = {"policies", "limits", "retention", "quorum"}
        settings = {name: value for name, value in self.status().items() if name in kept}
        settings["topology"] = _given(kind=kind, center=center, width=width)
        self._call("PUT", "", settings, key=_key(None), has="epoch")

    def path(self, sender: str, recipient: str) -> list[str] | None:
        """The way along the links from one agent to another; None: there is none."""
        query = {"from": sender, "to": recipient, "limit": 1}
        path: list[str] | None = self._call("GET", "/topology", query=query, has="shape").get("path")
        return path

    def _call(self, method: str, path: str, body: JSON = None, **more: Any) -> dict[str, JSON]:
        return self.hub._call(method, self._path + path, body, **more)


class Member:
    """An agent of a swarm: whatever it writes has its name.

    `state` reads and writes what the agents share (`State`), and `memory` named values in namespaces (`Memory`).
    """

    def __init__(self, swarm: Swarm, agent: str) -> None:
        self.swarm = swarm
        self.agent = agent
        self.state = State(swarm, agent)
        self.memory = Memory(swarm, agent)

    def register(
        self, *, capabilities: list[str] | None = None, weight: int | None = None, capacity: int | None = None,
        heartbeat_interval_ms: int | None = None, public_key: str | None = None,
        metadata: dict[str, JSON] | None = None,
    ) -> int:
        """Begins this agent's next incarnation, and returns it. What is not given stays as the last one had it."""
        profile = _given(
            capabilities=capabilities, weight=weight, capacity=capacity, heartbeat_interval_ms=heartbeat_interval_ms,
            public_key=public_key, metadata=metadata)
        agent = self.swarm._call("PUT", self._agent_path, profile, key=_key(None), has="incarnation")
        incarnation: int = agent["incarnation"]
        return incarnation

    def unregister(self) -> None:
        """Leaves the swarm."""
        self.swarm._call("DELETE", self._agent_path, key=_key(None), has="unregistered")

    def heartbeat(
        self, *, busy_for_ms: int | None = None, progress: JSON = None, status: JSON = None,
    ) -> dict[str, JSON]:
        """Gives a sign of life, as every other request does; returns how the agent is.

        `busy_for_ms` suspends suspicion during a long call; `progress` is anything that changes as work gets on.
        """
        signs = _given(busy_for_ms=busy_for_ms, progress=progress, status=status)
        return self.swarm._call(
            "POST", f"{self._agent_path}/heartbeat", signs, key=_key(None), has="heartbeat_interval_ms")

    def catch_up(self, *, ack: str | None = None, max_bytes: int | None = None) -> dict[str, JSON]:
        """What concerns this agent and it has not acknowledged yet, the most urgent first: `items`, whether there are
        `more`, and a `cursor`. Give that as `ack` once the items were read; until then they come again, also after a
        restart."""
        asked = _given(ack=ack, max_bytes=max_bytes)
        return self.swarm._call("POST", f"{self._agent_path}/catch-up", asked, key=_key(None), has="items")

    @contextlib.contextmanager
    def alive(self, **profile: Any) -> Iterator[int]:
        """Registers, and gives signs of life from a thread of its own until the block ends. Takes what `register` does.

        The agent stays registered afterwards: who has only gone for a while comes back as the next incarnation. If
        somebody takes it out of the swarm meanwhile, or restores an earlier state, that is logged, and it gets no task
        until it registers again.
        """
        incarnation = self.register(**profile)
        third = 5.0

        def beat() -> float | None:
            nonlocal third
            try:
                # An answer that is late must not keep the next sign of life back.
                answer = self.swarm._call(
                    "POST", f"{self._agent_path}/heartbeat", {}, key=_key(None), has="heartbeat_interval_ms",
                    patience=third / 2, timeout=min(self.swarm.hub.timeout, max(third, 1.0)))
                third = float(answer["heartbeat_interval_ms"]) / 3000
            except HubError as error:
                if error.code == "unknown_agent":
                    _log.warning("%s is registered no more, so it gives no signs of life", self.agent)
                    return None
                return min(5.0, third)
            except Unreachable:
                return min(1.0, third)
            return third

        # The first one at once: it says how often they are wanted.
        with self.swarm.hub._beating(f"moaiflow-{self.agent}", 0.0, beat):
            yield incarnation

    @property
    def _agent_path(self) -> str:
        return f"/agents/{_segment(self.agent)}"

    def notice(self) -> dict[str, JSON]:
        """How many `messages`, `votes` and `tasks` wait for this agent."""
        return self.swarm._call("GET", f"{self._agent_path}/notice", has="messages")

    def wait(
        self, *, since: str | None = None, key: str | None = None, wait_ms: int = 60_000, events: bool = False
    ) -> dict[str, JSON]:
        """Waits for whatever concerns this agent, or a value whose name begins with `key`: `kinds` of the answer says
        what it is, and is empty if nothing came. Give its `cursor` as `since`, and nothing is told twice.

        With `events`, the response also has the events themselves in `events`, as `catch_up` lists them.
        """
        query = {"since": since, "key": key, "include": "events" if events else None}
        until = time.monotonic() + wait_ms / 1000
        while True:
            wait = self.swarm.hub._wait(until)
            answer = self.swarm._call(
                "GET", f"{self._agent_path}/concerns", query=query | {"wait_ms": wait}, waits_ms=wait, has="kinds")
            if answer["kinds"] or time.monotonic() >= until:
                return answer

    def _obtained(self, path: str, body: JSON, wait: int, id: str | None, *, has: str) -> dict[str, JSON]:
        """Waits for what one agent alone gets. If that is ended, the hub may have given it already, and is asked."""
        key = _key(id)
        try:
            return self.swarm._call("POST", path, body | {"wait_ms": wait}, key=key, waits_ms=wait, has=has)
        except WaitEnded:
            return self.swarm._call("POST", path, body, key=key, has=has, patience=_LAST_WAIT, timeout=_LAST_WAIT)

    # Files, and anything with a name, that two agents should not change at once.

    def lock(
        self, *files: str, names: list[str] | None = None, shared: bool = False, purpose: str = "",
        lease_ms: int | None = None, lease: str | None = None, wait_ms: int = 0, id: str | None = None,
    ) -> dict[str, JSON]:
        """Reserves files, as in `.gitignore`, and `names`, all or none; waits for its turn if others have them. `token`
        of the answer proves it, also as `lease` of a write.

        It ends after `lease_ms`, with the task whose token `lease` is, or else when this agent leaves or fails. Who is
        refused gets a `HubError` with the code `reserved`, which says who has it and what for.
        """
        until = time.monotonic() + wait_ms / 1000
        body = _given(
            agent_id=self.agent, files=list(files), names=names, shared=shared, purpose=purpose, lease_ms=lease_ms,
            lease=lease)
        while True:
            wait = self.swarm.hub._wait(until)
            try:
                return self._obtained("/reservations", body, wait, id, has="token")
            except HubError as error:
                if error.code != "reserved" or time.monotonic() >= until:
                    raise

    def unlock(self, token: str, *, force: bool = False, id: str | None = None) -> None:
        """Gives back what was reserved. With `force` a person takes it away from whoever has it."""
        body = _given(agent_id=self.agent, token=token, force=force or None)
        self.swarm._call("POST", "/reservations/release", body, key=_key(id), has="released")

    @contextlib.contextmanager
    def locked(self, *files: str, lease_ms: int = 60_000, **more: Any) -> Iterator[dict[str, JSON]]:
        """Reserves as `lock` does, holds it for as long as the block runs, and gives it back. Should it be lost, the
        end of the block raises a `HubError` with the code `reservation_lost`. A process that is forked in the block
        leaves the reservation to this one."""
        reservation = self.lock(*files, lease_ms=lease_ms, **more)
        held: dict[str, JSON] = {"agent_id": self.agent, "token": reservation["token"]}
        third = lease_ms / 3000
        process = os.getpid()

        def renew() -> float | None:
            try:
                self.swarm._call(
                    "POST", "/reservations/renew", held | {"lease_ms": lease_ms}, key=_key(None), has="expires_at",
                    patience=third / 2, timeout=min(self.swarm.hub.timeout, max(third, 1.0)))
            except (HubError, Unreachable) as error:
                return min(1.0, third / 4) if _may_pass(error) else None
            return third

        with self.swarm.hub._beating(f"moaiflow-{self.agent}-lock", third, renew):
            try:
                yield reservation
            except BaseException as error:
                if os.getpid() == process:
                    with contextlib.suppress(HubError, Unreachable):
                        self.swarm._call(
                            "POST", "/reservations/release", held, key=_key(None), has="released", **_haste(error))
                raise
        if os.getpid() == process:
            self.unlock(reservation["token"])

    # Tasks. Who has lost a lease gets `LeaseLost`, whatever it asks for under it.

    def outlook(self) -> dict[str, JSON]:
        """Why a claim finds nothing: `detail` in a sentence, how many tasks are in which state, in `reasons` for how
        many of them each reason holds, and in `holdings` who holds what others wait for."""
        return self.swarm._call("GET", f"{self._agent_path}/outlook", has="detail")

    def add_task(
        self, payload: JSON, *, priority: str | None = None, required_capabilities: list[str] | None = None,
        depends_on: Sequence[_Task] | None = None, not_before: str | datetime.datetime | None = None,
        deadline: str | datetime.datetime | None = None, max_attempts: int | None = None, id: str | None = None,
        title: str | None = None, assigned_to: str | None = None, files: list[str] | None = None,
        approval: str | None = None, lease_ms: int | None = None, name: str | None = None, plan: str | None = None,
    ) -> dict[str, JSON]:
        """Adds a task, and returns it as it then is. Calls that take a task accept its `id`, its `number` or its
        `name`. A name is unique within the task's `plan`.

        `assigned_to` is the only agent that may claim it. `files`, as in `.gitignore`, are reserved for whoever holds
        it. `approval`: the id of a proposal that must be approved before. With `lease_ms` this agent takes it in the
        same step: give what is returned to `working`; the `lease` in it has the token.

        `priority`: critical, high, medium (the default), low, background. `depends_on`: tasks that must be
        completed before. Times are RFC 3339, or in a time zone. At its `deadline` it is dead, whoever holds it. It is
        given out `max_attempts` times at most (3).
        """
        body = _given(
            agent_id=self.agent, priority=priority, required_capabilities=required_capabilities, depends_on=depends_on,
            not_before=_instant(not_before), deadline=_instant(deadline), max_attempts=max_attempts,
            title=title, assigned_to=assigned_to, files=files, approval=approval, lease_ms=lease_ms, name=name,
            plan=plan)
        return self.swarm._call("POST", "/tasks", body | {"payload": payload}, key=_key(id), has="id")

    def add_plan(self, tasks: list[dict[str, JSON]], *, plan: str | None = None, id: str | None = None) -> list[str]:
        """Adds several tasks, all or none; returns their ids. Each has a `payload` and what `add_task` takes, and may
        have a `name`, by which others of the plan name it in `depends_on`. `plan` names the group, so that
        `Swarm.overview` shows its progress."""
        body = _given(agent_id=self.agent, tasks=[_with_instants(task) for task in tasks], plan=plan)
        made = self.swarm._call("POST", "/tasks/plan", body, key=_key(id), has="tasks")["tasks"]
        return [str(task["id"]) for task in made]

    def change_task(
        self, task: _Task, changes: dict[str, JSON], *, if_revision: int | None = None, id: str | None = None
    ) -> dict[str, JSON]:
        """Gives fields of a task that nobody holds other values, by the names that `add_task` has; None takes one
        away. `if_revision`: only if nothing has happened to it since."""
        body = _with_instants(changes) | _given(agent_id=self.agent, if_revision=if_revision)
        return self.swarm._call("PATCH", _task_path(task), body, key=_key(id), has="id")

    # Questions to people.

    def ask_person(
        self, question: str, *, choices: list[str] | None = None, default: str | None = None,
        person: str | None = None, role: str | None = None, timeout_ms: int | None = None,
        on_answer: dict[str, JSON] | None = None, wait_ms: int = 0, id: str | None = None,
    ) -> dict[str, JSON]:
        """Asks a person, and returns the question as it stands; waits for the `answer` for so long.

        `choices` are what may be answered, anything without them. Nobody answers within `timeout_ms` (a day): the
        `default` counts. `on_answer`: for a choice the list of writes that are made with it, in the same entry.
        """
        body = _given(
            agent_id=self.agent, question=question, choices=choices, default=default, person=person, role=role,
            timeout_ms=timeout_ms, on_answer=on_answer)
        asked = self.swarm._call("POST", "/questions", body, key=_key(id), has="state")
        if wait_ms <= 0 or asked["state"] != "open":
            return asked
        return self.swarm.question(str(asked["id"]), wait_ms=wait_ms)

    def answer_question(self, question: str, answer: str, *, id: str | None = None) -> dict[str, JSON]:
        """Answers a question, as a person."""
        body: dict[str, JSON] = {"agent_id": self.agent, "answer": answer}
        return self.swarm._call("POST", f"/questions/{_segment(question)}/answer", body, key=_key(id), has="state")

    def withdraw_question(self, question: str, *, id: str | None = None) -> None:
        """Takes back a question of this agent."""
        body: dict[str, JSON] = {"agent_id": self.agent}
        self.swarm._call("POST", f"/questions/{_segment(question)}/withdraw", body, key=_key(id), has="state")

    def claim(
        self, count: int = 1, *, lease_ms: int = 60_000, wait_ms: int = 0, id: str | None = None
    ) -> list[Lease]:
        """Takes up to `count` tasks that this agent can do, the most urgent first; waits for one for so long, if there
        is none, or if the agent already holds as many as the `capacity` that it registered with.

        All the leases begin now: take as many as are begun at once. A shorter lease (100 ms to a day) gives the tasks
        of a worker that died sooner to another, and costs more renewals. The same `id` twice gets the same leases.
        """
        until = time.monotonic() + wait_ms / 1000
        body = {"count": count, "lease_ms": lease_ms, "agent_id": self.agent}
        while True:
            wait, asked = self.swarm.hub._wait(until), _clocks()
            # If the answer is lost, the same key gets the same leases. A claim that found nothing is over.
            tasks = self._obtained("/tasks/claim", body, wait, id, has="tasks")["tasks"]
            if tasks or time.monotonic() >= until:
                return [Lease._of(task, asked) for task in tasks]

    def take(self, task: _Task, *, lease_ms: int = 60_000, id: str | None = None) -> Lease:
        """Takes one certain task, which must be ready."""
        asked = _clocks()
        body: dict[str, JSON] = {"agent_id": self.agent, "lease_ms": lease_ms}
        path = f"{_task_path(task)}/claim"
        return Lease._of(self.swarm._call("POST", path, body, key=_key(id), has="lease"), asked)

    def leases(self) -> list[Lease]:
        """What this agent holds, be it from before it was started anew. Looks at all tasks that anybody holds."""
        return [Lease._of(task) for task in self.swarm.tasks("leased") if task["lease"]["agent_id"] == self.agent]

    def renew(self, token: str, *, lease_ms: int = 60_000, id: str | None = None) -> dict[str, JSON]:
        """Lets a lease begin anew; `expires_at` in the answer is its new end."""
        return self._under(token, "renew", {"lease_ms": lease_ms}, key=_key(id))

    def complete(
        self, token: str, result: JSON = None, *, writes: list[dict[str, JSON]] | None = None,
        messages: list[dict[str, JSON]] | None = None, id: str | None = None,
    ) -> dict[str, JSON]:
        """Ends a task, makes writes, as `State.batch` takes them, and sends messages in one entry: all or nothing.

        Under the same token twice it is done once, so after `Unreachable` it may be asked for again.
        """
        return self._under(
            token, "complete", {"result": result, "writes": writes, "messages": messages}, key=_key(id))

    def fail(
        self, token: str, reason: str, *, retry: bool = True, after_ms: int = 0, id: str | None = None
    ) -> dict[str, JSON]:
        """Says that an attempt came to nothing. The task is ready again `after_ms` from now; dead, if that was the last
        attempt or it makes no sense to `retry`. The reason has 1,024 bytes at most."""
        return self._under(token, "fail", {"reason": reason, "retry": retry, "after_ms": after_ms}, key=_key(id))

    def release(self, token: str, *, id: str | None = None) -> dict[str, JSON]:
        """Gives a task back that was not begun: no attempt is counted."""
        return self._under(token, "release", {}, key=_key(id))

    def requeue(self, task: _Task, *, id: str | None = None) -> dict[str, JSON]:
        """Makes a task ready again that is dead or cancelled, with all its attempts."""
        return self._move(task, "requeue", {}, key=_key(id))

    def cancel(self, task: _Task, *, id: str | None = None) -> dict[str, JSON]:
        """Ends a task that nobody should do any more. Who holds it loses it."""
        return self._move(task, "cancel", {}, key=_key(id))

    def unassign(self, task: _Task, *, id: str | None = None) -> dict[str, JSON]:
        """Takes a task from its holder and clears its assignee, so that any agent can claim it. No attempt is used."""
        return self._move(task, "unassign", {}, key=_key(id))

    def add_note(self, task: _Task, text: str, *, id: str | None = None) -> dict[str, JSON]:
        """Adds a note of at most 2,000 bytes to a task that is not completed. A claim includes the last ten notes."""
        return self._move(task, "notes", {"text": text}, key=_key(id))

    @contextlib.contextmanager
    def working(self, lease: Lease | dict[str, JSON]) -> Iterator[Work]:
        """Renews a lease from a thread of its own, every third of it, until the block ends; and ends the task with it.
        Of a task that was added with `lease_ms` it takes what `add_task` returned.

        A task that the block did not end by itself is completed. An exception fails it, with itself as the reason, and
        is raised; one that ends the program (KeyboardInterrupt, SystemExit) or cancels a coroutine
        (asyncio.CancelledError) gives it back, and no attempt is counted. So a time limit such as `asyncio.timeout`
        belongs inside the block: around it, a task that always takes too long is given out for ever.

        That the lease was lost is told by `Work.lost` and `Work.check()`, and at the latest by `LeaseLost` at the end.
        A hub may be away for longer than the lease: that then goes on from where it was.
        """
        if isinstance(lease, dict):
            if not lease.get("lease"):
                raise ValueError(f"nobody holds task {lease.get('id')}; claim it, or add it with lease_ms")
            lease = Lease._of(lease)
        work = Work(self, lease)
        process = os.getpid()
        with self.swarm.hub._beating(f"moaiflow-{self.agent}-{lease.id}", work._next(), work._beat):
            try:
                yield work
                # A process that is forked in the block leaves it, too; the task is not its own to end.
                if not work._is_ending and os.getpid() == process:
                    self._complete(work)
            except BaseException as error:
                if os.getpid() == process:
                    work._give_back(error)
                raise

    def _complete(self, work: Work) -> None:
        """Completes what a block has done, unless another process that got the lease from it has done so already."""
        try:
            work.complete()
        except HubError as error:
            if error.code != "wrong_state" or (self.swarm.task(work.lease.id) or {}).get("state") != "completed":
                raise

    def _under(self, token: str, name: str, fields: dict[str, JSON], **more: Any) -> dict[str, JSON]:
        return self._move(token.partition(".")[0], name, {"token": token} | fields, **more)

    def _move(self, task: _Task, name: str, fields: dict[str, JSON], **more: Any) -> dict[str, JSON]:
        body = _given(agent_id=self.agent, **fields)
        return self.swarm._call("POST", f"{_task_path(task)}/{name}", body, has="state", **more)

    # Votes

    def propose(
        self, body: JSON, *, algorithm: str | None = None, f: int | None = None,
        threshold: str | list[int] | None = None, participation: str | list[int] | None = None,
        electorate: list[str] | None = None, timeout_ms: int | None = None, about: dict[str, JSON] | None = None,
        on_approval: list[dict[str, JSON]] | None = None, fallback: str | None = None, id: str | None = None,
        options: list[str] | None = None, late_voters: bool = False,
    ) -> dict[str, JSON]:
        """Puts something to the vote, and returns the proposal as it then is; `id` in it names it.

        `algorithm`: quorum (the default), weighted, or byzantine, where votes are signed and `f` agents may lie.
        `threshold`: simple (more than half of the votes for and against), supermajority, strong, unanimous, or [3, 5];
        `participation`, the same way, how much of the electorate must vote either way. `on_approval`: writes as
        `State.batch` takes them, made in the entry that approves, if the key that it is `about`
        ({"state_key": …, "revision": …}) has not changed since. `fallback`: lww, vector or crdt, how the values that
        were proposed for that key become one if the time runs out.

        `options`: 2 to 16 named alternatives. The proposal is approved if one option alone reaches the threshold, and
        `winner` then names it. `late_voters`: agents that register after the proposal has opened may vote too.
        """
        fields = _given(
            agent_id=self.agent, algorithm=algorithm, f=f, threshold=threshold, participation=participation,
            electorate=electorate, timeout_ms=timeout_ms, about=about, on_approval=on_approval, fallback=fallback,
            options=options, late_voters=late_voters or None)
        return self.swarm._call("POST", "/proposals", fields | {"body": body}, key=_key(id), has="decision")

    def vote(
        self, proposal: str, vote: str, *, sign: Callable[[bytes], bytes] | None = None, id: str | None = None,
        option: str | None = None, reason: str | None = None,
    ) -> dict[str, JSON]:
        """Votes for, against or abstain, or changes a vote; returns how the proposal stands with it.

        `sign`: makes the Ed25519 signature where votes are signed, with the key whose public half the agent has
        registered, such as `Ed25519PrivateKey.sign` of the package cryptography.

        A vote for a proposal with options must name one as `option`. `reason` is a text of at most 1,000 bytes that
        others can read. A signed vote can have neither.
        """
        fields = _given(agent_id=self.agent, vote=vote, option=option, reason=reason)
        if sign is not None:
            seen = self.swarm._call("GET", f"/proposals/{_segment(proposal)}", has="body")
            message = ballot(self.swarm.name, seen, self.agent, vote)
            fields["signature"] = base64.b64encode(sign(message)).decode()
        path = f"/proposals/{_segment(proposal)}/votes"
        return self.swarm._call("POST", path, fields, key=_key(id), has="decision")

    # Mail. It stays in the mailbox until it is acknowledged, and comes again until then, five times at most.

    def send(
        self, to: str, body: JSON, *, reply_to: str | None = None, reply_within_ms: int | None = None,
        routed: bool | None = None, id: str | None = None,
    ) -> str:
        """Sends a message to an agent, or with `*` to all that are registered but this one; returns its id.

        `reply_within_ms`: a reply that comes by then is kept for `receive(reply_to=…)`; see `request`. `routed`: along
        the links of the topology, to nobody who has failed; the message then has its `path`.
        """
        asked = _given(
            agent_id=self.agent, to=to, reply_to=reply_to, reply_within_ms=reply_within_ms, routed=routed)
        sent: str = self.swarm._call("POST", "/messages", asked | {"body": body}, key=_key(id), has="id")["id"]
        return sent

    def receive(
        self, max: int = 10, *, wait_ms: int = 0, visibility_ms: int = 30_000, reply_to: str | None = None,
        id: str | None = None,
    ) -> list[dict[str, JSON]]:
        """Takes messages, the oldest first, and hides them for `visibility_ms`; waits for one if there is none.

        Each has `id`, `from`, `body`, `sent_at`, `delivery` (1 for the first) and, if it answers one, `reply_to`.
        Acknowledge what was dealt with. `reply_to`: only replies to that message.
        """
        until = time.monotonic() + wait_ms / 1000
        body = _given(max=max, visibility_ms=visibility_ms, agent_id=self.agent, reply_to=reply_to)
        while True:
            wait = self.swarm.hub._wait(until)
            # If the answer is lost, the same key gets the same messages. A receive that found nothing is over.
            messages: list[dict[str, JSON]] = self._obtained(
                f"{self._agent_path}/inbox/receive", body, wait, id, has="messages")["messages"]
            if messages or time.monotonic() >= until:
                return messages

    def acknowledge(self, *ids: str, id: str | None = None) -> int:
        """Removes messages that were dealt with; returns how many were still there."""
        if not ids:
            return 0
        count: int = self.swarm._call(
            "POST", f"{self._agent_path}/inbox/ack", {"ids": list(ids), "agent_id": self.agent}, key=_key(id),
            has="acknowledged")["acknowledged"]
        return count

    def reply(self, message: dict[str, JSON], body: JSON, *, id: str | None = None) -> str:
        """Answers a message; returns the id of the answer."""
        return self.send(message["from"], body, reply_to=message["id"], id=id)

    def request(self, to: str, body: JSON, *, within_ms: int) -> dict[str, JSON] | None:
        """Sends a message and waits for its reply, which no other `receive` gets. None: none came in time; one that
        comes later is mail like any other."""
        asked = self.send(to, body, reply_within_ms=within_ms)
        replies = self.receive(1, wait_ms=within_ms, reply_to=asked)
        if not replies:
            return None
        self.acknowledge(replies[0]["id"])
        return replies[0]

    def inbox(self, *, dead: bool = False, limit: int | None = None) -> Iterator[dict[str, JSON]]:
        """Looks into the mailbox and takes nothing. `dead`: at what was delivered five times, never acknowledged."""
        left = math.inf if limit is None else limit
        after: str | None = None
        while left > 0:
            query = {"dead": "true" if dead else None, "after": after, "limit": int(min(left, 1000))}
            page = self.swarm._call("GET", f"{self._agent_path}/inbox", query=query, has="messages")
            yield from page["messages"]
            left -= len(page["messages"])
            after = page["next"]
            if after is None:
                return

    def session(self, since: str | None = None) -> Generator[tuple[str, str | None, dict[str, JSON]], None, None]:
        """What the swarm tells this agent: name, id and content of each event, without end.

        `agent` events say who registered, left, failed, recovered; `health` how others are; `message` is mail, which
        stays in the mailbox; `lease` a task that was lost; `vote_wanted` a proposal that waits for this agent's vote,
        and `decision` what became of one; `progress` only where the session begins. Those with an id can be resumed
        after it: `since`.
        """
        yield from self.swarm.hub._events(f"{self.swarm._path}{self._agent_path}/events", {}, resumes=True, since=since)

    def reserve(
        self, replica: str, key: str, amount: int = 0, up: int = 0, *, id: str | None = None
    ) -> dict[str, JSON]:
        """Reserves a part of the way to a counter's bounds, to be spent offline; returns what is reserved now."""
        body = {"replica": replica, "amount": amount, "up": up, "agent_id": self.agent}
        path = f"/state/{_segment(key)}/rights"
        reserved: dict[str, JSON] = self.swarm._call("POST", path, body, key=_key(id), has="reserved")["reserved"]
        return reserved

    def send_deltas(self, replica: str, deltas: list[dict[str, JSON]]) -> dict[str, JSON]:
        """Sends what an offline replica of this agent wrote; the same delta twice is done once.

        `replica` is an id of 16 hexadecimal digits, by chance. A delta is one step of it, done whole or not at all:

            {"n": 1, "previous_hash": "0" * 16, "timestamp": "2026-01-01T00:00:00.000Z",
             "ops": [{"state_key": "seen", "ops": [{"op": "add", "element": "x"}]}]}

        The next `n` is the `accepted_to` of `swarm.replica(replica)` and 1, the next `previous_hash` its `hash`.
        """
        body = {"deltas": deltas, "agent_id": self.agent}
        path = f"/replicas/{_segment(replica)}/deltas"
        return self.swarm._call("POST", path, body, key=_key(None), has="accepted_to")

    def announce(self, replica: str, n: int) -> None:
        """Says that writes of a replica were met that the hub may not have."""
        self.swarm._call(
            "POST", f"/replicas/{_segment(replica)}/announce", {"n": n, "agent_id": self.agent}, key=_key(None),
            has="announced")

    def resolve_delta(self, replica: str, n: int) -> None:
        """Takes a refused delta off the list."""
        self.swarm._call(
            "POST", f"/replicas/{_segment(replica)}/resolve", {"n": n, "agent_id": self.agent}, key=_key(None),
            has="resolved")

    def close_replica(self, replica: str) -> None:
        """Ends an offline replica of this agent: what it reserved is free again."""
        self.swarm._call(
            "DELETE", f"/replicas/{_segment(replica)}", query={"agent_id": self.agent}, key=_key(None), has="closed")

    def answer(self, handler: Callable[[str], Answer | None]) -> None:
        """Keeps this agent's session, and answers full syncs by what `handler` says it has of a key.

        Returns when the swarm is deleted, the agent's token revoked, or another session of this agent begins. An answer
        that the hub does not take is logged, and the next one asked for.
        """
        path = f"{self.swarm._path}{self._agent_path}/events"
        for name, _, data in self.swarm.hub._events(path, {}, resumes=False):
            if name != "state_request":
                continue
            try:
                # Who looks something up in a swarm to answer may find its hub away.
                answer = handler(data["state_key"]) or Answer()
                body = _given(agent_id=self.agent, base=answer.base, ops=answer.ops)
                if answer.ops is not None:
                    # Of operations without a base the agent knows no other beginning than the key's.
                    body.setdefault("base", 0)
                elif answer.has_value:
                    body["value"] = answer.value
                self.swarm._call("POST", f"/sync/{data['request_id']}/responses", body, key=_key(None))
            except (HubError, Unreachable) as error:
                if not isinstance(error, HubError) or error.code != "unknown_request":
                    _log.warning("%s's answer for %s was not taken: %s", self.agent, data["state_key"], error)


class Work:
    """A task that is being done: `Member.working` makes it, and renews its lease.

    May be asked by several threads.
    """

    def __init__(self, member: Member, lease: Lease) -> None:
        self.lease = lease
        self._member = member
        # When what the hub confirmed last was asked for.
        self._asked = lease._asked
        self._lost: LeaseLost | None = None
        # The end was asked for, or is answered. A renewal that is refused from then on says nothing.
        self._is_ending = False
        # Where a thread renews the lease: a process that was forked since, or got this as an argument, has none.
        self._process = os.getpid()

    @property
    def token(self) -> str:
        """What fences writes: `alice.state.set(…, lease=work.token)`."""
        return self.lease.token

    @property
    def lost(self) -> bool:
        """Whether the hub has said that the lease is over. Costs nothing; it is at most a third of the lease late, as
        long as a hub can be reached. In another process than that of `Member.working` it asks the hub that often."""
        if self._lost is None and self._process != os.getpid() and self._next() == 0:
            with contextlib.suppress(HubError, Unreachable):
                self._renew(patience=0, timeout=None)
        return self._lost is not None

    def check(self) -> None:
        """Returns if the lease is held, as far as is known: for long loops, and before what cannot be taken back.

        Costs nothing as long as the renewals get through, and otherwise asks the hub.

        Raises:
            LeaseLost: another agent may have the task by now.
            Unreachable: nobody can say. If the hub was down the lease goes on as soon as it is back.
        """
        if self._lost is None and not self._is_fresh():
            self._renew(patience=None, timeout=None)
        if self._lost is not None:
            raise self._lost

    def complete(
        self, result: JSON = None, *, writes: list[dict[str, JSON]] | None = None,
        messages: list[dict[str, JSON]] | None = None,
    ) -> dict[str, JSON]:
        """As `Member.complete`."""
        return self._end(lambda: self._member.complete(self.token, result, writes=writes, messages=messages))

    def fail(self, reason: str, *, retry: bool = True, after_ms: int = 0) -> dict[str, JSON]:
        """As `Member.fail`."""
        return self._end(lambda: self._member.fail(self.token, reason, retry=retry, after_ms=after_ms))

    def release(self) -> dict[str, JSON]:
        """As `Member.release`."""
        return self._end(lambda: self._member.release(self.token))

    def _end(self, end: Callable[[], dict[str, JSON]]) -> dict[str, JSON]:
        # The lease is renewed on, as the answer may be long in coming.
        self._is_ending = True
        try:
            return end()
        except LeaseLost as error:
            self._lost = error
            raise
        except Unreachable:
            # It may have been done, so nothing else is tried in its place.
            raise
        except BaseException:
            self._is_ending = False
            raise

    def _give_back(self, error: BaseException) -> None:
        """Ends what an exception has left behind. Does not raise: the exception is what matters, and the lease ends by
        itself."""
        if self._is_ending or self._lost is not None:
            return
        is_failure = isinstance(error, Exception)
        reason = "".join(traceback.format_exception_only(error)).strip()
        fields = {"reason": _shortened(reason, _REASON_BYTES)} if is_failure else {}
        try:
            self._end(
                lambda: self._member._under(
                    self.token, "fail" if is_failure else "release", fields, key=_key(None), **_haste(error)))
        except (HubError, Unreachable) as refused:
            # A task may have ended by what was interrupted while its answer was on the way.
            if not isinstance(refused, HubError) or refused.code not in ("lease_lost", "wrong_state"):
                _log.warning("task %s could not be given back (%s); its lease will end", self.lease.id, refused)

    # Renewing

    @property
    def _third(self) -> float:
        return self.lease.lease_ms / 3000

    def _next(self) -> float:
        """Seconds until the lease should be renewed."""
        return max(0.0, self._asked[0] + self._third - time.monotonic())

    def _beat(self) -> float | None:
        if self._lost is not None:
            return None
        try:
            self._renew(patience=self._third / 2, timeout=min(self._member.swarm.hub.timeout, max(self._third, 1.0)))
            return self._next()
        except LeaseLost as error:
            if not self._is_ending:
                _log.warning("the lease of task %s is lost: %s", self.lease.id, error)
            return None
        except (HubError, Unreachable) as error:
            _log.debug("the lease of task %s could not be renewed (%s); trying again", self.lease.id, error)
            return min(1.0, self._third / 4)

    def _renew(self, *, patience: float | None, timeout: float | None) -> None:
        asked = _clocks()
        try:
            self._member._under(
                self.token, "renew", {"lease_ms": self.lease.lease_ms}, key=_key(None), patience=patience,
                timeout=timeout)
        except HubError as error:
            if _may_pass(error):
                raise
            # Whatever it is (the task is gone, the token revoked), there will be no renewal.
            lost = error if isinstance(error, LeaseLost) else LeaseLost(error.status, error.problem)
            if not self._is_ending:
                self._lost = lost
            raise lost from None
        self._asked = max(self._asked, asked)

    def _is_fresh(self) -> bool:
        # The first clock stands still while the machine sleeps, the second can be set.
        return all(now < asked + self.lease.lease_ms / 1000 for now, asked in zip(_clocks(), self._asked, strict=True))


@dataclass(frozen=True)
class Answer:
    """What an agent has of a key: operations since `base`, or the value as it knows it, or nothing new."""

    base: str | int | None = None
    ops: list[dict[str, JSON]] | None = None
    value: JSON = field(default=None)
    has_value: bool = False


class StateReader:
    """Shared state for reading: `Swarm.state`."""

    def __init__(self, swarm: Swarm) -> None:
        self._swarm = swarm

    def read(
        self, key: str, *, at: str | int | None = None, at_least: str | int | None = None, wait_ms: int | None = None
    ) -> Reading | None:
        """The key as it is, or was at a revision; None: it is absent. With `at_least` it waits for so long until the
        swarm has come to that revision."""
        until = time.monotonic() + (wait_ms or 0) / 1000
        while True:
            # Without a revision there is nothing to wait for.
            wait = None if wait_ms is None or at_least is None else self._swarm.hub._wait(until)
            query = {"at": at, "at_least": at_least, "wait_ms": wait}
            try:
                return Reading._of(self._swarm._call(
                    "GET", f"/state/{_segment(key)}", query=query, waits_ms=wait or 0, has="state_key"))
            except HubError as error:
                if error.code == "unknown_key":
                    return None
                if error.code != "not_reached" or time.monotonic() >= until:
                    raise

    def value(self, key: str, default: JSON = None) -> JSON:
        reading = self.read(key)
        return default if reading is None else reading.value

    def keys(self, prefix: str = "") -> Iterator[str]:
        """The keys that begin with `prefix`, in the order of their bytes."""
        after: str | None = None
        while True:
            query = {"prefix": prefix, "after": after, "limit": 1000}
            page = self._swarm._call("GET", "/state", query=query, has="keys")
            for key in page["keys"]:
                yield key["state_key"]
            after = page["next"]
            if after is None:
                return

    def changes(self, since: str | int | None = None, prefix: str = "", *, whole: bool = False) -> Batch:
        """Everything that changed since a cursor, each key once, in the order of its last change. With `whole` there
        are values, never operations."""
        changes: dict[str, Change] = {}
        snapshot: int | None = None
        while True:
            query = {"since": since, "prefix": prefix, "limit": 1000, "as": "value" if whole else None}
            page = self._swarm._call("GET", "/changes", query=query, has="changes")
            # Where a snapshot began. Another one begins in its place if history is let go of meanwhile.
            began = page.get("began", 0) if page["snapshot"] else None
            if began != snapshot:
                changes, snapshot = {}, began
            for change in map(Change._of, page["changes"]):
                # What changes while pages are read comes again on a later one, as a value or deleted.
                changes.pop(change.key, None)
                changes[change.key] = change
            if not page["more"]:
                return Batch(list(changes.values()), page["cursor"], page["snapshot"])
            since = page["next"]

    def follow(self, since: str | int | None = None, prefix: str = "") -> Generator[Batch, None, None]:
        """What changed since a cursor and whatever changes from now on. Ends when the swarm is deleted."""
        path = f"{self._swarm._path}/changes"
        if since == "head":
            # A connection that breaks before anything has come goes on from here, not from what is the head by then.
            since = self._swarm.status()["cursor"]
        snapshot: dict[str, Change] = {}
        began: int | None = None
        for name, _, data in self._swarm.hub._events(path, {"since": since, "prefix": prefix}, resumes=True):
            if name not in ("change", "snapshot"):
                continue
            changes = [Change._of(change) for change in data["changes"]]
            if name == "snapshot":
                # Kept until it is whole: another one begins in its place if history is let go of meanwhile.
                if data.get("began") != began:
                    snapshot, began = {}, data.get("began")
                snapshot |= {change.key: change for change in changes}
                if data.get("cursor") is None:
                    continue
                changes, snapshot = list(snapshot.values()), {}
            yield Batch(changes, data.get("cursor"), name == "snapshot", data.get("agent_id"))

    def history(self, key: str, limit: int = 50, before: str | int | None = None) -> dict[str, JSON]:
        """Who changed the key, newest first."""
        query = {"limit": limit, "before": before}
        return self._swarm._call("GET", f"/state/{_segment(key)}/history", query=query, has="changes")

    def explain(self, key: str) -> dict[str, JSON]:
        """Why the value is what it is."""
        return self._swarm._call("GET", f"/state/{_segment(key)}/explain", has="parts")

    def sync(self, key: str, timeout_ms: int = 5000, quorum: int | None = None) -> dict[str, JSON]:
        """Asks every agent with a session for what it has of the key, and merges the answers."""
        body = _given(timeout_ms=timeout_ms, quorum=quorum)
        return self._swarm._call(
            "POST", f"/state/{_segment(key)}/sync", body, key=_key(None), has="responders",
            timeout=self._swarm.hub.timeout + timeout_ms / 1000)


class State(StateReader):
    """Shared state as an agent reads and writes it: `Member.state`.

    A command that is repeated under the same `id` is done once. With the token of a task as `lease` it is done only as
    long as that is held, else `LeaseLost`.
    """

    def __init__(self, swarm: Swarm, agent: str) -> None:
        super().__init__(swarm)
        self.agent = agent

    def increment(self, key: str, by: int = 1, *, lease: str | None = None, id: str | None = None) -> Written:
        return self.perform(key, [{"op": "increment", "by": by}], lease=lease, id=id)

    def add(self, key: str, element: JSON, *, lease: str | None = None, id: str | None = None) -> Written:
        return self.perform(key, [{"op": "add", "element": element}], lease=lease, id=id)

    def remove(
        self, key: str, element: JSON, *, base: str | int | None = None, lease: str | None = None, id: str | None = None
    ) -> Written:
        return self.perform(key, [{"op": "remove", "element": element}], base=base, lease=lease, id=id)

    def put(
        self, key: str, name: str, value: JSON, *, base: str | int | None = None, lease: str | None = None,
        id: str | None = None,
    ) -> Written:
        """Puts one field of a map."""
        return self.perform(key, [{"op": "put", "field": name, "value": value}], base=base, lease=lease, id=id)

    def remove_field(
        self, key: str, name: str, *, base: str | int | None = None, lease: str | None = None, id: str | None = None
    ) -> Written:
        return self.perform(key, [{"op": "remove_field", "field": name}], base=base, lease=lease, id=id)

    def perform(
        self, key: str, ops: list[dict[str, JSON]], *, base: str | int | None = None,
        if_revision: str | int | None = None, lease: str | None = None, id: str | None = None,
    ) -> Written:
        """Several operations on one key, together. `if_revision`: a `Reading.revision`, as for `set`."""
        body = self._body({"ops": ops, "base": base, "if_revision": if_revision, "lease": lease})
        return Written._of(
            self._swarm._call("POST", f"/state/{_segment(key)}/ops", body, key=_key(id), has="overwrote"))

    def set(
        self, key: str, value: JSON, *, type: str | None = None, strategy: str | None = None,
        base: str | int | None = None, if_revision: str | int | None = None, replace: bool = False,
        lease: str | None = None, id: str | None = None,
    ) -> Written:
        """Writes a whole value. Over a set or map it adds and puts; with `base` it also removes what was there then and
        is not in the value.

        `if_revision`: only if the key is still at this `Reading.revision`, 0 if it was absent. A `cursor` will not do:
        it counts the writes of all keys.
        """
        body = self._body(
            {"crdt_type": type, "strategy": strategy, "base": base, "if_revision": if_revision, "lease": lease})
        body["value"] = value
        if replace:
            body["replace"] = True
        return Written._of(self._swarm._call("PUT", f"/state/{_segment(key)}", body, key=_key(id), has="overwrote"))

    def delete(
        self, key: str, *, base: str | int | None = None, if_revision: str | int | None = None,
        lease: str | None = None, id: str | None = None,
    ) -> bool:
        """Deletes the key; False: there was none. `if_revision`: a `Reading.revision`, as for `set`."""
        if lease is not None:
            # A deletion by itself knows no leases, one in a batch does.
            write = _given(state_key=key, delete=True, base=base, if_revision=if_revision)
            result = self.batch([write], lease=lease, id=id)["keys"][0]
            return bool(result["changed"] or result["revision"] > 0)
        query = {"agent_id": self.agent, "base": base, "if_revision": if_revision}
        try:
            self._swarm._call("DELETE", f"/state/{_segment(key)}", query=query, key=_key(id), has="revision")
        except HubError as error:
            if error.code == "unknown_key":
                return False
            raise
        return True

    def batch(
        self, writes: list[dict[str, JSON]], *, lease: str | None = None, id: str | None = None
    ) -> dict[str, JSON]:
        """Several writes in one entry: all or nothing."""
        body = self._body({"writes": writes, "lease": lease})
        return self._swarm._call("POST", "/batch", body, key=_key(id), has="keys")

    def rewind(
        self, *, agent: str | None = None, since: str | int | None = None, revision: str | int | None = None,
        keys: list[str] | None = None, partial: bool = False, dry_run: bool = False, id: str | None = None,
    ) -> dict[str, JSON]:
        """Takes back what an agent wrote since a revision, or what one entry did. Each of `changes` has `before` and
        `after`: null where the key is absent, and not there for a value of more than 4,096 bytes."""
        body = _given(
            agent_id=agent, since=since, revision=revision, keys=keys, author=self.agent, partial=partial,
            dry_run=dry_run)
        return self._swarm._call("POST", "/rewind", body, key=_key(id), has="changes")

    def _body(self, fields: dict[str, JSON]) -> dict[str, JSON]:
        return _given(agent_id=self.agent, **fields)


class MemoryReader:
    """Named values in namespaces, for reading: `Swarm.memory`."""

    def __init__(self, swarm: Swarm) -> None:
        self._swarm = swarm

    def retrieve(self, namespace: str, key: str, default: JSON = None) -> JSON:
        try:
            return self._swarm._call("GET", f"/memory/{_segment(namespace)}/{_segment(key)}", has="value")["value"]
        except HubError as error:
            if error.code == "unknown_key":
                return default
            raise

    def list(self, namespace: str, pattern: str = "*") -> Iterator[tuple[str, JSON]]:
        after: str | None = None
        while True:
            query = {"pattern": pattern, "after": after, "limit": 1000}
            page = self._swarm._call("GET", f"/memory/{_segment(namespace)}", query=query, has="entries")
            for entry in page["entries"]:
                yield entry["key"], entry["value"]
            after = page["next"]
            if after is None:
                return

    # `list` is a method here.
    def statistics(self) -> _Spaces:
        spaces: _Spaces = self._swarm._call("GET", "/memory", has="namespaces")["namespaces"]
        return spaces


class Memory(MemoryReader):
    """Named values in namespaces, as an agent reads and writes them: `Member.memory`."""

    def __init__(self, swarm: Swarm, agent: str) -> None:
        super().__init__(swarm)
        self.agent = agent

    def store(self, namespace: str, key: str, value: JSON, *, persistent: bool = True, id: str | None = None) -> None:
        self._swarm._call(
            "PUT", f"/memory/{_segment(namespace)}/{_segment(key)}", {"value": value, "agent_id": self.agent},
            query={"persistent": "true" if persistent else "false"}, key=_key(id), has="namespace")

    def delete(self, namespace: str, key: str, *, id: str | None = None) -> bool:
        """Deletes an entry; False: there was none. Where an answer was lost, what is gone counts as deleted."""
        try:
            self._swarm._call(
                "DELETE", f"/memory/{_segment(namespace)}/{_segment(key)}", query={"agent_id": self.agent},
                key=_key(id), has="deleted")
        except HubError as error:
            if error.code == "unknown_key":
                return error._is_repeated
            raise
        return True

    def clear(self, namespace: str) -> int:
        """Deletes all of a namespace; returns how many entries it had. Where an answer was lost it is done again, and
        only what had come since is counted."""
        query = {"agent_id": self.agent}
        count: int = self._swarm._call(
            "DELETE", f"/memory/{_segment(namespace)}", query=query, has="deleted")["deleted"]
        return count


class _Waits:
    """Threads that wait for something to happen at a hub, and can be let go.

    There is no lock: a signal's handler may end them in the middle of anything, and a process may be forked there.
    """

    def __init__(self) -> None:
        self.are_over = False
        # What ends each, and the process in which it waits.
        self._ends: dict[object, tuple[int, Callable[[int], object]]] = {}

    def end(self) -> None:
        self.are_over = True
        # A hub takes that for the end of the wait, and answers what has come of it.
        self._shut(socket.SHUT_WR)
        if self._ends:
            # Nobody waits for one that does not.
            last = threading.Timer(_LAST_WAIT, self._shut, [socket.SHUT_RDWR])
            last.daemon = True
            last.start()

    def check(self) -> None:
        if self.are_over:
            raise WaitEnded("Hub.end_waits was called") from None

    def wait(self, seconds: float) -> bool:
        """Pauses, as an event does that is never set."""
        self.check()
        bell: queue.SimpleQueue[int] = queue.SimpleQueue()
        with self._endable(bell.put), contextlib.suppress(queue.Empty):
            bell.get(timeout=seconds)
        self.check()
        return False

    def over(self, sock: socket.socket, *, is_stream: bool = False) -> contextlib.AbstractContextManager[None]:
        """While a thread waits over a connection: for an answer, or for more of a stream, which has no last word."""
        # Shut below any TLS, and not closed: only its own thread does that.
        return self._endable(lambda how: socket.socket.shutdown(sock, socket.SHUT_RDWR if is_stream else how))

    @contextlib.contextmanager
    def _endable(self, end: Callable[[int], object]) -> Iterator[None]:
        name = object()
        self._ends[name] = os.getpid(), end
        try:
            if self.are_over:
                # That was called since this one began.
                self.end()
            yield
        finally:
            del self._ends[name]

    def _shut(self, how: int) -> None:
        for process, end in list(self._ends.values()):
            if process == os.getpid():
                with contextlib.suppress(OSError):  # its connection has ended
                    end(how)


class _Pauses:
    """Growing pauses with jitter, so that many clients do not come back at the same instant; for `patience` seconds
    from the first one on, as what came before was no failure, or until `ended`."""

    def __init__(self, patience: float, ended: threading.Event | _Waits | None = None) -> None:
        self._patience = patience
        self._ended = ended
        self._until: float | None = None
        self._next = 0.05
        self._failures = 0
        # Until when each hub wants to be left alone.
        self._rests: dict[_Place, float] = {}

    def turn(self, places: list[_Place], pause: float | None, *, is_endless: bool) -> _Place | None:
        """Pauses after the last of these hubs has failed, which wants to be asked again after `pause`; returns whom to
        ask next. None: there is no time left, and each was asked once."""
        now = time.monotonic()
        self._failures += 1
        self._rests[places[-1]] = now + (pause or 0.0)
        # Whatever one says, the next may have time.
        rests = [max(0.0, self._rests.get(place, now) - now) for place in places]
        if not self.wait(min(rests), is_endless=is_endless or self._failures < len(places)):
            return None
        return places[rests.index(min(rests))]

    def wait(self, at_least: float | None, *, is_endless: bool = False) -> bool:
        """Pauses; False: there is no time left. The last pause ends with the time, so that it is used whole."""
        now = time.monotonic()
        if self._until is None:
            self._until = now + self._patience
        left = math.inf if is_endless else self._until - now
        if left <= 0:
            return False
        pause = max(self._next * random.uniform(0.5, 1.5), (at_least or 0.0) * random.uniform(1.0, 1.25))
        self._next = min(self._next * 2, 2.0)
        if self._ended is not None:
            return not self._ended.wait(min(pause, left))
        time.sleep(min(pause, left))
        return True


# Answers

class _Response(http.client.HTTPResponse):
    """The last answer to a request.

    Proxies may send others before it, as 103 with early hints (RFC 9110, section 15.2). The standard library passes
    over 100 alone.
    """

    def _read_status(self) -> tuple[str, int, str]:
        while True:
            version, status, reason = super()._read_status()  # type: ignore[misc]
            if not 101 < status < 200:
                return version, status, reason
            http.client.parse_headers(self.fp)


class _Watchdog:
    """Ends the wait for a hub that is frozen or not ready, so that the client can fail over.

    A timeout cannot tell such a hub from a long wait or a slow request. So reads and writes are cut into short waits,
    with a probe between them. The socket's own timeout still limits the total silence.
    """

    def __init__(self, sock: socket.socket, is_ready: Callable[[], bool]) -> None:
        self._sock = sock
        self._is_ready = is_ready

    def attach(self, connection: http.client.HTTPConnection) -> None:
        def respond(sock: socket.socket, *arguments: Any, **options: Any) -> _Response:
            response = _Response(sock, *arguments, **options)
            response.fp = io.BufferedReader(_WatchedReader(response.fp, self))
            return response

        connection.response_class = respond  # type: ignore[assignment]
        connection.send = self.send  # type: ignore[assignment,method-assign]

    def send(self, data: bytes) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[self._watching(functools.partial(self._sock.send, rest)):]

    def receive(self, buffer: Any) -> int:
        return self._watching(functools.partial(self._sock.recv_into, buffer))

    def _watching(self, transfer: Callable[[], int]) -> int:
        timeout = self._sock.gettimeout()
        end = time.monotonic() + (math.inf if timeout is None else timeout)
        try:
            while True:
                self._sock.settimeout(max(0.001, min(_PROBE_AFTER, end - time.monotonic())))
                try:
                    return transfer()
                except TimeoutError as error:
                    if _is_from_handler(error) or time.monotonic() >= end:
                        raise
                if not self._is_ready():
                    raise ConnectionAbortedError("the hub stopped responding, or is not ready")
        finally:
            with contextlib.suppress(OSError):
                self._sock.settimeout(timeout)


class _WatchedReader(io.RawIOBase):
    """Reads a response through a watchdog. It owns the response's original file, which keeps the socket open."""

    def __init__(self, file: IO[bytes], watchdog: _Watchdog) -> None:
        self._file = file
        self._watchdog = watchdog

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        return self._watchdog.receive(buffer)

    def close(self) -> None:
        self._file.close()
        super().close()


def _is_ready(place: _Place) -> bool:
    """Whether a hub responds in time. A proxy that does not forward /readyz counts as a ready hub."""
    if time.monotonic() - place.ready_at < _PROBE_AFTER / 3:
        return True
    make = http.client.HTTPSConnection if place.scheme == "https" else http.client.HTTPConnection
    with contextlib.closing(make(place.host, place.port, timeout=_PROBE_TIMEOUT)) as connection:
        try:
            connection.request("GET", place.prefix + "/readyz")
            if 502 <= connection.getresponse().status <= 504:
                return False
        except (OSError, http.client.HTTPException) as error:
            if _is_from_handler(error):
                raise
            return False
    place.ready_at = time.monotonic()
    return True


@dataclass(frozen=True)
class _Page:
    """What answered and is none of a hub's: from a proxy, a log-in, another server."""

    content: str
    server: str | None = None
    location: str | None = None


def _content(response: http.client.HTTPResponse, body: bytes) -> dict[str, JSON] | _Page:
    """What a hub says, as it says it: in JSON."""
    text = _unpacked(response, body)
    try:
        answer = json.loads(text)
        if isinstance(answer, dict):
            return answer
    except (ValueError, RecursionError) as error:
        is_whole = response.status >= 300 and not text
        if _type(response).endswith("json") and _encoding(response) in _PACKINGS and not is_whole:
            # Whoever sends JSON sends all of it, so this was cut off on its way.
            raise http.client.HTTPException(f"the answer is cut off: {error}") from error
    return _page(response, text)


def _page(response: http.client.HTTPResponse, text: bytes) -> _Page:
    if not text and response.status < 300 and response.length is None and not response.chunked:
        # Where a connection ends within the head, the standard library takes what has come for all of it.
        raise http.client.HTTPException("the answer is cut off in its head")
    encoding = _encoding(response)
    said = _shown(text.decode(errors="replace")) if encoding in _PACKINGS else f"packed with {encoding}"
    return _Page(
        f"{_type(response) or 'a body'} {said}", response.getheader("Server"), response.getheader("Location"))


def _type(response: http.client.HTTPResponse) -> str:
    return (response.getheader("Content-Type") or "").partition(";")[0].strip().lower()


def _shown(text: str) -> str:
    """What a person recognises a page by: its title, or how it begins."""
    title = re.search(r"<title[^>]*>(.*?)</title", text[:_PART], re.IGNORECASE | re.DOTALL)
    words = " ".join((title[1] if title else text[:200]).split())
    words = "".join(letter for letter in words if letter.isprintable())
    return f'"{words[:80]}"' if words else "without content"


# None is asked for, and some proxies pack all the same.
_PACKINGS = ("", "identity", "gzip", "x-gzip", "deflate")


def _encoding(response: http.client.HTTPResponse) -> str:
    return (response.getheader("Content-Encoding") or "").strip().lower()


def _unpacking(response: http.client.HTTPResponse) -> Callable[[bytes], bytes]:
    if _encoding(response) in _PACKINGS[2:]:
        return zlib.decompressobj(wbits=32 + zlib.MAX_WBITS).decompress
    return lambda part: part


def _unpacked(response: http.client.HTTPResponse, body: bytes) -> bytes:
    try:
        return _unpacking(response)(body)
    except zlib.error as error:
        raise http.client.HTTPException(f"the answer is cut off or damaged: {error}") from error


def _parts(response: http.client.HTTPResponse) -> Iterator[bytes]:
    """A body as it comes, unpacked."""
    unpack = _unpacking(response)
    while True:
        try:
            part = response.read1(_PART)
            if not part and response.length:
                raise http.client.IncompleteRead(b"", response.length)
            plain = unpack(part)
        except (OSError, http.client.HTTPException, zlib.error) as error:
            raise _Fault(error) from error
        if not part:
            return
        yield plain


def _parse(response: http.client.HTTPResponse) -> Iterator[tuple[str, str | None, dict[str, JSON]]]:
    """The events of an event stream (WHATWG HTML, section 9.2), without comments."""
    name, identifier = "message", None
    data: list[str] = []
    rest = b""
    for part in _parts(response):
        *lines, rest = (rest + part).split(b"\n")
        for line in lines:
            field, _, value = line.decode(errors="replace").rstrip("\r").partition(":")
            value = value.removeprefix(" ")
            if field == "event":
                name = value
            elif field == "id":
                identifier = value
            elif field == "data":
                data.append(value)
            elif not line.rstrip(b"\r"):
                if data:
                    try:
                        content = json.loads("\n".join(data))
                    except ValueError as error:
                        raise _Fault(http.client.HTTPException(f"an event is not JSON: {error}")) from error
                    if isinstance(content, dict):
                        yield name, identifier, content
                name, identifier, data = "message", None, []
    raise _Fault(http.client.HTTPException("the stream was cut off"))


def _pause(response: http.client.HTTPResponse) -> float | None:
    """The seconds after which to come again."""
    if response.status < 400:
        return None
    return _seconds(response.getheader("Retry-After"), response.getheader("Date"))


def _seconds(retry_after: str | None, date: str | None) -> float | None:
    """The seconds that `Retry-After` asks for (RFC 9110, section 10.2.3); it may be a date, by the sender's clock."""
    if retry_after is None:
        return None
    try:
        seconds = float(retry_after)
    except ValueError:
        try:
            seconds = _instant_of(retry_after) - (_instant_of(date) if date else time.time())
        except (TypeError, ValueError, OverflowError):
            return None
    return None if math.isnan(seconds) else min(max(seconds, 0.0), _LONGEST_PAUSE)


def _instant_of(date: str) -> float:
    """A date of HTTP in each of its three forms, of which one has no time zone: it is UTC."""
    return email.utils.parsedate_to_datetime(date).replace(tzinfo=datetime.timezone.utc).timestamp()


def _database_bytes(file: IO[bytes]) -> int:
    """How long a copied database is. It says so itself (SQLite's file format, 1.3), so that one cut off is noticed."""
    length = file.seek(0, os.SEEK_END)
    file.seek(0)
    header = file.read(100)
    page = int.from_bytes(header[16:18], "big")
    pages = int.from_bytes(header[28:32], "big")
    if header[:16] != b"SQLite format 3\0" or length != pages * (65_536 if page == 1 else page):
        raise _Fault(http.client.HTTPException(f"the copy is cut off after {length} bytes"))
    return length


# Connections

# What OpenSSL says where a certificate is not good, or the other side speaks no TLS.
_TLS_FAULTS = {"CERTIFICATE_VERIFY_FAILED", "HTTP_REQUEST", "PACKET_LENGTH_TOO_LONG", "RECORD_LAYER_FAILURE",
               "WRONG_VERSION_NUMBER"}


class _Place:
    """Where a hub listens."""

    def __init__(self, url: str) -> None:
        self.scheme, self.host, self.port, self.prefix = _address(url)
        self.url = url.strip().rstrip("/")
        # When it last passed a probe.
        self.ready_at = -math.inf


def _address(url: str) -> tuple[str, str, int, str]:
    """The scheme, host, port and path of a hub's URL. What cannot be used of it is refused, not left out."""
    url = url.strip()
    # Whoever reads the error may not be meant to read a password.
    shown, users = re.subn(r"^(\w+://)?[^/]*@", r"\1…@", url)
    shown, queries = re.subn(r"[?#].*", "?…", shown, flags=re.DOTALL)
    try:
        parts = urllib.parse.urlsplit(url)
        port = parts.port
    except ValueError:
        parts, port = urllib.parse.urlsplit(""), 0
    if users:
        raise ValueError(f"{shown!r} cannot have a user or password; a hub needs a token: Hub(url, token=…)")
    if queries:
        raise ValueError(f"{shown!r} cannot have a query or fragment; a hub's address ends with its path")
    if parts.scheme not in ("http", "https") or not parts.hostname or port == 0:
        raise ValueError(f"{shown!r} is not the URL of a hub; it must have the form http://127.0.0.1:8420")
    path = urllib.parse.quote(parts.path.rstrip("/"), safe="/%:@!$&'()*+,;=~")
    return parts.scheme, parts.hostname, port or (443 if parts.scheme == "https" else 80), path


def _secret(token: str | None) -> str | None:
    """A token as it goes into a header: files end with a line break, and some begin with a byte-order mark."""
    token = (token or "").strip("\ufeff \t\r\n")
    if not (token.isascii() and token.isprintable()) or " " in token:
        raise ValueError("the token cannot have such characters; it must be what 'moai-flow token create' printed")
    return token or None


def _is_quiet(sock: socket.socket) -> bool:
    """Whether nothing has come over a connection that rests: neither its end, nor what another request asked for."""
    if sock.fileno() < 0 or getattr(sock, "pending", int)():
        return False
    if hasattr(select, "poll"):
        poll = select.poll()
        poll.register(sock, select.POLLIN)
        return not poll.poll(0)
    return not select.select([sock], [], [], 0)[0]


def _proxy_note(host: str) -> str:
    """Who has a proxy configured may expect that it is asked."""
    is_set = any(name.lower() in ("http_proxy", "https_proxy", "all_proxy") for name in os.environ)
    is_far = host not in ("localhost", "::1") and not host.startswith("127.")
    return "; HTTP_PROXY and HTTPS_PROXY are not used for it" if is_set and is_far else ""


# Requests

def ballot(swarm: str, proposal: dict[str, JSON], agent: str, vote: str) -> bytes:
    """What an agent signs that votes on a proposal: all that makes it a vote on this one and no other."""
    content = _canonical({"body": proposal["body"], "on_approval": proposal["on_approval"]})
    return _canonical({
        "agent_id": agent, "hash": hashlib.sha256(content).hexdigest(), "proposal": proposal["id"], "swarm": swarm,
        "vote": vote,
    })


def _encoded(value: JSON) -> bytes:
    """A value as JSON. What has no form there is refused, with what stands before it."""
    encoder = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"), allow_nan=False)
    try:
        return encoder.encode(value).encode()
    except (TypeError, ValueError) as error:
        before = b""
        with contextlib.suppress(TypeError, ValueError):
            for part in encoder.iterencode(value):
                before = (before + part.encode())[-60:]
        kind = TypeError if isinstance(error, TypeError) else ValueError
        raise kind(
            f"{error} (after …{before.decode(errors='ignore')}); times and bytes must be sent as text, NaN as None"
        ) from error


def _canonical(value: JSON) -> bytes:
    """The one text of a value: fields in the order of their bytes, no spaces, the shortest numbers."""
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"), sort_keys=True, allow_nan=False).encode()


def _given(**fields: JSON) -> dict[str, JSON]:
    """The fields that are not None: what is optional is left out."""
    return {name: value for name, value in fields.items() if value is not None}


def _segment(text: str) -> str:
    try:
        return urllib.parse.quote(text, safe="")
    except TypeError:
        raise TypeError(f"a key, name or id must be text, not {text!r}") from None


def _task_path(task: _Task) -> str:
    return "/tasks/" + _segment(str(task) if isinstance(task, int) else task)


def _query(items: dict[str, Any] | None) -> str:
    given = {name: value for name, value in (items or {}).items() if value not in (None, "")}
    return "?" + urllib.parse.urlencode(given) if given else ""


def _key(given: str | None) -> str:
    """What names a command in a header, which has few characters; any other id stands there by its hash.

    So do those that a header would change: it drops spaces at the ends, and takes apart what begins with a quote.
    """
    if given is None or given == "":
        return uuid.uuid4().hex
    if not isinstance(given, str):
        raise TypeError(f"an id must be text, not {given!r}")
    is_plain = all(" " <= letter <= "~" for letter in given)
    is_whole = given == given.strip() and given[0] != '"' and len(given.encode(errors="replace")) <= 256
    if is_plain and is_whole:
        return given
    return "sha256-" + hashlib.sha256(given.encode(errors="surrogatepass")).hexdigest()


def _instant(time: str | datetime.datetime | None) -> str | None:
    """A time as hubs read it. A text that Python prints for one is a time, too."""
    if isinstance(time, str):
        with contextlib.suppress(ValueError):
            read = datetime.datetime.fromisoformat(time)
            return time if read.tzinfo is None else read.isoformat(timespec="milliseconds")
        return time
    if time is not None and getattr(time, "tzinfo", None) is None:
        raise ValueError(f"{time} must say its time zone, as datetime.now(timezone.utc) does")
    return None if time is None else time.isoformat(timespec="milliseconds")


def _with_instants(task: dict[str, Any]) -> dict[str, JSON]:
    """A task's fields with its times as hubs read them."""
    return task | {name: _instant(task[name]) for name in ["not_before", "deadline"] if name in task}


def _shortened(text: str, bytes: int) -> str:
    return text.encode(errors="replace")[:bytes].decode(errors="ignore")


def _haste(error: BaseException) -> dict[str, float]:
    """How long a hub may take to get back what an exception has left behind. Nobody waits for a hub that has been
    waited for, or to get out of a program."""
    is_patient = isinstance(error, Exception) and not isinstance(error, Unreachable)
    return {} if is_patient else {"patience": _LAST_WAIT, "timeout": _LAST_WAIT}


def _may_pass(error: HubError | Unreachable) -> bool:
    """Whether the same request may be answered later. Who is not the hub cannot say that something is over."""
    return isinstance(error, (NotTheHub, Unreachable)) or error.status in (408, 429) or error.status >= 500


def _is_from_handler(error: BaseException) -> bool:
    """Whether a signal's handler raised it. Then it is meant for the caller, also where it is a TimeoutError."""
    handlers = {_code(signal.getsignal(number)) for number in signal.valid_signals()}
    return any(frame.f_code in handlers for frame, _ in traceback.walk_tb(error.__traceback__))


def _code(handler: object) -> types.CodeType | None:
    """What runs when a handler is called. One that is no function has no code of its own."""
    while isinstance(handler, functools.partial):
        handler = handler.func
    runs = handler if hasattr(handler, "__code__") or not callable(handler) else type(handler).__call__
    return getattr(runs, "__code__", None)


def _clocks() -> tuple[float, float]:
    return time.monotonic(), time.time()
