"""Two agents do a job through the tools of the Model Context Protocol alone, and are killed at random steps, as is
their hub.

An agent here has no memory: whatever it does next follows from what `catch_up` and the lists tell it. So its successor,
which begins with nothing, goes on where it was. At the end each task was done once, each message was heard, and what
they voted for happened once.

    python3 Tests/MCP/mcp_job.py --binary .build/debug/moai-flow --rounds 20 --seed 1
"""

import argparse
import collections
import random
import threading
import time

from mcp_stdio import Died, Server, kill_hub
from scratch_folder import ScratchFolder

TASKS = 10
AGENTS = ("ann", "bob")
#: Where somebody may die; most often where a task is in his hands.
STEPS = (
    "catch_up", "propose", "proposals_list", "read_inbox", "state_update", "task_add", "task_list", "vote",
) + 4 * ("task_claim", "task_complete")
#: Milliseconds for which a task is held: so long the other one waits for one that does not come back.
LEASE = 1_000


class Agent:
    def __init__(self, name, server, tally, failures):
        self.tally = tally
        self.failures = failures
        self.name = name
        self.other = AGENTS[1 - AGENTS.index(name)]
        self.server = server

    def call(self, tool, **arguments):
        answer, is_error = self.server.call(tool, **arguments)
        if is_error:
            raise AssertionError(f"{self.name}: {tool} {arguments}: {answer}")
        return answer

    def work(self):
        """Until the job is done."""
        self.catch_up()
        if self.name == "ann":
            self.share_out()
        while not self.is_decided() and not self.failures:
            for task in self.call("task_claim", lease_ms=LEASE, wait_ms=200)["tasks"]:
                self.finish(task["lease"]["handle"], task["payload"])
            self.catch_up()
        self.catch_up()

    def catch_up(self):
        """Deals with everything that is new."""
        missed = self.call("catch_up")
        while missed["items"]:
            for item in missed["items"]:
                self.deal_with(item)
            missed = self.call("catch_up", ack=missed["handle"])

    def share_out(self):
        known = {task["payload"] for task in self.call("task_list")["tasks"]}
        for number in range(TASKS):
            if number not in known:
                self.call("task_add", payload=number)

    def deal_with(self, item):
        if item["kind"] == "lease" and "handle" in item:
            self.tally["resumed"] += 1
            self.finish(item["handle"], item["payload"])
        elif item["kind"] == "vote_wanted":
            self.call("vote", proposal=item["id"], vote="for")
        elif item["kind"] == "message":
            self.call("state_update", state_key="heard", ops=[{"op": "add", "element": item["body"]}])
            self.call("read_inbox", ack=[item["id"]])

    def finish(self, token, number):
        answer, is_error = self.server.call(
            "task_complete", token=token, result=number * number,
            writes=[{"state_key": f"done/{number}", "ops": [{"op": "increment", "by": 1}]}],
            messages=[{"to": self.other, "body": number}])
        assert not is_error or answer["code"] == "lease_lost", answer

    def is_decided(self):
        """Whether all is done and decided; puts it to the vote once everything is done."""
        if len(self.call("task_list", state="completed")["tasks"]) < TASKS:
            return False
        proposals = self.call("proposals_list")["proposals"]
        if not proposals and self.name == "ann":
            ops = [{"op": "increment", "by": 1}]
            self.call(
                "propose", body="publish", electorate=list(AGENTS), threshold="unanimous",
                on_approval=[{"state_key": "published", "ops": ops}])
        return any(proposal["decision"] == "approved" for proposal in proposals)


def live(name, command, deaths, chance, tally, failures):
    """One agent's lives, the last of which sees the job through."""
    try:
        while True:
            dies_at = (chance.choice(STEPS), chance.randint(1, 2)) if deaths else None
            server = Server(command, dies_at, chance.choice(["before", "sent", "done"]))
            try:
                Agent(name, server, tally, failures).work()
                server.end()
                return
            except Died:
                deaths -= 1
                tally["deaths"] += 1
                # Gone for a moment, or for so long that the other one takes over.
                time.sleep(chance.choice([0, 0.2, 2 * LEASE / 1_000]))
    except Exception as error:  # noqa: BLE001, who waits for this thread raises it
        failures.append(f"{name}: {error!r}")


def check(server, tally):
    """What must be true in the end, however often somebody died."""
    def values(prefix):
        answer, is_error = server.call("state_list", prefix=prefix, include="value")
        assert not is_error, answer
        return {key["state_key"]: key["value"] for key in answer["keys"]}

    assert values("done/") == {f"done/{number}": 1 for number in range(TASKS)}, values("done/")
    assert values("published") == {"published": 1}, values("published")
    tasks, _ = server.call("task_list", state="completed")
    assert [task["result"] for task in tasks["tasks"]] == [number * number for number in range(TASKS)], tasks
    assert sorted(values("heard")["heard"]) == list(range(TASKS)), values("heard")
    tally["taken over"] += sum(task["attempt"] - 1 for task in tasks["tasks"])


def job(binary, seed, tally):
    chance = random.Random(seed)
    with ScratchFolder(binary) as folder:
        def command(agent):
            return [binary, "mcp", "--data", folder + "/data", "--agent", agent, "--idle-exit", "1s"]

        failures, threads = [], []
        for agent in AGENTS:
            # Nobody can be written to before he has been there.
            Server(command(agent)).end()
        for agent in AGENTS:
            arguments = (
                agent, command(agent), chance.randint(1, 4), random.Random(f"{seed} {agent}"), tally, failures)
            threads.append(threading.Thread(target=live, args=arguments))
        for thread in threads:
            thread.start()
        if chance.random() < 0.5:
            # The agents' servers start another one.
            time.sleep(chance.uniform(0.5, 1.5))
            tally["hubs killed"] += kill_hub(folder + "/data")
        for thread in threads:
            thread.join()
        assert not failures, failures
        judge = Server(command("judge"))
        check(judge, tally)
        judge.end()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    for seed in range(options.seed, options.seed + options.rounds):
        start = time.monotonic()
        try:
            tally = collections.Counter({"deaths": 0, "resumed": 0, "taken over": 0, "hubs killed": 0})
            job(options.binary, seed, tally)
        except AssertionError as error:
            raise SystemExit(f"seed {seed}: {error}") from error
        counts = ", ".join(f"{count} {name}" for name, count in tally.items())
        print(f"seed {seed}: {counts}, {time.monotonic() - start:.1f} s", flush=True)


if __name__ == "__main__":
    main()
