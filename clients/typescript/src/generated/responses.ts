// Generated from the hub's /openapi.json by `Tools/typescript generate`. Do not edit.

import type {Json} from "../json.js";

export interface SwarmStatus {
  chain: string;
  checkpoint: number;
  cursor: string;
  epoch: string;
  horizon: number;
  hubs?: Array<{id: string; name: string; revision: number; silenceMs: number}>;
  keys: number;
  limits: {
    finishedTaskBytes?: number;
    finishedTaskMs?: number;
    finishedTasks?: number;
    replicaIdleMs?: number;
    retireAfterMs?: number;
    siblings?: number;
    taskAgingMs?: number;
    valueBytes?: number;
  };
  policies: Array<{
    crdtType?: "counter" | "set" | "map" | "register";
    max?: number | bigint;
    merge?: Record<string, Json>;
    min?: number | bigint;
    pattern: string;
    retention?: {idleMs?: number};
    schema?: Json;
    strategy?: "lww" | "vector";
    writers?: Array<string>;
  }>;
  retention?: {historyEntries?: number; historyMs?: number};
  revision: number;
  swarm: string;
  taskLimits?: Array<{pattern: string; perMs?: number; running?: number; starts?: number}>;
  topology?: {center?: string; kind: string; width: number};
}

export interface Agent {
  agentId: string;
  busyForMs?: number;
  capabilities: Array<string>;
  capacity: number | null;
  failedAt?: string;
  failedRevision?: number;
  health: "healthy" | "degraded" | "critical" | "failed";
  heartbeatIntervalMs: number;
  incarnation: number;
  lastSeen: string | null;
  lastSign?: string | null;
  leases: Array<{expiresAt: string; id: string; leaseMs: number; token: string}>;
  metadata: Record<string, Json>;
  progress?: Json;
  publicKey?: string;
  registeredAt: string;
  revision: number;
  silenceMs: number | null;
  status?: Json;
  stuck: boolean;
  suspicion: number;
  weight: number;
}

export interface Reading {
  agentId: string;
  base?: string;
  crdtType: "counter" | "set" | "map" | "register";
  cursor: string;
  logical?: number;
  path?: string;
  revision: number;
  siblings?: Json;
  stateKey: string;
  strategy: "lww" | "vector";
  timestamp: string;
  value: Json;
  version: number;
}

export interface Written {
  agentId?: string;
  crdtType?: "counter" | "set" | "map" | "register" | null;
  cursor: string;
  logical?: number;
  overwrote: Array<{agentId: string; removalBlockedBy?: string; revision: number}>;
  revision: number;
  siblings?: Json;
  stateKey: string;
  strategy?: "lww" | "vector";
  timestamp?: string;
  value?: Json;
  version: number;
}

export interface KeySummary {
  agentId: string;
  crdtType: "counter" | "set" | "map" | "register";
  logical?: number;
  revision: number;
  stateKey: string;
  timestamp: string;
  value?: Json;
  version: number;
}

export interface BatchResult {
  cursor: string;
  keys: Array<KeyResult>;
  repeated?: boolean;
  revision: number;
}

export interface KeyResult {
  base?: string;
  changed: boolean;
  combined?: Array<CombinedChange>;
  combinedCount?: number;
  dropped?: Array<DocumentConflict>;
  droppedCount?: number;
  duplicates?: Array<DuplicateChange>;
  merged?: boolean;
  overwrote: Array<{agentId: string; removalBlockedBy?: string; revision: number}>;
  revision: number;
  stateKey: string;
  version: number;
}

export interface DocumentWritten {
  agentId?: string;
  base?: string;
  changed: boolean;
  combined?: Array<CombinedChange>;
  combinedCount?: number;
  crdtType?: "counter" | "set" | "map" | "register";
  cursor: string;
  dropped?: Array<DocumentConflict>;
  droppedCount?: number;
  duplicates?: Array<DuplicateChange>;
  logical?: number;
  merged: boolean;
  repeated?: boolean;
  revision: number;
  siblings?: Json;
  stateKey: string;
  strategy?: "lww" | "vector";
  timestamp?: string;
  value?: Json;
  valueBase?: string;
  version: number;
}

