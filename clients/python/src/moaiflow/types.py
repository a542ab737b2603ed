# Generated from the hub's /openapi.json by Tools/generate-python-types. Do not edit.
"""Static types for requests and responses. At run time, the values are plain dicts and strings."""

import datetime
from collections.abc import Sequence
from typing import Any, Literal, TypedDict

CRDTType = Literal["counter", "set", "map", "register"]
KeyStrategy = Literal["lww", "vector"]
Strategy = Literal["lww", "vector", "crdt"]
Vote = Literal["for", "against", "abstain"]
Priority = Literal["critical", "high", "medium", "low", "background"]
TaskState = Literal["waiting", "ready", "leased", "completed", "dead", "cancelled", "blocked"]
Health = Literal["healthy", "degraded", "critical", "failed"]
Role = Literal["observer", "agent", "host", "admin"]


class _OperationBase(TypedDict):
    op: Literal["increment", "add", "remove", "put", "remove_field", "assign"]


class Operation(_OperationBase, total=False):
    by: int
    element: Any
    field: str
    value: Any


class _WriteBase(TypedDict):
    state_key: str


class Write(_WriteBase, total=False):
    base: int | str
    base_value: Any
    check: int | str
    crdt_type: CRDTType
    delete: bool
    edits: list[dict[str, Any]]
    if_revision: int | str
    keep: bool
    merge: Any
    ops: list[Operation]
    path: str
    prefer: Literal["stored", "written"]
    replace: bool
    same_change: Literal["standard", "accept", "refuse", "numeric_strings"]
    share: int
    strategy: KeyStrategy
    value: Any


class _NewTaskBase(TypedDict):
    payload: Any


class NewTask(_NewTaskBase, total=False):
    approval: str
    assigned_to: str
    deadline: str | datetime.datetime | None
    depends_on: Sequence[str | int] | None
    files: list[str]
    limits: list[str]
    max_attempts: int
    name: str
    not_before: str | datetime.datetime | None
    plan: str
    priority: Priority
    required_capabilities: list[str]
    title: str
    trace_context: dict[str, Any]


class TaskChanges(TypedDict, total=False):
    agent_id: str
    approval: str | None
    assigned_to: str | None
    deadline: str | datetime.datetime | None
    depends_on: Sequence[str | int] | None
    files: list[str] | None
    forget: str
    if_revision: int
    limits: list[str] | None
    max_attempts: int | None
    name: str | None
    not_before: str | datetime.datetime | None
    payload: Any
    plan: str | None
    priority: Priority | None
    required_capabilities: list[str] | None
    title: str | None
    trace_context: dict[str, Any] | None


class _NewMessageBase(TypedDict):
    body: Any
    to: str


class NewMessage(_NewMessageBase, total=False):
    reply_to: str
    reply_within_ms: int
    routed: bool


class _CompletionBase(TypedDict):
    token: str


class Completion(_CompletionBase, total=False):
    ask: dict[str, Any]
    checks: list[dict[str, Any]]
    messages: list[NewMessage]
    result: Any
    writes: list[Write]


class ProposalSubject(TypedDict):
    revision: int | str
    state_key: str


class Limits(TypedDict, total=False):
    finished_task_bytes: int
    finished_task_ms: int
    finished_tasks: int
    replica_idle_ms: int
    retire_after_ms: int
    siblings: int
    task_aging_ms: int
    value_bytes: int


class _PolicyBase(TypedDict):
    pattern: str


class Policy(_PolicyBase, total=False):
    crdt_type: CRDTType
    max: int
    merge: dict[str, Any]
    min: int
    retention: dict[str, Any]
    schema: Any
    strategy: KeyStrategy
    writers: list[str]


class Retention(TypedDict, total=False):
    history_entries: int
    history_ms: int


class _TaskLimitBase(TypedDict):
    pattern: str


