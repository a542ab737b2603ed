"""Moves a copy's steps and foreign steps past each other (docs/internals/CopyProtocol.md, "Moving a step")."""

from __future__ import annotations

from collections.abc import Sequence

from .patches import _Step
from .text_steps import _utf8_length


class _Collision(Exception):
    """Two steps change the same part, so only the hub can merge them."""

    def __init__(self, contested_text: str | None = None) -> None:
        super().__init__()
        # The path of the text, if the steps collide with a removal.
        self.contested_text = contested_text


def _move_past(local: Sequence[_Step], foreign: _Step) -> tuple[list[_Step], _Step | None]:
    """Both apply to one value. Returns `local` as it applies after `foreign`, and the reverse. Raises _Collision.

    The foreign step becomes None if `local` removes all that it removes.
    """
    moved = []
    rest: _Step | None = foreign
    for step in local:
        if rest is not None:
            step, rest = _move_steps(step, rest)
        moved.append(step)
    return moved, rest


def _moved_patch(local: list[_Step], foreign: Sequence[_Step]) -> list[_Step] | None:
    """Returns `local` as it applies after `foreign`, or None if steps collide."""
    try:
        for step in foreign:
            local, _ = _move_past(local, step)
    except _Collision:
        return None
    return local


def _move_steps(local: _Step, foreign: _Step) -> tuple[_Step, _Step | None]:
    if local["path"] == foreign["path"]:
        return _move_ranges(local, foreign)
    if local["path"].startswith(foreign["path"] + "/"):
        return _move_below(local, foreign), foreign
    if foreign["path"].startswith(local["path"] + "/"):
        return local, _move_below(foreign, local)
    return local, foreign


def _move_ranges(local: _Step, foreign: _Step) -> tuple[_Step, _Step | None]:
    position = "at" if "at" in local else "index"
    if position not in local or position not in foreign:
        raise _Collision
    length = _utf8_length if position == "at" else len
    local_length, foreign_length = length(local["old"]), length(foreign["old"])
    is_local_first = local[position] + local_length <= foreign[position]
    is_foreign_first = foreign[position] + foreign_length <= local[position]
    if position == "at":
        shared = min(local["at"] + local_length, foreign["at"] + foreign_length) - max(local["at"], foreign["at"])
        if shared > 0 and not foreign["new"] and (not local["new"] or shared == local_length == foreign_length):
            rest = _without_shared(foreign, local["at"], shared)
            return _without_shared(local, foreign["at"], shared) | {"contested": True}, rest if rest["old"] else None
        if shared >= 0 and foreign["new"] and _is_contest(local, foreign):
            raise _Collision(local["path"])
    if is_local_first and (not is_foreign_first or local.get("continues")):
        return local, foreign | {position: foreign[position] + length(local["new"]) - local_length}
    if is_foreign_first:
        return local | {position: local[position] + length(foreign["new"]) - foreign_length}, foreign
    raise _Collision(local["path"] if position == "at" and local_length and foreign_length else None)


def _without_shared(step: _Step, other_start: int, shared: int) -> _Step:
    old = step["old"].encode()
    start = max(0, other_start - step["at"])
    return step | {"at": min(step["at"], other_start), "old": (old[:start] + old[start + shared:]).decode()}


def _is_contest(local: _Step, foreign: _Step) -> bool:
    """Whether the authors may be replacing the same characters, which they have both removed."""
    return bool(local.get("contested") or (foreign.get("contested") and local.get("continues") and local["new"]))


def _move_below(step: _Step, above: _Step) -> _Step:
    segment, slash, rest = step["path"][len(above["path"]) + 1:].partition("/")
    if "index" not in above or not segment.isdecimal():
        raise _Collision
    index = int(segment)
    if index < above["index"]:
        return step
    if index < above["index"] + len(above["old"]):
        raise _Collision
    return step | {"path": f"{above['path']}/{index + len(above['new']) - len(above['old'])}{slash}{rest}"}