export interface DocumentConflict {
  agentId?: string;
  base?: Json;
  guess?: Json;
  index?: number;
  line?: number;
  path: string;
  reason:
    | "changed"
    | "same_change"
    | "removed"
    | "moved"
    | "too_complex"
    | "unseen"
    | "recreated"
    | "ambiguous_base"
    | "reused_base"
    | "follows_rejected"
    | "not_found"
    | "not_unique"
    | "wrong_type"
    | "exists"
    | "out_of_bounds";
  shortened?: boolean;
  stateKey?: string;
  stored?: Json;
  written?: Json;
}

export interface DuplicateChange {
  agentId?: string;
  index?: number;
  line?: number;
  number?: boolean;
  path: string;
}

export interface CombinedChange {
  index?: number;
  line?: number;
  path: string;
  reason: "both_changed" | "parent_changed" | "same_number";
  value: Json;
}

export interface DocumentChange {index?: number; line?: number; new?: Json; old?: Json; path: string}

export interface KeptWrite {
  agentId: string;
  conflictCount: number;
  conflicts: Array<DocumentConflict>;
  id: number;
  keys: Array<string>;
  refusedAt: string;
  writes?: Array<Record<string, Json>>;
}

export interface MergeOutcome {
  combined?: Array<CombinedChange>;
  conflicts: Array<DocumentConflict>;
  dropped: Array<DocumentConflict>;
  duplicates: Array<DuplicateChange>;
  value?: Json;
}

export interface ChangesPage {
  began?: number;
  changes: Array<Change>;
  continued?: boolean;
  cursor?: string;
  head: number;
  more: boolean;
  next?: string;
  replicas?: Array<{
    acceptedTo: number;
    announcedTo: number;
    closed: boolean;
    replica: string;
  }>;
  revision?: number;
  snapshot: boolean;
}

export interface Change {
  agentId: string;
  crdtType: "counter" | "set" | "map" | "register";
  deleted?: boolean;
  delta?: {ops?: Array<AppliedOperation>; replace?: Json};
  logical?: number;
  origins?: Array<{
    agentId: string;
    logical?: number;
    revision: number;
    timestamp: string;
  } | null>;
  revision: number;
  siblings?: Json;
  stateKey: string;
  timestamp: string;
  value?: Json;
}

export interface AppliedOperation {
  by?: number | bigint;
  element?: Json;
  field?: string;
  op: "increment" | "share" | "add" | "remove" | "put" | "remove_field" | "assign";
  share?: number | bigint;
  value?: Json;
}

export interface TaskRecord {
  agentId: string;
  approval?: string;
  assignedTo?: string;
  attempt: number;
  completedBy?: string;
  createdAt: string;
  deadline?: string;
  dependsOn: Array<string>;
  endRevision?: number;
  endedAt?: string;
  failureGroup?: string;
  failures: Array<{
    agentId: string | null;
    attempt: number;
    detail?: string;
    reason: string;
    time: string;
  }>;
  files?: Array<string>;
  id: string;
  lease: {agentId: string; expiresAt: string; leaseMs: number; token: string} | null;
  limits?: Array<string>;
  maxAttempts: number;
  name?: string;
  notBefore?: string;
  notes?: Array<{agentId: string; text: string; time: string}>;
  number?: number;
  parent?: string;
  payload: Json;
  plan?: string;
  priority: TaskPriority;
  readyAt?: string;
  requiredCapabilities: Array<string>;
  result?: Json;
  retryAt?: string;
  revision: number;
  state: TaskState;
  title?: string;
  traceContext?: {traceparent: string; tracestate?: string};
}

export type TaskState = "waiting" | "ready" | "leased" | "completed" | "dead" | "cancelled" | "blocked";