class TaskLimit(_TaskLimitBase, total=False):
    per_ms: int
    running: int
    starts: int


class Settings(TypedDict, total=False):
    limits: Limits
    policies: list[Policy]
    replace: bool
    retention: Retention
    task_limits: list[TaskLimit]
    topology: Literal["mesh", "star", "ring", "hierarchical", "adaptive"] | dict[str, Any]


class _OverwrittenBase(TypedDict):
    agent_id: str
    revision: int


class Overwritten(_OverwrittenBase, total=False):
    removal_blocked_by: str


class _ConflictBase(TypedDict):
    path: str
    reason: Literal[
        "changed", "same_change", "removed", "moved", "too_complex", "unseen", "recreated", "ambiguous_base",
        "reused_base", "follows_rejected", "not_found", "not_unique", "wrong_type", "exists", "out_of_bounds"]


class Conflict(_ConflictBase, total=False):
    agent_id: str
    base: Any
    guess: Any
    index: int
    line: int
    shortened: bool
    state_key: str
    stored: Any
    written: Any


class _FailedPartBase(TypedDict):
    path: str
    state_key: str


class FailedPart(_FailedPartBase, total=False):
    base: str
    value: Any
    value_bytes: int


class Violation(TypedDict):
    message: str
    path: str
    rule: str


class _DuplicateBase(TypedDict):
    path: str


class Duplicate(_DuplicateBase, total=False):
    agent_id: str
    index: int
    line: int
    number: bool


class _CombinedChangeBase(TypedDict):
    path: str
    reason: Literal["both_changed", "parent_changed", "same_number"]
    value: Any


class CombinedChange(_CombinedChangeBase, total=False):
    index: int
    line: int


class _MergeOutcomeBase(TypedDict):
    conflicts: list[Conflict]
    dropped: list[Conflict]
    duplicates: list[Duplicate]


class MergeOutcome(_MergeOutcomeBase, total=False):
    combined: list[CombinedChange]
    value: Any


class _KeptWriteBase(TypedDict):
    agent_id: str
    conflict_count: int
    conflicts: list[Conflict]
    id: int
    keys: list[str]
    refused_at: str


class KeptWrite(_KeptWriteBase, total=False):
    writes: list[dict[str, Any]]


class _KeyOutcomeBase(TypedDict):
    changed: bool
    overwrote: list[Overwritten]
    revision: int
    state_key: str
    version: int


class KeyOutcome(_KeyOutcomeBase, total=False):
    base: str
    combined: list[CombinedChange]
    combined_count: int
    dropped: list[Conflict]
    dropped_count: int
    duplicates: list[Duplicate]
    merged: bool


class _BatchOutcomeBase(TypedDict):
    cursor: str
    keys: list[KeyOutcome]
    revision: int


class BatchOutcome(_BatchOutcomeBase, total=False):
    repeated: bool


class _KeyReadingBase(TypedDict):
    agent_id: str
    crdt_type: CRDTType
    cursor: str
    revision: int
    state_key: str
    strategy: KeyStrategy
    timestamp: str
    value: Any
    version: int


class KeyReading(_KeyReadingBase, total=False):
    logical: int
    siblings: Any


class _KeyEventBase(TypedDict):
    agent_id: str
    crdt_type: CRDTType
    revision: int
    timestamp: str
    version: int


class KeyEvent(_KeyEventBase, total=False):
    combined: list[CombinedChange]
    created: bool
    deleted: bool
    delta: dict[str, Any]
    first_revision: int
    logical: int
    patch: list[dict[str, Any]]
    rewind: dict[str, Any]
    text_step: dict[str, Any]
    via: str


class KeyHistory(TypedDict):
    changes: list[KeyEvent]
    horizon: int
    next: str | None
    revision: int
    state_key: str


class _ExplainedPartBase(TypedDict):
    lost: list[dict[str, Any]]
    lost_count: int
    survived: list[dict[str, Any]]


