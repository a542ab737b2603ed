"""An agent that streams a note for each new to-do into the text that a person is editing in index.html."""

import os
import sys
import time
from collections.abc import Iterator
from typing import Any

from moaiflow import Hub

ADVICE = "start with the smallest version that works, show it to one customer, and write down what they ask for."


def tokens() -> Iterator[str]:
    """Replace this with a model's stream."""
    for word in ADVICE.split():
        time.sleep(0.1)
        yield f" {word}"


def write_note(plan: Any, todo: dict[str, Any]) -> None:
    plan.append_text("/notes", f"\n\n{todo['text']}:", new_run=True)
    for token in tokens():
        plan.append_text("/notes", token)
    with plan.edit() as draft:
        for each in draft.value["todos"]:
            if each["id"] == todo["id"] and each["status"] == "new":
                each["status"] = "drafted"


def main(url: str) -> None:
    me = Hub(url, token=os.environ.get("MOAI_FLOW_TOKEN")).swarm().join("writer")
    with me.state.copy("plan") as plan:

        def write_notes() -> None:
            while todo := next((each for each in plan.value.get("todos", []) if each["status"] == "new"), None):
                write_note(plan, todo)

        changes = plan.changes()
        print("waiting for to-dos", flush=True)
        write_notes()
        for _ in changes:
            write_notes()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: writer.py HUB")
    main(sys.argv[1])