export type TaskPriority = "critical" | "high" | "medium" | "low" | "background";

export interface TaskClaim {
  attempt: number;
  dependencies?: Array<{
    id: string;
    number?: number;
    result?: Json;
    resultPreview?: string;
    title: string;
  }>;
  files?: Array<string>;
  id: string;
  lastFailure?: {
    agentId: string | null;
    attempt: number;
    detail?: string;
    reason: string;
    time: string;
  };
  lease: {expiresAt: string; leaseMs: number; token: string};
  notes?: Array<{agentId: string; text: string; time: string}>;
  number?: number;
  parent?: string;
  payload: Json;
  priority: TaskPriority;
  queuedMs?: number;
  requiredCapabilities?: Array<string>;
  steps?: Array<TaskStep>;
  streamedSteps?: Array<string>;
  title?: string;
  traceContext?: {traceparent: string; tracestate?: string};
}

export interface TaskStep {
  asked?: {choices: Array<string>; person?: string; question: string};
  atLeast?: number;
  endedAt?: string;
  handles?: Array<string>;
  kind: "step" | "spawn" | "tasks" | "sleep" | "proposal" | "ask" | "question";
  name: string;
  proposal?: string;
  question?: string;
  startedAt: string;
  state: "done" | "waiting";
  tasks?: Array<string>;
  until?: string;
  value?: Json;
}

export interface TaskTransition {id: string; revision: number; state: TaskState}

export interface TaskCompletion {
  id: string;
  keys?: Array<KeyResult>;
  revision: number;
  state: TaskState;
}

export interface FailedPart {
  base?: string;
  path: string;
  stateKey: string;
  value?: Json;
  valueBytes?: number;
}

export interface Reservation {
  agentId: string;
  endsWith?: string;
  expiresAt: string | null;
  files: Array<string>;
  lease?: string;
  leaseMs?: number;
  names: Array<string>;
  purpose: string;
  scope?: Array<string>;
  shared: boolean;
  since: string;
  token: string;
}

export interface MessageRecord {
  body: Json;
  delivery: number;
  from: string;
  hiddenUntil?: string;
  id: string;
  path?: Array<string>;
  replyTo?: string;
  sentAt: string;
}

export interface Proposal {
  about?: {revision: number | string; stateKey: string};
  abstentions: number;
  agentId: string;
  algorithm: string;
  applied?: boolean;
  body: Json;
  deadline: string;
  decidedAt?: string;
  decidedRevision?: number;
  decision: "approved" | "rejected" | "timeout" | "withdrawn" | null;
  electorate: Array<{agentId: string; publicKey?: string; weight: number}>;
  equivocations?: Array<{
    agentId: string;
    votes: Array<{
      agentId: string;
      option?: string;
      reason?: string;
      revision: number;
      signature?: string;
      vote: "for" | "against" | "abstain";
    }>;
  }>;
  erased?: boolean;
  f?: number;
  fallback?: "lww" | "vector" | "crdt";
  id: string;
  keys?: Array<KeyResult>;
  lateVoters?: boolean;
  missing: number;
  onApproval: Array<PendingWrite>;
  openedAt: string;
  optionVotes?: Array<number>;
  options?: Array<string>;
  participants: number;
  participation?: string | Array<number>;
  reason?: string;
  revision: number;
  task?: string;
  threshold?: string | Array<number>;
  timeoutMs: number;
  votes: Array<{
    agentId: string;
    option?: string;
    reason?: string;
    revision: number;
    signature?: string;
    vote: "for" | "against" | "abstain";
  }>;
  votesAgainst: number;
  votesFor: number;
  winner?: string;
}