class ExplainedPart(_ExplainedPartBase, total=False):
    element: Any
    field: str
    shown: dict[str, Any]


class ExplainedShare(TypedDict):
    agent_id: str
    entries: int
    last: list[dict[str, Any]]
    share: int


class _ExplanationBase(TypedDict):
    crdt_type: CRDTType
    deletions: int
    horizon: int
    part_count: int
    parts: list[ExplainedPart]
    share_count: int
    shares: list[ExplainedShare]
    state_key: str


class Explanation(_ExplanationBase, total=False):
    author_count: int
    authors: list[dict[str, Any]]
    created: dict[str, Any]
    cursor: str
    deleted: dict[str, Any]
    reading: KeyReading
    revision: int
    version: int


class _RewoundKeyBase(TypedDict):
    crdt_type: CRDTType
    entries: int
    state_key: str


class RewoundKey(_RewoundKeyBase, total=False):
    after: Any
    before: Any
    combined: list[CombinedChange]
    deleted: bool
    delta: dict[str, Any]
    patch: list[dict[str, Any]]


class _RewindReportBase(TypedDict):
    blocked: list[dict[str, Any]]
    changes: list[RewoundKey]
    dependent_count: int
    dependents: list[dict[str, Any]]
    entries: int
    planned_at: int
    revision: int | None
    staying_count: int
    unchanged: list[str]


class RewindReport(_RewindReportBase, total=False):
    conflicts: list[Conflict]
    staying: list[dict[str, Any]]


class _ContributionBase(TypedDict):
    agent_id: str
    fate: Literal["merged", "already_there", "without_base", "refused", "failed"]


class Contribution(_ContributionBase, total=False):
    ops: list[dict[str, Any]]
    reason: str
    revision: int
    value: Any


class MissingAgent(TypedDict):
    agent_id: str
    reason: str


class SyncReport(TypedDict):
    asked: int
    conflicts: list[Contribution]
    contributions: list[Contribution]
    copies: list[dict[str, Any]]
    discarded: list[Overwritten]
    duration_ms: int
    lost: list[dict[str, Any]]
    missing: list[MissingAgent]
    quorum: int
    responders: list[str]
    result: KeyReading | None
    revision: int
    state_key: str


class _ResolvedVersionBase(TypedDict):
    agent_id: str
    state_key: str
    timestamp: str
    value: Any
    version: int


class ResolvedVersion(_ResolvedVersionBase, total=False):
    crdt_state: dict[str, Any]
    crdt_type: CRDTType
    logical: int
    metadata: dict[str, Any]
    siblings: list[dict[str, Any]]
    vector_clock: dict[str, Any]


class NamespaceStatistics(TypedDict):
    namespace: str
    persistent_bytes: int
    persistent_entries: int
    volatile_bytes: int
    volatile_entries: int


class _FailureBase(TypedDict):
    agent_id: str | None
    attempt: int
    reason: str
    time: str


class Failure(_FailureBase, total=False):
    detail: str


class Note(TypedDict):
    agent_id: str
    text: str
    time: str


class TaskLease(TypedDict):
    agent_id: str
    expires_at: str
    lease_ms: int
    token: str


class _TaskBase(TypedDict):
    agent_id: str
    attempt: int
    created_at: str
    depends_on: list[str]
    failures: list[Failure]
    id: str
    lease: TaskLease | None
    max_attempts: int
    payload: Any
    priority: Priority
    required_capabilities: list[str]
    revision: int
    state: TaskState


class Task(_TaskBase, total=False):
    approval: str
    assigned_to: str
    completed_by: str
    deadline: str
    end_revision: int
    ended_at: str
    failure_group: str
    files: list[str]
    limits: list[str]
    name: str
    not_before: str
    notes: list[Note]
    number: int
    parent: str
    plan: str
    ready_at: str
    result: Any
    retry_at: str
    title: str
    trace_context: dict[str, Any]


