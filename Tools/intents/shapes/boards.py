"""JSON values: boards whose cards move between columns."""

from ..readers import read_value
from ..tree import PARENT, Kind, Node, Shape, Slot, Version
from ..words import ACTIONS, NUMBERS, PEOPLE, SUBJECTS, words

CARD = Kind("card", SUBJECTS, {"action": ACTIONS, "owner": PEOPLE, "hours": NUMBERS})
COLUMN = Kind(
    "column",
    words("Backlog Blocked Doing Done Icebox Inbox Next Ready Review Shipped Triage Waiting"),
    slots={"cards": Slot([CARD], 1, 4)},
    operations=PARENT,
)
BOARD = Kind("board", slots={"columns": Slot([COLUMN], 2, 4)})


def render_card(card: Node) -> dict[str, Version]:
    return {"title": card.fill("{action} the {name}"), "owner": card.fields["owner"], "hours": card.fields["hours"]}


def render_with_ids(root: Node) -> Version:
    columns = [
        {
            "id": column.id,
            "name": column.fields["name"],
            "cards": [{"id": card.id, **render_card(card)} for card in column["cards"]],
        }
        for column in root["columns"]
    ]
    return {"title": "Sprint", "columns": columns}


def render_without_ids(root: Node) -> Version:
    columns = [{"name": each.fields["name"], "cards": [*map(render_card, each["cards"])]} for each in root["columns"]]
    return {"title": "Sprint", "columns": columns}


BOARD_WITH_IDS = Shape("board-with-ids", None, BOARD, render_with_ids, read_value)
BOARD_WITHOUT_IDS = Shape("board-without-ids", None, BOARD, render_without_ids, read_value)