export interface ProposalSummary {
  about?: {revision: number | string; stateKey: string};
  abstentions: number;
  agentId: string;
  algorithm: string;
  applied?: boolean;
  body: Json;
  deadline: string;
  decidedAt?: string;
  decidedRevision?: number;
  decision: "approved" | "rejected" | "timeout" | "withdrawn" | null;
  erased?: boolean;
  f?: number;
  fallback?: "lww" | "vector" | "crdt";
  id: string;
  keys?: Array<KeyResult>;
  lateVoters?: boolean;
  missing: number;
  onApproval: Array<PendingWrite>;
  openedAt: string;
  optionVotes?: Array<number>;
  options?: Array<string>;
  participants: number;
  participation?: string | Array<number>;
  reason?: string;
  revision: number;
  task?: string;
  threshold?: string | Array<number>;
  timeoutMs: number;
  votesAgainst: number;
  votesFor: number;
  winner?: string;
}

export interface PendingWrite {
  base?: number;
  combined?: Array<CombinedChange>;
  crdtType?: "counter" | "set" | "map" | "register";
  delete?: boolean;
  ifRevision?: number;
  ops?: Array<AppliedOperation>;
  patch?: Array<{
    at?: number;
    contested?: boolean;
    continues?: boolean;
    index?: number;
    line?: number;
    new?: Json;
    old?: Json;
    path: string;
  }>;
  stateKey: string;
  strategy?: "lww" | "vector";
  valueOf?: "counter" | "set" | "map" | "register";
}

export interface ProposedChange {
  applies: boolean;
  choice?: string;
  hash?: string;
  keys: Array<{diff: Array<ProposedStep>; stateKey: string}>;
  needsPerson?: boolean;
  reason?: string;
}

export interface ProposedStep {
  idPath?: string;
  index?: number;
  line?: number;
  new?: Json;
  old?: Json;
  path: string;
  section?: string;
}

export interface Tally {
  abstentions: number;
  applied?: boolean;
  counted?: boolean;
  decision: "approved" | "rejected" | "timeout" | "withdrawn" | null;
  equivocated?: boolean;
  id: string;
  keys?: Array<KeyResult>;
  missing: number;
  reason?: string;
  revision: number;
  votesAgainst: number;
  votesFor: number;
}

export interface Question {
  agentId: string;
  answer: string | null;
  answeredBy?: string;
  applied?: boolean;
  askedAt: string;
  choices?: Array<string>;
  deadline: string;
  default?: string;
  endedAt?: string;
  id: string;
  name?: string;
  onAnswer: Record<string, Array<PendingWrite>>;
  person?: string;
  question: string;
  reason?: string;
  revision: number;
  role?: string;
  state: "open" | "answered" | "expired" | "withdrawn";
  task?: string;
  timeoutMs: number;
}

export interface MemoryEntry {
  agentId: string;
  key: string;
  logical?: number;
  namespace: string;
  persistent: boolean;
  revision?: number;
  timestamp?: string;
  value: Json;
}

export interface MemoryUsage {
  namespace: string;
  persistentBytes: number;
  persistentEntries: number;
  volatileBytes: number;
  volatileEntries: number;
}

export interface KeyEvent {
  agentId: string;
  combined?: Array<CombinedChange>;
  crdtType: "counter" | "set" | "map" | "register";
  created?: boolean;
  deleted?: boolean;
  delta?: {ops?: Array<AppliedOperation>; replace?: Json};
  firstRevision?: number;
  logical?: number;
  patch?: Array<DocumentChange>;
  revision: number;
  rewind?: {agentId?: string; revision?: number; since?: number};
  textStep?: {
    at?: number;
    contested?: boolean;
    continues?: boolean;
    index?: number;
    line?: number;
    new?: Json;
    old?: Json;
    path: string;
  };
  timestamp: string;
  version: number;
  via?: string;
}

export interface TaskEvent {
  agentId: string;
  attempt: number;
  holder?: string;
  revision: number;
  state: TaskState;
  time: string;
}

export interface AgentEvent {
  agentId: string;
  became: string;
  revision: number;
  summary: string;
  time: string;
}

