"""Three agents fill in one pydantic document while you edit it in the dashboard. It needs pydantic 2.

    moai-flow serve --data swarm-data &
    pip install ./clients/python
    python3 Examples/Python/fill_report.py http://127.0.0.1:8420

The agents work for two minutes, or until you set the report's status to "done".
"""

import concurrent.futures
import datetime
import os
import sys
import time
import uuid
from typing import Annotated, Literal

from moaiflow import EditRejected, Hub, MergeRule, SynchronizedCopy, policy_for
from pydantic import AwareDatetime, BaseModel, Field

ROUNDS = 120
TOKENS_PER_ROUND = 100


class Finding(BaseModel):
    agent: str
    checked_pages: int = 0


class Report(BaseModel):
    title: str
    status: Literal["open", "done"]
    reviewers: set[str] = Field(max_length=2)
    findings: Annotated[list[Finding], MergeRule(key="agent")] = []
    # Every edit changes these two fields. Without rules, all concurrent edits would conflict.
    tokens: Annotated[int, MergeRule("sum")] = 0
    updated_at: Annotated[AwareDatetime | None, MergeRule("last")] = None


def volunteer(first: SynchronizedCopy[Report], second: SynchronizedCopy[Report]) -> None:
    """Two agents take the last reviewer's place at once. Each edit is valid, but together they are not."""
    with second.edit() as late:
        late.value.reviewers.add("cid")
        with first.edit() as early:
            early.value.reviewers.add("bob")
        first.flush()
    try:
        second.flush()
    except EditRejected as error:
        print("refused:", error.detail)


def research(agent: str, copy: SynchronizedCopy[Report]) -> int:
    """Returns the number of edits that the agent has made."""
    for count in range(ROUNDS):
        if copy.value.status == "done":
            return count
        with copy.edit() as draft:
            report = draft.value
            if not any(finding.agent == agent for finding in report.findings):
                report.findings.append(Finding(agent=agent))
            next(finding for finding in report.findings if finding.agent == agent).checked_pages += 1
            report.tokens += TOKENS_PER_ROUND
            report.updated_at = datetime.datetime.now(datetime.timezone.utc)
        # A real agent would call its model here.
        time.sleep(1)
    return ROUNDS


def main(url: str) -> None:
    with Hub(url, token=os.environ.get("MOAI_FLOW_TOKEN")) as hub:
        swarm = hub.swarm()
        swarm.set_policy(policy_for("reports/*", Report))
        name = uuid.uuid4().hex[:6]
        key = f"reports/{name}"
        swarm.join("ann").state.merge(key, Report(title="Draft", status="open", reviewers={"ann"}))
        copies = {agent: swarm.join(agent).state.copy(key, Report) for agent in ("ann", "bob", "cid")}
        volunteer(copies["bob"], copies["cid"])

        print(f'Edit the report, and set its status to "done": {url}/#/state/key/reports%2F{name}', flush=True)
        with concurrent.futures.ThreadPoolExecutor(len(copies)) as pool:
            edits = sum(pool.map(research, copies, copies.values()))

        swarm.state.sync(key, all=True)
        report = copies["ann"].value
        pages = sum(finding.checked_pages for finding in report.findings)
        print(f"{report.title}: {edits} edits counted {pages} pages and {report.tokens} tokens")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: fill_report.py HUB")
    main(sys.argv[1].rstrip("/"))