class _DependencyBase(TypedDict):
    id: str
    title: str


class Dependency(_DependencyBase, total=False):
    number: int
    result: Any
    result_preview: str


class _StepBase(TypedDict):
    kind: Literal["step", "spawn", "tasks", "sleep", "proposal", "ask", "question"]
    name: str
    started_at: str
    state: Literal["done", "waiting"]


class Step(_StepBase, total=False):
    asked: dict[str, Any]
    at_least: int
    ended_at: str
    handles: list[str]
    proposal: str
    question: str
    tasks: list[str]
    until: str
    value: Any


class _ChildTaskBase(TypedDict):
    id: str
    state: TaskState
    title: str


class ChildTask(_ChildTaskBase, total=False):
    number: int


class TaskSteps(TypedDict):
    children: list[ChildTask]
    revision: int
    steps: list[Step]


class _TaskSummaryBase(TypedDict):
    id: str
    state: TaskState
    title: str


class TaskSummary(_TaskSummaryBase, total=False):
    agent_id: str
    number: int
    reason: str


class _TaskOutcomeBase(TypedDict):
    id: str
    revision: int
    state: TaskState


class TaskOutcome(_TaskOutcomeBase, total=False):
    keys: list[KeyOutcome]


class Renewal(TypedDict):
    expires_at: str
    id: str
    revision: int
    state: TaskState


class _CompletionErrorBase(TypedDict):
    code: str
    detail: str
    status: int


class CompletionError(_CompletionErrorBase, total=False):
    accepted_to: int
    after: int
    agent_id: str
    asked: str
    base: int
    conflict_count: int
    conflict_id: int
    conflicts: list[Conflict]
    copy_id: str
    current: int
    decision: str
    expired: bool
    failed: list[FailedPart]
    field: str
    head: int
    held: str
    holds: str
    horizon: int
    left: dict[str, Any]
    limit: int
    limit_name: str
    max: int
    members: int
    min: int
    n: int
    needed: int
    owner: str
    part: str
    path: str
    proposal: str
    purpose: str
    question_id: str
    replica: str
    reserved: dict[str, Any]
    revision: int
    since: str
    state: str
    state_key: str
    step: str
    sum: int
    task_id: str
    to: str
    token: str
    until: str | None
    value: Any
    violations: list[Violation]
    what: str
    why: str


class _CompletionOutcomeBase(TypedDict):
    id: str


class CompletionOutcome(_CompletionOutcomeBase, total=False):
    error: CompletionError
    keys: list[KeyOutcome]
    revision: int
    state: Literal["completed"]


class _TaskEventBase(TypedDict):
    agent_id: str
    attempt: int
    revision: int
    state: TaskState
    time: str


class TaskEvent(_TaskEventBase, total=False):
    holder: str


class TaskHistory(TypedDict):
    events: list[TaskEvent]
    horizon: int
    next: str | None
    revision: int


class _OutlookBase(TypedDict):
    blocked: int
    completed: int
    dead: int
    detail: str
    held: int
    holdings: list[dict[str, Any]]
    ready: int
    reasons: dict[str, Any]
    waiting: int


class Outlook(_OutlookBase, total=False):
    absent_assignee: str
    file_holder: str
    full_limit: str
    limited: int


class _ReservationBase(TypedDict):
    agent_id: str
    expires_at: str | None
    files: list[str]
    names: list[str]
    purpose: str
    shared: bool
    since: str
    token: str


class Reservation(_ReservationBase, total=False):
    ends_with: str
    lease: str
    lease_ms: int
    scope: list[str]


_MessageBase = TypedDict("_MessageBase", {"body": Any, "delivery": int, "from": str, "id": str, "sent_at": str})


class Message(_MessageBase, total=False):
    hidden_until: str
    path: list[str]
    reply_to: str