export interface Explanation {
  authorCount?: number;
  authors?: Array<{
    agentId: string;
    line?: number;
    lineCount?: number;
    logical?: number;
    path: string;
    revision: number;
    timestamp: string;
  }>;
  crdtType: "counter" | "set" | "map" | "register";
  created?: {
    agentId: string;
    logical?: number;
    revision: number;
    timestamp: string;
  };
  cursor?: string;
  deleted?: {
    agentId: string;
    logical?: number;
    revision: number;
    timestamp: string;
  };
  deletions: number;
  horizon: number;
  partCount: number;
  parts: Array<{
    element?: Json;
    field?: string;
    lost: Array<{
      agentId: string;
      by?: {
        agentId: string;
        logical?: number;
        revision: number;
        timestamp: string;
      };
      logical?: number;
      restoredBy?: number;
      revision: number;
      rule: string;
      timestamp: string;
      value?: Json;
    }>;
    lostCount: number;
    shown?: {
      agentId: string;
      logical?: number;
      restoredBy?: number;
      revision: number;
      timestamp: string;
      value?: Json;
    };
    survived: Array<{
      agentId: string;
      logical?: number;
      revision: number;
      timestamp: string;
    }>;
  }>;
  reading?: {
    agentId: string;
    crdtType: "counter" | "set" | "map" | "register";
    cursor: string;
    logical?: number;
    revision: number;
    siblings?: Json;
    stateKey: string;
    strategy: "lww" | "vector";
    timestamp: string;
    value: Json;
    version: number;
  };
  revision?: number;
  shareCount: number;
  shares: Array<{
    agentId: string;
    entries: number;
    last: Array<{
      agentId: string;
      amount: number | bigint;
      logical?: number;
      revision: number;
      rewind?: boolean;
      timestamp: string;
    }>;
    share: number | bigint;
  }>;
  stateKey: string;
  version?: number;
}

export interface RewindReport {
  blocked: Array<{
    code: string;
    detail: string;
    stateKey: string;
    violations?: Array<Violation>;
  }>;
  changes: Array<{
    after?: Json;
    before?: Json;
    combined?: Array<CombinedChange>;
    crdtType: "counter" | "set" | "map" | "register";
    deleted?: boolean;
    delta?: {ops?: Array<AppliedOperation>; replace?: Json};
    entries: number;
    patch?: Array<DocumentChange>;
    stateKey: string;
  }>;
  conflicts?: Array<DocumentConflict>;
  dependentCount: number;
  dependents: Array<{agentId: string; revision: number; stateKey: string}>;
  entries: number;
  plannedAt: number;
  revision: number | null;
  staying?: Array<{agentId: string; detail: string; revision: number; stateKey: string}>;
  stayingCount: number;
  unchanged: Array<string>;
}

export interface TrimReport {
  endedQuestions?: Array<string>;
  entries: number;
  horizon: number;
  keptConflicts: Array<{agentId: string; id: number; keys: Array<string>}>;
  keptProposals?: Array<string>;
  openProposals: Array<string>;
  openQuestions: Array<string>;
  swarm: string;
}

export interface Violation {message: string; path: string; rule: string}

export interface Misfit {stateKey: string; violations: Array<Violation>}

export interface Contribution {
  agentId: string;
  fate: "merged" | "already_there" | "without_base" | "refused" | "failed";
  ops?: Array<AppliedOperation>;
  reason?: string;
  revision?: number;
  value?: Json;
}

