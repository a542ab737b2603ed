"""Texts without an extension: a list of code owners under comments, and indented meeting minutes."""

from ..readers import read_lines
from ..tree import PARENT, Kind, Node, Shape, Slot
from ..words import ACTIONS, PEOPLE, PERIODS, SUBJECTS, TOPICS

RULE = Kind("rule", SUBJECTS, {"owner": PEOPLE})
GROUP = Kind("group", TOPICS, slots={"rules": Slot([RULE], 2, 4)}, operations=PARENT)


def render_owners(root: Node) -> str:
    return "\n".join(
        group.fill("# {name}\n") + "".join(rule.fill("/src/{name}/ @{owner}\n") for rule in group["rules"])
        for group in root["groups"]
    )


OWNERS = Shape("owners", None, Kind("owners", slots={"groups": Slot([GROUP], 2, 4)}), render_owners, read_lines)

DECISION = Kind("decision", SUBJECTS, {"action": ACTIONS, "period": PERIODS})
FOLLOW_UP = Kind("follow-up", SUBJECTS, {"owner": PEOPLE, "action": ACTIONS})
TOPIC = Kind("topic", TOPICS, slots={"notes": Slot([DECISION, FOLLOW_UP], 2, 4)}, operations=PARENT)


def render_minutes(root: Node) -> str:
    templates = {
        DECISION: "    We agreed to {action} the {name} {period}.\n",
        FOLLOW_UP: "    Follow-up for {owner}:\n        {action} the {name} by Friday\n",
    }
    topics = [
        topic.fill("{name}:\n") + "".join(note.fill(templates[note.kind]) for note in topic["notes"])
        for topic in root["topics"]
    ]
    return "\n".join(["Weekly meeting\n", *topics])


MINUTES = Shape("minutes", None, Kind("minutes", slots={"topics": Slot([TOPIC], 2, 3)}), render_minutes, read_lines)
