"""Document writes of models, which keep the fields of their base that the models do not know."""

from __future__ import annotations

import json
import os
import re
import threading
from collections.abc import Iterable, Iterator, Mapping

from .._core.encoding import _encode_json
from .._core.models import JSON
from .._diffs.paths import _PATH_SYNTAX, _parse_path, _part_at
from .unknown_fields import _has_model, _keep_unknown_fields

# A base that names a stored value starts with its revision. A cursor or a revision is its own position.
_STORED_BASE = re.compile(r"r(\d+)-.*|((?:[0-9a-f]{16}-)?\d+)")
# The limits for the sent values that a process remembers. A base that needs a forgotten one keeps no unknown fields.
_MAX_SENT_VALUES = 1024
_MAX_SENT_BYTES = 16 << 20


class _TypedWrite(dict[str, JSON]):
    """A write that has models. It waits for the value of its base, unless the caller had that."""

    # The write before its models were converted. None once the unknown fields are in place.
    source: Mapping[str, JSON] | None = None

    @property
    def base_position(self) -> str | None:
        """The position at which the key had the value of the base. None if the write needs or has no such value."""
        match = _STORED_BASE.fullmatch(str(self.get("base") or self.get("if_revision") or ""))
        return None if self.source is None or match is None else match[1] or match[2]

    def is_based_on_check(self, checks: Iterable[JSON]) -> bool:
        """Whether a check of its key stands in for a base, so that the write replaces the stored value."""
        return self.source is not None and self.get("base") is None and any(
            isinstance(each, Mapping) and "check" in each and each.get("state_key") == self.get("state_key")
            for each in checks)

    def keep_unknown_fields(self, base_value: JSON) -> None:
        """Without a base value, only the edits that have an `old` value keep them."""
        if self.source is not None:
            for source, encoded, earlier in _written_parts(self.source, self, base_value):
                _keep_unknown_fields(source, encoded, earlier, is_merge="edits" not in self.source)
        if base_value is not None:
            self.source = None


def _typed_write(source: Mapping[str, JSON], fields: dict[str, JSON], base_value: JSON) -> dict[str, JSON]:
    """`fields` is `source` with its models converted. `base_value` is None if it is not known."""
    if not any(_has_model(part) for part, _, _ in _written_parts(source, fields, None)):
        return fields
    write = _TypedWrite(fields)
    write.source = source
    if base_value is None and isinstance(base := fields.get("base"), str):
        base_value = _SENT_VALUES.get(base)
    write.keep_unknown_fields(base_value)
    return write


def _written_parts(
    source: Mapping[str, JSON], fields: Mapping[str, JSON], base_value: JSON
) -> Iterator[tuple[object, JSON, JSON]]:
    """Yields each value that the write stores, its JSON, and the value that it replaces."""
    for name in ("merge", "written"):
        if name in source:
            yield source[name], fields[name], base_value
    edits = source.get("edits")
    has_shifted = False
    for index, edit in enumerate(edits if isinstance(edits, (list, tuple)) else ()):
        if not isinstance(edit, dict) or not _PATH_SYNTAX.fullmatch(str(edit.get("path"))):
            continue
        if edit.get("op") == "set" and "value" in edit:
            path = _parse_path(edit["path"])
            is_in_doubt = has_shifted and any(map(str.isdigit, path))
            encoded = fields["edits"][index]
            replaced = encoded.get("old", None if is_in_doubt else _part_at(base_value, path))
            yield edit["value"], encoded["value"], replaced
        has_shifted = has_shifted or edit.get("op") in ("insert", "move", "remove")


class _SentValues:
    """The values of the latest typed writes, by the bases that the hub has returned. A base has its value's hash."""

    def __init__(self) -> None:
        self._values: dict[str, bytes] = {}
        self._bytes = 0
        self._lock = threading.Lock()

    def get(self, base: str) -> JSON:
        encoded = self._values.get(base)
        return None if encoded is None else json.loads(encoded)

    def add(self, writes: Iterable[JSON] | None, outcomes: Iterable[Mapping[str, JSON]]) -> None:
        typed = {each["state_key"]: each for each in writes or () if isinstance(each, _TypedWrite) and "merge" in each}
        for outcome in outcomes if typed else ():
            if outcome["state_key"] in typed and (base := outcome.get("base")):
                self._add(base, _encode_json(typed[outcome["state_key"]]["merge"]))

    def _add(self, base: str, encoded: bytes) -> None:
        with self._lock:
            self._bytes += len(encoded) - len(self._values.pop(base, b""))
            self._values[base] = encoded
            while len(self._values) > _MAX_SENT_VALUES or self._bytes > _MAX_SENT_BYTES:
                self._bytes -= len(self._values.pop(next(iter(self._values))))


_SENT_VALUES = _SentValues()
if hasattr(os, "register_at_fork"):
    # A fork can copy the lock while another thread holds it.
    os.register_at_fork(after_in_child=lambda: setattr(_SENT_VALUES, "_lock", threading.Lock()))