export interface LogEntry {
  agent?: Record<string, Json>;
  agentId: string;
  appendedAt: string;
  approvedWrites?: Array<PendingWrite>;
  ask?: Record<string, Json>;
  became: string;
  changes?: Array<Json>;
  checks?: Array<{revision: number; stateKey: string}>;
  commandId: string;
  consensus?: Record<string, Json>;
  copies?: Record<string, Json>;
  copyId?: string;
  effects?: Record<string, Json>;
  followers?: Array<number>;
  journal?: Record<string, Json>;
  message?: Record<string, Json>;
  outcome: LogOutcome;
  question?: Record<string, Json>;
  replica?: Record<string, Json>;
  reservation?: Record<string, Json>;
  revision: number;
  rewind?: {
    agentId?: string;
    effects: Json;
    keys?: Array<string>;
    partial?: boolean;
    plannedAt: number;
    revision?: number;
    since?: number;
  };
  scope?: {locks?: number; step?: string; taskId?: string};
  settings?: {
    limits: {
      finishedTaskBytes?: number;
      finishedTaskMs?: number;
      finishedTasks?: number;
      replicaIdleMs?: number;
      retireAfterMs?: number;
      siblings?: number;
      taskAgingMs?: number;
      valueBytes?: number;
    };
    policies: Array<{
      crdtType?: "counter" | "set" | "map" | "register";
      max?: number | bigint;
      merge?: Record<string, Json>;
      min?: number | bigint;
      pattern: string;
      retention?: {idleMs?: number};
      schema?: Json;
      strategy?: "lww" | "vector";
      writers?: Array<string>;
    }>;
    retention?: {historyEntries?: number; historyMs?: number};
    taskLimits?: Array<{pattern: string; perMs?: number; running?: number; starts?: number}>;
    topology?: {center?: string; kind: string; width: number};
  };
  settles?: number;
  summary: string;
  task?: Record<string, Json>;
  via?: string;
  writes?: Array<PendingWrite>;
}

export interface LogOutcome {
  agent?: Record<string, Json>;
  consensus?: Record<string, Json>;
  keys?: Array<KeyResult>;
  message?: Record<string, Json>;
  question?: Record<string, Json>;
  refusal?: {
    acceptedTo?: number;
    after?: number;
    agentId?: string;
    asked?: string;
    base?: number;
    code: string;
    conflictCount?: number;
    conflictId?: number;
    conflicts?: Array<DocumentConflict>;
    copyId?: string;
    current?: number;
    decision?: string;
    detail: string;
    expired?: boolean;
    failed?: Array<FailedPart>;
    head?: number;
    held?: string;
    holds?: string;
    horizon?: number;
    left?: {down: number | bigint; up: number | bigint};
    limit?: number;
    limitName?: string;
    max?: number | bigint;
    members?: number;
    min?: number | bigint;
    n?: number;
    needed?: number;
    owner?: string;
    part?: string;
    path?: string;
    proposal?: string;
    purpose?: string;
    questionId?: string;
    replica?: string;
    reserved?: {down: number | bigint; up: number | bigint};
    revision?: number;
    since?: string;
    state?: string;
    stateKey?: string;
    step?: string;
    sum?: number | bigint;
    taskId?: string;
    to?: string;
    token?: string;
    until?: string | null;
    value?: Json;
    violations?: Array<Violation>;
    what?: string;
    why?: string;
  };
  repeated?: boolean;
  replica?: Json;
  reservation?: Record<string, Json>;
  result: "applied" | "refused";
  revision: number;
  task?: Record<string, Json>;
}

export interface Problem {
  acceptedTo?: number;
  after?: number;
  agentId?: string;
  asked?: string;
  base?: number;
  code: ErrorCode;
  column?: number;
  conflictCount?: number;
  conflictId?: number;
  conflicts?: Array<DocumentConflict>;
  copyId?: string;
  current?: number;
  decision?: string;
  detail: string;
  expired?: boolean;
  failed?: Array<FailedPart>;
  field?: string;
  head?: number;
  held?: string;
  holds?: string;
  horizon?: number;
  left?: {down: number | bigint; up: number | bigint};
  limit?: number;
  limitName?: string;
  line?: number;
  max?: number | bigint;
  members?: number;
  min?: number | bigint;
  n?: number;
  needed?: number;
  owner?: string;
  part?: string;
  path?: string;
  proposal?: string;
  purpose?: string;
  questionId?: string;
  replica?: string;
  report?: {
    asked: number;
    conflicts: Array<Contribution>;
    contributions: Array<Contribution>;
    copies: Array<{agentId: string; agrees: boolean; copyId: string; reason?: string}>;
    discarded: Array<{agentId: string; removalBlockedBy?: string; revision: number}>;
    durationMs: number;
    lost: Array<{
      agentId: string;
      by?: string;
      detail: string;
      path: string;
      reason: "overwritten" | "removal_ignored" | "rejected";
      revision: number;
    }>;
    missing: Array<{agentId: string; reason: string}>;
    quorum: number;
    responders: Array<string>;
    result: Json;
    revision: number;
    stateKey: string;
  };
  reserved?: {down: number | bigint; up: number | bigint};
  revision?: number;
  since?: string;
  state?: string;
  stateKey?: string;
  status: number;
  step?: string;
  sum?: number | bigint;
  taskId?: string;
  title: string;
  to?: string;
  token?: string;
  type: string;
  until?: string | null;
  value?: Json;
  violations?: Array<Violation>;
  what?: string;
  why?: string;
}

