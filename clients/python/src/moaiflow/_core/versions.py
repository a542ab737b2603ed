"""The inputs and results of conflict resolution."""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from dataclasses import dataclass, field

from ..types import CRDTType, ResolvedVersion
from .encoding import _timestamp, _without_none
from .models import JSON


@dataclass(frozen=True)
class StateVersion:
    """One agent's version of a key, for `Hub.resolve` and `Hub.conflicts`."""

    key: str
    value: JSON
    agent: str
    version: int
    # Needs a time zone. The hub compares milliseconds.
    timestamp: datetime.datetime
    # The number of each agent's writes that this version has seen.
    vector_clock: dict[str, int] | None = None
    # Without a type, the `crdt` strategy infers it from the values.
    crdt_type: CRDTType | None = None
    # Orders versions with the same timestamp.
    logical: int | None = field(default=None, repr=False)
    metadata: dict[str, JSON] | None = field(default=None, repr=False)
    # In a result, each agent's contribution. A later merge needs it unchanged.
    crdt_state: JSON = field(default=None, repr=False)

    @staticmethod
    def _from_json(key: str, body: Mapping[str, JSON]) -> StateVersion:
        # Python 3.10 does not parse "Z".
        timestamp = datetime.datetime.fromisoformat(body["timestamp"].replace("Z", "+00:00"))
        return StateVersion(
            key, body["value"], body["agent_id"], body["version"], timestamp, body.get("vector_clock"),
            body.get("crdt_type"), body.get("logical"), body.get("metadata"), body.get("crdt_state"))


@dataclass(frozen=True)
class Discarded:
    """A version that lost a conflict, and the rule that decided it, such as `timestamp`."""

    agent: str
    version: int
    rule: str


@dataclass(frozen=True)
class Resolution:
    """The result of `Hub.resolve`. To merge more versions later, include `version` in the input, unchanged."""

    value: JSON
    version: StateVersion
    # The concurrent versions that the `vector` strategy keeps beside the value.
    siblings: list[StateVersion]
    discarded: list[Discarded]

    @staticmethod
    def _from_json(body: ResolvedVersion) -> Resolution:
        key = body["state_key"]
        siblings = [StateVersion._from_json(key, sibling) for sibling in body.get("siblings", [])]
        losers = body.get("metadata", {}).get("discarded", [])
        discarded = [Discarded(loser["agent_id"], loser["version"], loser["rule"]) for loser in losers]
        return Resolution(body["value"], StateVersion._from_json(key, body), siblings, discarded)


def _version_fields(version: StateVersion | Mapping[str, JSON]) -> dict[str, JSON]:
    """A version with the field names of the HTTP API."""
    if isinstance(version, StateVersion):
        fields = _without_none(**vars(version)) | {"value": version.value}
    elif isinstance(version, Mapping):
        fields = dict(version)
    else:
        raise TypeError(f"a version must be a StateVersion or a dict, such as a result's `version`, not {version!r}")
    for name, wire_name in [("key", "state_key"), ("agent", "agent_id")]:
        if name in fields and wire_name not in fields:
            fields[wire_name] = fields.pop(name)
    if isinstance(fields.get("timestamp"), datetime.datetime):
        fields["timestamp"] = _timestamp(fields["timestamp"])
    return fields
