"""Lets a program keep working with a hub that rejects the fields which the client adds by itself."""

from __future__ import annotations

import functools

from ._errors import HubError, _log
from ._models import JSON

# The consequence of omitting each field.
_AUTOMATIC_FIELDS = {
    "scope": "locks do not exclude the same agent's other handlers",
    "separate_files": "one worker can run tasks with the same files at once",
    "trace_context": "traces do not reach the handlers",
}


def _for_older_hub(body: dict[str, JSON], error: HubError) -> dict[str, JSON] | None:
    """Returns the body without the field that the hub does not know, or None if the error has another cause."""
    name = (error.field or "").rpartition("/")[2]
    if name not in _AUTOMATIC_FIELDS or "no such field" not in error.detail:
        return None
    _warn_of_older_hub(name)

    def without_field(fields: dict[str, JSON]) -> dict[str, JSON]:
        return {key: value for key, value in fields.items() if key != name}

    return body | {"tasks": list(map(without_field, body["tasks"]))} if "tasks" in body else without_field(body)


@functools.cache
def _warn_of_older_hub(name: str) -> None:
    _log.warning("the hub does not know the field %s, so %s; upgrade the hub", name, _AUTOMATIC_FIELDS[name])
