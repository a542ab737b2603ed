"""Text from other agents does not reach a log or a terminal as control or bidirectional characters."""

import logging
import pickle
import traceback
from collections.abc import Iterator
from dataclasses import dataclass
from logging.handlers import BufferingHandler

import pytest
from moaiflow import EditRejected, HubError, InvalidDocument, TaskNotCompleted, Unreachable
from moaiflow._core.printable import _printable_lines
from moaiflow._records.blobs import StorageError
from moaiflow._typed.model_types import _ModelType

HOSTILE = "é\x1b[31m\x9b\x7f\r\n\u202e\u2066\u200f\u2028\udc9b👩\u200d💻"
ESCAPED = r"é\u001b[31m\u009b\u007f\r\n\u202e\u2066\u200f\u2028\udc9b" + "👩\u200d💻"
LOG = logging.getLogger("moaiflow")


@dataclass
class Scores:
    points: dict[str, int]


@pytest.fixture
def records() -> Iterator[list[logging.LogRecord]]:
    handler = BufferingHandler(100)
    LOG.addHandler(handler)
    yield handler.buffer
    LOG.removeHandler(handler)


def test_a_warning_keeps_only_its_own_line_breaks(records: list[logging.LogRecord]) -> None:
    LOG.warning(_printable_lines("100%", HOSTILE))
    assert [record.getMessage() for record in records] == [f"100%\n{ESCAPED}"]


def test_a_warning_is_escaped(records: list[logging.LogRecord]) -> None:
    LOG.warning("an edit of %s was lost: 100%%", HOSTILE)
    assert [record.getMessage() for record in records] == [f"an edit of {ESCAPED} was lost: 100%"]


def test_a_logged_traceback_is_escaped_and_keeps_its_lines(records: list[logging.LogRecord]) -> None:
    LOG.warning("task 1 failed", exc_info=ValueError("\x1b[31m\u202e"))
    assert logging.Formatter().format(records[0]) == "task 1 failed\nValueError: \\u001b[31m\\u202e"


def test_a_harmless_record_keeps_its_arguments_and_exception(records: list[logging.LogRecord]) -> None:
    error = ValueError("é")
    LOG.warning("task %d failed", 1, exc_info=error)
    assert [(record.args, record.exc_info) for record in records] == [((1,), (ValueError, error, None))]


@pytest.mark.parametrize("error", [
    HubError(409, {"code": "reserved", "detail": HOSTILE}),
    EditRejected("merge_conflict", HOSTILE, []),
    InvalidDocument(HOSTILE, "k", None),
    TaskNotCompleted({"id": "1", "state": "dead", "failures": [{"reason": HOSTILE}]}),
    Unreachable(HOSTILE),
    StorageError(HOSTILE),
], ids=lambda error: type(error).__name__)
def test_the_message_of_an_error_is_escaped(error: Exception) -> None:
    assert ESCAPED in str(error)
    assert str(pickle.loads(pickle.dumps(error))) == str(error)
    assert getattr(error, "detail", HOSTILE) == HOSTILE


def test_the_traceback_of_an_invalid_document_has_no_raw_field_name() -> None:
    with pytest.raises(InvalidDocument) as raised:
        _ModelType("k", Scores).read({"points": {"\x1b[31m": "many"}})
    assert "\x1b" not in "".join(traceback.format_exception(raised.value))
