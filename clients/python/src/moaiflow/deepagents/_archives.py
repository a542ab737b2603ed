"""The files in which deepagents itself saves what it takes out of a model's context."""

from __future__ import annotations

import re

from .._core.errors import _log
from .._files.errors import FileError

# `CompositeBackend.artifacts_root` can put these folders below any other.
_TOOL_RESULT = re.compile(r"(^|/)large_tool_results/[^/]+$")
_HISTORY = re.compile(r"(^|/)conversation_history/.")


def is_tool_result(path: str) -> bool:
    return _TOOL_RESULT.search(path) is not None


def is_archive(path: str) -> bool:
    return is_tool_result(path) or _HISTORY.search(path) is not None


def report_failure(path: str, error: FileError) -> None:
    """deepagents continues after such a failure. For a tool result, it logs nothing."""
    consequence = "the model gets the whole result" if is_tool_result(path) else "the archive lacks these messages"
    _log.error("could not save %s, so %s: %s", path, consequence, error)
