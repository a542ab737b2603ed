"""The shapes of document, by name. To add one, declare its kinds of node, render them, and list the shape here."""

from .boards import BOARD_WITH_IDS, BOARD_WITHOUT_IDS
from .code import PYTHON, TYPESCRIPT
from .json_file import JSON_FILE
from .line_ends import with_crlf
from .markdown import CHANGELOG, CHECKLIST, HANDBOOK
from .plain_text import MINUTES, OWNERS
from .pyproject import PYPROJECT
from .workflow import WORKFLOW

SHAPES = {
    shape.name: shape
    for shape in (
        HANDBOOK,
        CHECKLIST,
        CHANGELOG,
        WORKFLOW,
        PYPROJECT,
        PYTHON,
        TYPESCRIPT,
        JSON_FILE,
        BOARD_WITH_IDS,
        BOARD_WITHOUT_IDS,
        OWNERS,
        MINUTES,
        with_crlf(HANDBOOK),
        with_crlf(WORKFLOW),
        with_crlf(JSON_FILE),
    )
}
