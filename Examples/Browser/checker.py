"""An agent that ticks each to-do of index.html once writer.py has drafted its note."""

import os
import sys

from moaiflow import Hub


def main(url: str) -> None:
    me = Hub(url, token=os.environ.get("MOAI_FLOW_TOKEN")).swarm().join("checker")
    with me.state.copy("plan") as plan:

        def tick_todos() -> None:
            with plan.edit() as draft:
                for todo in draft.value.get("todos", []):
                    if todo["status"] == "drafted":
                        todo["status"] = "done"

        changes = plan.changes()
        tick_todos()
        print("waiting for drafts", flush=True)
        for _ in changes:
            tick_todos()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: checker.py HUB")
    main(sys.argv[1])
