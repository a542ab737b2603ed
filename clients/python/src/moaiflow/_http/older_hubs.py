"""Handles older hubs: omits the fields that the client adds by itself, and says when a call needs an upgrade."""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Iterable, Iterator

from .._core.encoding import _is_document_write
from .._core.errors import HubError, NotTheHub, _log
from .._core.models import JSON
from .._core.numeric_strings import _AutomaticOption

# The consequence of omitting each field.
_AUTOMATIC_FIELDS = {
    "same_change": "two equal additions to a Decimal or a timedelta can count once",
    "scope": "locks do not exclude the same agent's other handlers",
    "separate_files": "one worker can run tasks with the same files at once",
    "task": "questions and proposals do not record their handler's task",
    "trace_context": "traces do not reach the handlers",
}
# The query parameters and the fields of a write that came with documents.
_DOCUMENT_FIELD = re.compile(r"/(as|path)|.*/writes/\d+/(base_value|edits|keep|merge|prefer|same_change)")

# The fields that came with transactions.
_CHECK_FIELD = re.compile(r".*/(checks?|change_hash)")


def _for_older_hub(body: dict[str, JSON], error: HubError) -> dict[str, JSON] | None:
    """Returns the body without the field that the hub does not know, or None if the error has another cause."""
    name = (error.field or "").rpartition("/")[2]
    if name == "same_change":
        reduced: dict[str, JSON] = _without_automatic_options(body)
        if reduced == body or "no such field" in error.detail:
            return None
        _warn_of_older_hub(name)
        return reduced
    if name not in _AUTOMATIC_FIELDS or "no such field" not in error.detail:
        return None
    if name == "task" and not isinstance(body.get(name), _AutomaticOption):
        return None
    _warn_of_older_hub(name)

    def without_field(fields: dict[str, JSON]) -> dict[str, JSON]:
        return {key: value for key, value in fields.items() if key != name}

    return body | {"tasks": list(map(without_field, body["tasks"]))} if "tasks" in body else without_field(body)


def _without_automatic_options(fields: JSON) -> JSON:
    """Also looks into the writes of a batch or a completion."""
    if not isinstance(fields, dict):
        return fields
    return {
        name: list(map(_without_automatic_options, value)) if name in ("completions", "writes") else value
        for name, value in fields.items() if not isinstance(value, _AutomaticOption)}


@functools.cache
def _warn_of_older_hub(name: str) -> None:
    unknown = "numeric_strings in the field same_change" if name == "same_change" else f"the field {name}"
    _log.warning("the hub does not know %s, so %s; upgrade the hub", unknown, _AUTOMATIC_FIELDS[name])


@contextlib.contextmanager
def _needing_documents(writes: Iterable[JSON] | None = None) -> Iterator[None]:
    """Says what to do if the hub does not know a route or field of documents.

    If the request carries `writes`, it needs documents only if one of them is a document write.
    """
    try:
        yield
    except HubError as error:
        is_new_field = _DOCUMENT_FIELD.fullmatch(error.field or "") and "no such " in error.detail
        is_new = is_new_field or _is_unknown_route(error)
        if not is_new or not (writes is None or any(map(_is_document_write, writes))):
            raise
        problem = error.problem | {"detail": "the hub does not support documents; upgrade the hub"}
        raise HubError(error.status, problem, error.request) from error


@contextlib.contextmanager
def _needing_copies() -> Iterator[None]:
    """Says what to do if the hub does not know the routes of synchronized copies, or one of their newer fields."""
    try:
        yield
    except HubError as error:
        if not (_is_unknown_route(error) or (error.field in ("/all", "/version") and "no such " in error.detail)):
            raise
        detail = "the hub is too old for this client's synchronized copies; upgrade the hub"
        raise HubError(error.status, error.problem | {"detail": detail}, error.request) from error


@contextlib.contextmanager
def _needing_transactions(*, is_new_route: bool = False) -> Iterator[None]:
    """Says what to do if the hub does not know checks, or the request's route."""
    try:
        yield
    except HubError as error:
        is_new_field = _CHECK_FIELD.fullmatch(error.field or "") and "no such " in error.detail
        lacks_route = _is_unknown_route(error) or (error.status == 405 and not isinstance(error, NotTheHub))
        if not (is_new_field or (is_new_route and lacks_route)):
            raise
        detail = "the hub is too old for transactions and checks; upgrade the hub"
        raise HubError(error.status, error.problem | {"detail": detail}, error.request) from error


@contextlib.contextmanager
def _needing_collections() -> Iterator[None]:
    try:
        yield
    except HubError as error:
        if not _is_unknown_route(error):
            raise
        detail = "the hub is too old for collections; upgrade the hub"
        raise HubError(error.status, error.problem | {"detail": detail}, error.request) from error


@contextlib.contextmanager
def _needing_undo() -> Iterator[None]:
    try:
        yield
    except HubError as error:
        if error.field not in ("/last", "/state_key") or "no such field" not in error.detail:
            raise
        detail = "the hub is too old for undo and redo; upgrade the hub"
        raise HubError(error.status, error.problem | {"detail": detail}, error.request) from error


@contextlib.contextmanager
def _needing_followers() -> Iterator[None]:
    try:
        yield
    except HubError as error:
        if error.field != "/with_followers" or "no such field" not in error.detail:
            raise
        detail = "the hub is too old for with_followers; upgrade the hub, or settle each edit by itself"
        raise HubError(error.status, error.problem | {"detail": detail}, error.request) from error


@contextlib.contextmanager
def _needing_policy_route() -> Iterator[None]:
    try:
        yield
    except HubError as error:
        if not _is_unknown_route(error):
            raise
        detail = "the hub is too old to change one policy; upgrade the hub, or pass all policies to create_swarm"
        raise HubError(error.status, error.problem | {"detail": detail}, error.request) from error


def _is_unknown_route(error: HubError) -> bool:
    return error.code == "not_found" and error.detail.startswith("there is no /v1/")
