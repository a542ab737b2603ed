"""A worker that shares a counter and a map with other workers, which can be written in any language.

    moai-flow serve --data swarm-data &
    pip install ./clients/python
    python3 Examples/Python/worker.py http://127.0.0.1:8420 bob 5 5

This does 5 pieces of work, then waits until all workers together have done 5. To make two workers wait for each
other, start both with `5 10`. For a worker that processes the task queue, see docs/work/Workers.md.
"""

import os
import sys

from moaiflow import Hub


def main(url: str, name: str, pieces: int, total: int) -> None:
    swarm = Hub(url, token=os.environ.get("MOAI_FLOW_TOKEN")).swarm()
    me = swarm.join(name)
    for piece in range(pieces):
        # Each worker sets its own fields and increments the same counter, without locks or lost updates. If the hub
        # restarts, the client retries.
        me.state.put("results", f"{name}-{piece}", piece * piece)
        me.state.increment("done")
    for _ in swarm.state.follow(prefix="done"):
        if swarm.state.value("done", 0) >= total:
            break
    print(f"{name}: {len(swarm.state.value('results', {}))} results")


if __name__ == "__main__":
    if len(sys.argv) != 5:
        sys.exit("usage: worker.py HUB NAME PIECES TOTAL")
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4]))