class _QuestionBase(TypedDict):
    agent_id: str
    answer: str | None
    asked_at: str
    deadline: str
    id: str
    on_answer: dict[str, Any]
    question: str
    revision: int
    state: Literal["open", "answered", "expired", "withdrawn"]
    timeout_ms: int


class Question(_QuestionBase, total=False):
    answered_by: str
    applied: bool
    choices: list[str]
    default: str
    ended_at: str
    name: str
    person: str
    reason: str
    role: str
    task: str
    warning: str


class _CastVoteBase(TypedDict):
    agent_id: str
    revision: int
    vote: Vote


class CastVote(_CastVoteBase, total=False):
    option: str
    reason: str
    signature: str


class _ProposalBase(TypedDict):
    abstentions: int
    agent_id: str
    algorithm: str
    body: Any
    deadline: str
    decision: Literal["approved", "rejected", "timeout", "withdrawn"] | None
    electorate: list[dict[str, Any]]
    id: str
    missing: int
    on_approval: list[dict[str, Any]]
    opened_at: str
    participants: int
    revision: int
    timeout_ms: int
    votes: list[CastVote]
    votes_against: int
    votes_for: int


class Proposal(_ProposalBase, total=False):
    about: ProposalSubject
    applied: bool
    decided_at: str
    decided_revision: int
    equivocations: list[dict[str, Any]]
    erased: bool
    f: int
    fallback: Strategy
    keys: list[KeyOutcome]
    late_voters: bool
    option_votes: list[int]
    options: list[str]
    participation: str | list[int]
    reason: str
    task: str
    threshold: str | list[int]
    warning: str
    winner: str


class _ProposalSummaryBase(TypedDict):
    abstentions: int
    agent_id: str
    algorithm: str
    body: Any
    deadline: str
    decision: Literal["approved", "rejected", "timeout", "withdrawn"] | None
    id: str
    missing: int
    on_approval: list[dict[str, Any]]
    opened_at: str
    participants: int
    revision: int
    timeout_ms: int
    votes_against: int
    votes_for: int


class ProposalSummary(_ProposalSummaryBase, total=False):
    about: ProposalSubject
    applied: bool
    decided_at: str
    decided_revision: int
    erased: bool
    f: int
    fallback: Strategy
    keys: list[KeyOutcome]
    late_voters: bool
    option_votes: list[int]
    options: list[str]
    participation: str | list[int]
    reason: str
    task: str
    threshold: str | list[int]
    winner: str


class _TallyBase(TypedDict):
    abstentions: int
    decision: Literal["approved", "rejected", "timeout", "withdrawn"] | None
    id: str
    missing: int
    revision: int
    votes_against: int
    votes_for: int


class Tally(_TallyBase, total=False):
    applied: bool
    counted: bool
    equivocated: bool
    keys: list[KeyOutcome]
    reason: str


class _AgentStatusBase(TypedDict):
    agent_id: str
    capabilities: list[str]
    capacity: int | None
    health: Health
    heartbeat_interval_ms: int
    incarnation: int
    last_seen: str | None
    leases: list[dict[str, Any]]
    metadata: dict[str, Any]
    registered_at: str
    revision: int
    silence_ms: int | None
    stuck: bool
    suspicion: float
    weight: int


class AgentStatus(_AgentStatusBase, total=False):
    busy_for_ms: int
    failed_at: str
    failed_revision: int
    last_sign: str | None
    progress: Any
    public_key: str
    status: Any


class AgentHistory(TypedDict):
    events: list[dict[str, Any]]
    horizon: int
    next: str | None
    revision: int


class Notice(TypedDict):
    messages: int
    tasks: int
    votes: int


class _CatchUpBase(TypedDict):
    cursor: str
    items: list[dict[str, Any]]
    more: bool


class CatchUp(_CatchUpBase, total=False):
    incomplete: bool


class _ConcernsBase(TypedDict):
    cursor: str
    kinds: list[
        Literal["task", "message", "vote_wanted", "decision", "outcome", "answer", "reservation", "agent", "state"]]
    waiting: Notice


