"""An editor's settings in JSON, with comments and with arrays that fit on one line."""

from collections.abc import Iterable
from textwrap import indent

from ..readers import read_json_file
from ..tree import KEY, PARENT, Kind, Node, Operation, Shape, Slot
from ..words import ACTIONS, COMPONENTS, NUMBERS, PEOPLE, STAGES, SUBJECTS, words

SETTING = Kind("setting", words("fontSize maxTabs ruler tabSize zoom"), {"value": NUMBERS}, operations=KEY, is_key=True)
WATCHED = Kind("watched folder", SUBJECTS)
# An option is two items of its array. After a move or a removal, the array would not show which items belong together.
OPTION = Kind("option", SUBJECTS, {"stage": STAGES}, operations=Operation.ADD | Operation.CHANGE)
TASK = Kind(
    "task",
    COMPONENTS,
    {"owner": PEOPLE, "action": ACTIONS},
    {"options": Slot([OPTION], 1, 2), "watched": Slot([WATCHED], 1, 3)},
    PARENT,
)
SETTINGS = Kind("settings", slots={"settings": Slot([SETTING], 2, 3), "tasks": Slot([TASK], 2, 3)})


def block(opening: str, members: Iterable[str], closing: str) -> str:
    return "\n".join([opening, indent(",\n".join(members), "  "), closing])


def render_task(task: Node) -> str:
    options = ", ".join(option.fill('"--set", "{name}={stage}"') for option in task["options"])
    watched = ", ".join(folder.fill('"src/{name}"') for folder in task["watched"])
    members = [
        '"type": "shell"',
        task.fill('"label": "{name}"'),
        task.fill('// Maintained by {owner}.\n"command": "{action}"'),
        f'"args": [{options}]',
        f'"watch": [{watched}]',
    ]
    return block("{", members, "}")


def render(root: Node) -> str:
    members = [
        '// Shared by the whole team.\n"version": 2.0',
        block('"editor": {', (setting.fill('"{name}": {value}') for setting in root["settings"]), "}"),
        block('"tasks": [', map(render_task, root["tasks"]), "]"),
    ]
    return block("{", members, "}") + "\n"


JSON_FILE = Shape("json-file", "json", SETTINGS, render, read_json_file)
