"""The deliberate breaks of programs that follow the release's user docs. test_released_docs.py checks this list."""

from typing import NamedTuple


class Example(NamedTuple):
    """The code blocks of one page and language that contain `call`. They must fail with an error that names it."""

    page: str
    language: str
    call: str


class Break(NamedTuple):
    # One list item, table row or paragraph of the changelog has the upgrade step, with all these words.
    words: tuple[str, ...]
    examples: tuple[Example, ...] = ()


OLDER_CALLS = "docs/reference/OlderReleases.md"

BREAKS = [
    # All clients
    Break(("no fallbacks", "upgrade the hub")),
    Break(("equal unnamed", "`step_changed`", "`lease=False`")),
    Break(("named question", "`step_changed`", "new name")),
    Break(("`withdrawn`", "`task_cancelled`", "`isTaskCancelled`")),
    Break(("`questions`", "`TaskQuestion`", "steps")),
    Break(
        ("`state.update`", "`transact`"),
        tuple(Example(OLDER_CALLS, language, "update") for language in ("python", "swift", "ts"))),
    Break(
        ("`Replica`", "`send_deltas`", "`announce`", "`rights`", "moai-flow replicas send"),
        (Example(OLDER_CALLS, "swift", "replica"),)),
    Break(("/events", "`version=2`", "upgrade")),
    Break(("size limit", "`ValueError`", "`RangeError`")),
    Break(("`swarms settings`", "`set_policy`", "`replace`")),
    Break(("failed agent", "voter", "`electorate`")),
    Break(("fallback", "`applied`")),
    Break(("`voting_over`", "`counted`")),
    Break(("mixed kinds", "`register`")),
    Break(("`unseen_edit`", "`replace`")),
    Break(("`omitted_part`", "`put`")),
    Break(("`answers_left_out`", "remedy")),
    Break(("lower share", "`restarted_at`", "`correction`")),
    Break(("without a base", "`holding:`", "share")),
    Break(("guess", "`accept_guess`", "`--rules`")),
    Break(("Equal changes", "`same_change: accept`")),
    Break(('`"person": false`', "workers' tokens")),
    Break(("own account", "Debian service", "token create")),
    Break(("private to their owner", "`chmod`")),
    Break(("Deleting a swarm", "revokes")),
    Break(("Importing an export", "`tokens.json`")),
    Break(("decided proposal", "`prune --questions`")),
    Break(("`sync_interval: always`", "MOAI_FLOW_NATS_DURABILITY")),
    Break(("cookie", "Sign in again")),
    Break(("`--swarm`", "`backup`", "`--agent`")),
    # Swift
    Break(("`TokenIssuer.audience`", "optional")),
    Break(("`keepAlive`", "`SwarmError.cancelled`")),
    Break(("`TypedCopy`", "`shared`")),
    Break(("`package`",)),
    Break(("`Entry.command`", "`ops: []`", "`patch`")),
    Break(("`SwarmLimits()`", "8 MiB")),
    # Python
    Break(("`moaiflow.py`", "httptools", "pip install", "`PYTHONPATH`")),
    Break(("`SecretStr`", "`TypeError`")),
    Break(("plain handler", "`async def`")),
    Break(("pickle",)),
    Break(("`async`", "extra")),
    # TypeScript
    Break(("`warnBeforeUnload`", "`false`")),
    Break(("`HubTransaction`", "`Transaction`")),
    # MCP
    Break(("`token`", "`cursor`", "`handle`")),
    Break(("`state_get`", "`path")),
    Break(("`condition_failed`", "`merge_conflict`")),
    Break(("`agent_id`", "`keys`", "`worker`")),
    Break(("`dropped`", "`replaced`")),
    # Command line
    Break(("git driver", "`land`", "Markdown")),
    Break(("sandbox", "by default", "`--no-sandbox`")),
    Break(("skipped tests", "`--no-protect-tests`")),
    Break(("default", "`--budget unlimited`")),
    Break(("known secret", "`land`")),
    Break(("`--union`", "insert", "conflicts")),
    Break(("`run PLAN.md`", "`--only`")),
    Break(("looks like tasks", "`--structure`")),
    Break(("piped plan", "backticks")),
    Break(("blocker", "--state all")),
    Break(("`1.10`", "`--string`")),
    Break(("all rows", "`--limit`")),
    Break(("only a part", "`--print`")),
    Break(("no effect", "`MOAI_FLOW_TOKEN`")),
    Break(("`attempts`", "`runs retry`", "`tasks requeue`", "`tasks retry`")),
    Break(("`bench`", "`crash`", "`moai-flow-dev`")),
]