class Concerns(_ConcernsBase, total=False):
    events: list[dict[str, Any]]
    lost_leases: int


class TaskCounts(TypedDict):
    blocked: int
    cancelled: int
    completed: int
    dead: int
    leased: int
    ready: int
    waiting: int


class _PlanProgressBase(TypedDict):
    cancelled: int
    completed: int
    failed: int
    name: str
    total: int


class PlanProgress(_PlanProgressBase, total=False):
    finished_at: str


class Overview(TypedDict):
    blocked: list[dict[str, Any]]
    counts: TaskCounts
    failed: list[TaskSummary]
    next: list[TaskSummary]
    open_questions: int
    plans: list[PlanProgress]
    questions: list[Question]
    revision: int
    stuck: int
    working: list[TaskSummary]


class _SearchMatchBase(TypedDict):
    excerpt: str
    id: str
    kind: Literal["task", "question", "proposal", "message", "key"]
    title: str


class SearchMatch(_SearchMatchBase, total=False):
    agent_id: str
    number: int


class SearchResults(TypedDict):
    more: bool
    results: list[SearchMatch]


class _LogEntryBase(TypedDict):
    agent_id: str
    appended_at: str
    became: str
    command_id: str
    outcome: dict[str, Any]
    revision: int
    summary: str


class LogEntry(_LogEntryBase, total=False):
    agent: dict[str, Any]
    approved_writes: list[dict[str, Any]]
    ask: dict[str, Any]
    changes: list[Any]
    checks: list[dict[str, Any]]
    consensus: dict[str, Any]
    copies: dict[str, Any]
    copy_id: str
    effects: dict[str, Any]
    followers: list[int]
    journal: dict[str, Any]
    message: dict[str, Any]
    question: dict[str, Any]
    replica: dict[str, Any]
    reservation: dict[str, Any]
    rewind: dict[str, Any]
    scope: dict[str, Any]
    settings: dict[str, Any]
    settles: int
    task: dict[str, Any]
    via: str
    writes: list[dict[str, Any]]


class _TopologyBase(TypedDict):
    agents: list[dict[str, Any]]
    link_count: int
    next: str | None
    revision: int
    shape: Literal["mesh", "star", "ring", "hierarchical"]
    topology: dict[str, Any]


class Topology(_TopologyBase, total=False):
    path: list[str]


class _SwarmStatusBase(TypedDict):
    chain: str
    checkpoint: int
    cursor: str
    epoch: str
    horizon: int
    keys: int
    limits: Limits
    policies: list[Policy]
    revision: int
    swarm: str


class SwarmStatus(_SwarmStatusBase, total=False):
    hubs: list[dict[str, Any]]
    retention: Retention
    task_limits: list[TaskLimit]
    topology: dict[str, Any]


class SwarmDeletion(TypedDict):
    deleted: bool
    revoked_tokens: list[str]
    tokens: list[str]


class _TrimReportBase(TypedDict):
    entries: int
    horizon: int
    kept_conflicts: list[dict[str, Any]]
    open_proposals: list[str]
    open_questions: list[str]
    swarm: str


class TrimReport(_TrimReportBase, total=False):
    ended_questions: list[str]
    kept_proposals: list[str]


class _TokenBase(TypedDict):
    created_at: str
    id: str
    role: Role


class Token(_TokenBase, total=False):
    agent: str
    covers: str
    expires_at: str
    note: str
    read: list[str]
    requests_per_s: int
    swarm: str
    write: list[str]


class _CreatedTokenBase(TypedDict):
    created_at: str
    id: str
    role: Role
    token: str


class CreatedToken(_CreatedTokenBase, total=False):
    agent: str
    covers: str
    expires_at: str
    note: str
    read: list[str]
    requests_per_s: int
    swarm: str
    write: list[str]