export type ErrorCode =
  | "already_applied"
  | "answers_left_out"
  | "bound_exceeded"
  | "busy"
  | "changed_since_planned"
  | "check_failed"
  | "circular"
  | "clock_ahead"
  | "condition_failed"
  | "copy_in_use"
  | "corrupt"
  | "counter_overflow"
  | "disk_full"
  | "duplicate_name"
  | "edit_skipped"
  | "electorate_unreachable"
  | "engine_failed"
  | "forbidden"
  | "future_revision"
  | "has_siblings"
  | "headers_too_large"
  | "idempotency_mismatch"
  | "internal"
  | "invalid"
  | "invalid_edit"
  | "invalid_step"
  | "lease_lost"
  | "limit"
  | "limit_full"
  | "mailbox_full"
  | "malformed"
  | "memory_full"
  | "merge_conflict"
  | "method_not_allowed"
  | "misdirected"
  | "needs_steps"
  | "no_fallback"
  | "no_public_key"
  | "no_such_choice"
  | "no_tokens"
  | "no_weight"
  | "not_a_person"
  | "not_acceptable"
  | "not_allowed"
  | "not_applied"
  | "not_asked"
  | "not_asker"
  | "not_damaged"
  | "not_due"
  | "not_first"
  | "not_for_agent"
  | "not_found"
  | "not_in_electorate"
  | "not_reached"
  | "not_ready"
  | "not_reservable"
  | "not_supported"
  | "not_validated"
  | "not_yours"
  | "omitted_part"
  | "out_of_bounds"
  | "out_of_order"
  | "outcome_unknown"
  | "over_limit"
  | "over_quota"
  | "question_open"
  | "question_over"
  | "quorum_not_reached"
  | "rate_limited"
  | "refused"
  | "replica_closed"
  | "replica_forked"
  | "request_timeout"
  | "reservation_lost"
  | "reserved"
  | "schema_violation"
  | "shutting_down"
  | "stale_base"
  | "step_changed"
  | "step_too_large"
  | "strategy_mismatch"
  | "swarm_exists"
  | "task_changed"
  | "too_large"
  | "too_many_agents"
  | "too_many_proposals"
  | "too_many_questions"
  | "too_many_refused"
  | "too_many_reservations"
  | "too_many_siblings"
  | "too_many_steps"
  | "too_many_tasks"
  | "trimmed"
  | "type_mismatch"
  | "unauthorized"
  | "unknown_agent"
  | "unknown_conflict"
  | "unknown_copy"
  | "unknown_key"
  | "unknown_limit"
  | "unknown_path"
  | "unknown_proposal"
  | "unknown_question"
  | "unknown_replica"
  | "unknown_request"
  | "unknown_session"
  | "unknown_step"
  | "unknown_swarm"
  | "unknown_task"
  | "unknown_token"
  | "unreachable_agent"
  | "unseen_edit"
  | "unsupported_media_type"
  | "value_too_large"
  | "voting_over"
  | "would_repeat"
  | "wrong_host"
  | "wrong_origin"
  | "wrong_state";
