"""The failures that a model can correct, and the wording of merge conflicts."""

from __future__ import annotations

import json

from moaiflow import MergeConflict

from ..types import Conflict

# More conflicts would fill the model's context, and it has to read the file again anyway.
_SHOWN_CONFLICTS = 5


class FileError(Exception):
    """An operation was refused. The message tells a model what to do next."""


class InvalidPath(FileError):
    """A path is malformed, or leaves the root."""


class NotFound(FileError):
    def __init__(self, path: str) -> None:
        super().__init__(f"File {path} not found. List its folder to see whether it was renamed or deleted.")


class IsFolder(FileError):
    def __init__(self, path: str) -> None:
        super().__init__(f"{path} is a folder. Give the path of a file.")


def conflict_error(path: str, error: MergeConflict) -> FileError:
    lines = [f"{path} was not changed, because your change conflicts with an edit made since you read the file."]
    lines += map(_describe, error.conflicts[:_SHOWN_CONFLICTS])
    if error.conflict_count > _SHOWN_CONFLICTS:
        lines.append(f"The first {_SHOWN_CONFLICTS} of {error.conflict_count} conflicts are shown.")
    lines.append("Read the file again, and make your change to its current text.")
    return FileError("\n".join(lines))


def _describe(conflict: Conflict) -> str:
    place = f"Line {conflict['line']}" if "line" in conflict else "The whole file"
    author = conflict.get("agent_id", "another agent")
    if conflict["reason"] == "same_change":
        return f"{place}: {author} has already made the same change."
    if conflict["reason"] == "too_complex":
        return f"{place}: your version and the one by {author} differ in too many places to merge."
    stored = conflict.get("stored")
    if conflict["reason"] == "moved" and stored and stored == conflict.get("base"):
        return f"{place}: {author} moved {quoted(stored)} here."
    if "line" in conflict and _is_within_line(conflict):
        return f"{place}: {author} {_describe_words(conflict.get('base'), stored)}."
    if not stored:
        return f"{place}: {author} removed it."
    if conflict["path"] or not isinstance(stored, str):
        return f"{place}: {author} replaced it."
    if conflict.get("base") == "":
        return f"{place}: {author} added {quoted(stored)}."
    return f"{place}: {author} changed it to {quoted(stored)}."


def _is_within_line(conflict: Conflict) -> bool:
    """Whether the conflict has only the words that collided."""
    versions = [conflict.get(name, "") for name in ("base", "stored", "written")]
    return all(isinstance(text, str) and "\n" not in text for text in versions) and any(versions[:2])


def _describe_words(base: str | None, stored: str | None) -> str:
    if not stored:
        return f"removed {quoted(base)}"
    return f"changed {quoted(base)} to {quoted(stored)}" if base else f"added {quoted(stored)} at the same place"


def quoted(text: object) -> str:
    """Another agent's text stays on one line and within quotes, so that it cannot pass for the tool's own words."""
    return json.dumps(text, ensure_ascii=False)
