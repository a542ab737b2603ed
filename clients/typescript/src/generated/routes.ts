// Generated from the hub's /openapi.json by `Tools/typescript generate`. Do not edit.

import type {Json} from "../json.js";
import type * as Requests from "./requests.js";
import type * as Responses from "./responses.js";

export interface Routes {
  "POST /v1/detect": {
    body: {
      strategy?: "lww" | "vector" | "crdt";
      versions: ReadonlyArray<{
        agentId: string;
        crdtState?: unknown;
        crdtType?: "counter" | "set" | "map" | "register";
        logical?: number;
        metadata?: Record<string, unknown>;
        siblings?: unknown;
        stateKey: string;
        timestamp: string | Date;
        value: unknown;
        vectorClock?: Record<string, number>;
        version: number;
      }>;
    };
    response: {conflicts: Array<string>};
  };
  "POST /v1/merge": {
    body: {
      base?: unknown;
      format?: "text" | "markdown" | "yaml" | "toml" | "json" | "code";
      merge?: Record<string, unknown>;
      prefer?: "stored" | "written";
      sameChange?: "standard" | "accept" | "refuse" | "numeric_strings";
      stored: unknown;
      written: unknown;
    };
    response: Responses.MergeOutcome;
  };
  "POST /v1/resolve": {
    body: {
      stateKey?: string;
      strategy: "lww" | "vector" | "crdt";
      versions: ReadonlyArray<{
        agentId: string;
        crdtState?: unknown;
        crdtType?: "counter" | "set" | "map" | "register";
        logical?: number;
        metadata?: Record<string, unknown>;
        siblings?: unknown;
        stateKey: string;
        timestamp: string | Date;
        value: unknown;
        vectorClock?: Record<string, number>;
        version: number;
      }>;
    };
    response: {
      agentId: string;
      crdtState?: Json;
      crdtType?: "counter" | "set" | "map" | "register";
      logical?: number;
      metadata?: Record<string, Json>;
      siblings?: Json;
      stateKey: string;
      timestamp: string;
      value: Json;
      vectorClock?: Record<string, number>;
      version: number;
    };
  };
  "GET /v1/swarms": {
    query: {after?: string; limit?: number};
    response: {next: string | null; swarms: Array<{cursor?: string; swarm: string}>};
  };
  "GET ~": {
    query: {atLeast?: number | string; waitMs?: number};
    response: Responses.SwarmStatus;
  };
  "PUT ~": {
    query: {agentId?: string};
    body: Requests.SwarmSettings;
    response: Responses.SwarmStatus;
  };
  "PUT ~/policy": {
    query: {agentId?: string};
    body: {
      policy: {
        crdtType?: "counter" | "set" | "map" | "register";
        max?: number | bigint;
        merge?: Record<string, unknown>;
        min?: number | bigint;
        pattern: string;
        retention?: {idleMs?: number};
        schema?: unknown;
        strategy?: "lww" | "vector";
        writers?: ReadonlyArray<string>;
      };
      refuseDrops?: boolean;
      replace?: boolean;
    };
    response: {
      changed: boolean;
      dropped: Array<string>;
      misfitCount?: number;
      misfits?: Array<Responses.Misfit>;
      misfitsIncomplete?: boolean;
    };
  };
  "DELETE ~": {
    query: {agentId?: string; revokeTokens?: boolean};
    response: {
      deleted: boolean;
      revokedTokens: Array<string>;
      tokens: Array<string>;
    };
  };
  "GET ~/agents": {
    query: {
      after?: string;
      atLeast?: number | string;
      limit?: number;
      waitMs?: number;
    };
    response: {
      agents: Array<Responses.Agent>;
      next: string | null;
      revision: number;
    };
  };
  "GET ~/agents/{agent}": {
    path: {agent: string};
    query: {atLeast?: number | string; waitMs?: number};
    response: Responses.Agent;
  };
  "PUT ~/agents/{agent}": {
    path: {agent: string};
    body: Requests.AgentProfile;
    response: Responses.Agent;
  };
  "DELETE ~/agents/{agent}": {
    path: {agent: string};
    query: {agentId?: string};
    response: {unregistered: boolean};
  };
  "POST ~/agents/{agent}/heartbeat": {
    path: {agent: string};
    body: {
      agentId?: string;
      busyForMs?: number;
      progress?: unknown;
      status?: unknown;
    };
    response: Responses.Agent;
  };
  "GET ~/agents/{agent}/history": {
    path: {agent: string};
    query: {before?: number | string; limit?: number};
    response: {
      events: Array<Responses.AgentEvent>;
      horizon: number;
      next: string | null;
      revision: number;
    };
  };
  "GET ~/agents/{agent}/inbox": {
    path: {agent: string};
    query: {
      after?: string;
      atLeast?: number | string;
      dead?: boolean;
      limit?: number;
      waitMs?: number;
    };
    response: {
      messages: Array<Responses.MessageRecord>;
      next: string | null;
      revision: number;
    };
  };
  "POST ~/agents/{agent}/inbox/ack": {
    path: {agent: string};
    body: {agentId?: string; ids: ReadonlyArray<string>};
    response: {acknowledged: number};
  };
  "POST ~/agents/{agent}/inbox/receive": {
    path: {agent: string};
    body: {
      agentId?: string;
      max?: number | bigint;
      replyTo?: string;
      visibilityMs?: number;
      waitMs?: number;
    };
    response: {messages: Array<Responses.MessageRecord>};
  };
  "POST ~/batch": {
    body: {
      agentId?: string;
      checks?: ReadonlyArray<Requests.Check>;
      lease?: string;
      tasks?: ReadonlyArray<Requests.NewTask>;
      writes?: ReadonlyArray<Requests.Write>;
    };
    response: Responses.BatchResult;
  };
  "GET ~/changes": {
    query: {
      as?: "delta" | "value";
      atLeast?: number | string;
      limit?: number;
      maxBytes?: number;
      origins?: boolean;
      prefix?: string;
      since?: string;
      waitMs?: number;
    };
    response: Responses.ChangesPage;
  };
  "GET ~/conflicts": {
    query: {before?: number; limit?: number; stateKey?: string};
    response: {conflicts: Array<Responses.KeptWrite>; next: number | null};
  };
  "GET ~/conflicts/{conflict}": {path: {conflict: string}; response: Responses.KeptWrite};
  "POST ~/conflicts/{conflict}/settle": {
    path: {conflict: string};
    body: {
      acceptGuess?: boolean;
      agentId?: string;
      choices?: ReadonlyArray<"stored" | "written">;
      discard?: boolean;
      prefer?: "stored" | "written";
      withFollowers?: boolean;
    };
    response: Responses.BatchResult;
  };
  "POST ~/copies/close": {
    body: {agentId?: string; copies: ReadonlyArray<string>; suspendOn?: string};
    response: {closed: boolean};
  };
  "POST ~/copies/collect": {
    body: {
      copyId: string;
      cursor?: string;
      fields?: ReadonlyArray<string>;
      prefix?: string;
      scope?: string;
      source?: "state" | "questions" | "changes";
      stream: string;
      where?: Record<string, unknown>;
    };
    response: {collecting: boolean};
  };
  "POST ~/copies/confirm": {
    body: {copies: ReadonlyArray<string>; requestId: string; stream: string};
    response: {confirmed: boolean};
  };
  "POST ~/copies/open": {
    body: {
      agentId?: string;
      copies: ReadonlyArray<{
        copyId: string;
        cursor?: string;
        sent?: number;
        stateKey: string;
        whole?: boolean;
      }>;
      stream: string;
    };
    response: {opened: boolean};
  };
  "POST ~/copies/unwatch": {
    body: {copies: ReadonlyArray<string>; stream: string};
    response: {watching: boolean};
  };
  "POST ~/copies/watch": {
    body: {
      copies: ReadonlyArray<{
        copyId: string;
        cursor?: string;
        sent?: number;
        stateKey: string;
        whole?: boolean;
      }>;
      stream: string;
    };
    response: {watching: boolean};
  };
  "POST ~/copies/{copy_id}/edits": {
    path: {copyId: string};
    body: {
      agentId?: string;
      base?: string;
      edits: ReadonlyArray<{
        ageMs?: number;
        base?: string;
        followsRejected?: boolean;
        from?: ReadonlyArray<{
          at?: number;
          contested?: boolean;
          continues?: boolean;
          index?: number;
          line?: number;
          new?: unknown;
          old?: unknown;
          path: string;
        }>;
        n: number;
        ops?: ReadonlyArray<Requests.Operation>;
        overwrites?: boolean;
        patch?: ReadonlyArray<{
          at?: number;
          contested?: boolean;
          continues?: boolean;
          index?: number;
          line?: number;
          new?: unknown;
          old?: unknown;
          path: string;
        }>;
        rules?: Record<string, unknown>;
        scope?: {lease?: string; locks?: ReadonlyArray<string>; step?: string};
      }>;
    };
    response: {accepted: number; cursor: string};
  };
  "GET ~/log": {
    query: {
      agent?: string;
      before?: number | string;
      from?: string;
      key?: string;
      kind?: "conflict" | "message";
      limit?: number;
      since?: string;
      task?: string;
      textSteps?: boolean;
      until?: string;
    };
    response: {
      cursor: string;
      entries: Array<Responses.LogEntry>;
      next: string | null;
      revision: number;
    };
  };
  "GET ~/memory": {
    response: {
      namespaces: Array<Responses.MemoryUsage>;
      next: string | null;
      revision: number;
    };
  };
  "GET ~/memory/{namespace}": {
    path: {namespace: string};
    query: {after?: string; limit?: number; pattern?: string};
    response: {
      entries: Array<Responses.MemoryEntry>;
      next: string | null;
      revision: number;
    };
  };
  "DELETE ~/memory/{namespace}": {
    path: {namespace: string};
    query: {agentId?: string};
    response: {deleted: number};
  };
  "GET ~/memory/{namespace}/{key}": {
    path: {namespace: string; key: string};
    response: Responses.MemoryEntry;
  };
  "PUT ~/memory/{namespace}/{key}": {
    path: {namespace: string; key: string};
    query: {persistent?: boolean};
    body: {agentId?: string; value: unknown};
    response: Responses.MemoryEntry;
  };
  "DELETE ~/memory/{namespace}/{key}": {
    path: {namespace: string; key: string};
    query: {agentId?: string};
    response: {deleted: boolean};
  };
  "POST ~/messages": {
    body: {
      agentId?: string;
      body: unknown;
      replyTo?: string;
      replyWithinMs?: number;
      routed?: boolean;
      to: string;
    };
    response: {id: string; recipients: number; revision: number};
  };
  "GET ~/proposals": {
    query: {
      after?: string;
      atLeast?: number | string;
      limit?: number;
      open?: boolean;
      waitMs?: number;
    };
    response: {
      next: string | null;
      proposals: Array<Responses.ProposalSummary>;
      revision: number;
      statistics: {
        applied: number;
        approved: number;
        longestMs: number;
        meanMs: number | null;
        notApplied: number;
        opened: number;
        rejected: number;
        timeouts: number;
      };
    };
  };
  "POST ~/proposals": {
    body: {
      about?: {revision: number | string; stateKey: string};
      agentId?: string;
      algorithm?: string;
      body: unknown;
      electorate?: ReadonlyArray<string>;
      f?: number;
      fallback?: "lww" | "vector" | "crdt";
      lateVoters?: boolean;
      onApproval?: ReadonlyArray<Requests.Write>;
      options?: ReadonlyArray<string>;
      participation?: string | ReadonlyArray<number>;
      task?: string;
      threshold?: string | ReadonlyArray<number>;
      timeoutMs?: number;
    };
    response: {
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
      keys?: Array<Responses.KeyResult>;
      lateVoters?: boolean;
      missing: number;
      onApproval: Array<Responses.PendingWrite>;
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
      warning?: string;
      winner?: string;
    };
  };
  "GET ~/proposals/{proposal}": {
    path: {proposal: string};
    query: {atLeast?: number | string; waitMs?: number};
    response: Responses.Proposal;
  };
  "GET ~/proposals/{proposal}/changes": {
    path: {proposal: string};
    response: {changes: Array<Responses.ProposedChange>};
  };
  "POST ~/proposals/{proposal}/votes": {
    path: {proposal: string};
    body: {
      agentId?: string;
      option?: string;
      reason?: string;
      signature?: string;
      vote?: "for" | "against" | "abstain";
    };
    response: Responses.Tally;
  };
  "POST ~/prune": {
    body: {
      agentId?: string;
      dead?: boolean;
      dryRun?: boolean;
      endedBy: string | Date;
    };
    response: {tasks: number};
  };
  "GET ~/questions": {
    query: {after?: string; limit?: number; open?: boolean};
    response: {
      next: string | null;
      questions: Array<Responses.Question>;
      revision: number;
    };
  };
  "POST ~/questions": {
    body: {
      agentId?: string;
      choices?: ReadonlyArray<string>;
      default?: string;
      name?: string;
      onAnswer?: Record<string, ReadonlyArray<Requests.Write>>;
      person?: string;
      question: string;
      role?: string;
      task?: string;
      timeoutMs?: number;
      waitMs?: number;
    };
    response: {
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
      onAnswer: Record<string, Array<Responses.PendingWrite>>;
      person?: string;
      question: string;
      reason?: string;
      revision: number;
      role?: string;
      state: "open" | "answered" | "expired" | "withdrawn";
      task?: string;
      timeoutMs: number;
      warning?: string;
    };
  };
  "POST ~/questions/prune": {
    body: {agentId?: string; dryRun?: boolean; endedBy: string | Date};
    response: {questions: number};
  };
  "GET ~/questions/{question}": {
    path: {question: string};
    query: {waitMs?: number};
    response: Responses.Question;
  };
  "POST ~/questions/{question}/answer": {
    path: {question: string};
    body: {agentId?: string; answer: string; changeHash?: string};
    response: Responses.Question;
  };
  "GET ~/questions/{question}/changes": {
    path: {question: string};
    response: {changes: Array<Responses.ProposedChange>};
  };
  "POST ~/questions/{question}/withdraw": {
    path: {question: string};
    body: {agentId?: string};
    response: Responses.Question;
  };
  "POST ~/read": {
    body: {
      checks?: ReadonlyArray<Requests.Check>;
      parts: ReadonlyArray<{path?: string; stateKey: string}>;
    };
    response: {
      parts: Array<{
        check: string;
        cursor: string;
        path: string;
        stateKey: string;
        unchangedSince: number;
        value?: Json;
      }>;
    };
  };
  "GET ~/reservations": {
    query: {after?: string; file?: string; limit?: number};
    response: {
      next: string | null;
      reservations: Array<Responses.Reservation>;
      revision: number;
    };
  };
  "POST ~/reservations": {
    body: {
      agentId?: string;
      files?: ReadonlyArray<string>;
      lease?: string;
      leaseMs?: number;
      names?: ReadonlyArray<string>;
      purpose?: string;
      scope?: ReadonlyArray<string>;
      shared?: boolean;
      waitMs?: number;
    };
    response: Responses.Reservation;
  };
  "POST ~/reservations/release": {
    body: {agentId?: string; force?: boolean; token: string};
    response: {released: boolean; token: string};
  };
  "POST ~/reservations/renew": {
    body: {agentId?: string; leaseMs: number; token: string};
    response: {expiresAt: string; token: string};
  };
  "POST ~/rewind": {
    body: {
      agentId?: string;
      author?: string;
      dryRun?: boolean;
      keys?: ReadonlyArray<string>;
      last?: boolean;
      partial?: boolean;
      revision?: number | string;
      since?: number | string;
      stateKey?: string;
    };
    response: Responses.RewindReport;
  };
  "GET ~/state": {
    query: {
      after?: string;
      atLeast?: number | string;
      include?: "value";
      limit?: number;
      prefix?: string;
      waitMs?: number;
    };
    response: {
      cursor: string;
      keys: Array<Responses.KeySummary>;
      next: string | null;
      revision: number;
    };
  };
  "GET ~/state/{state_key}": {
    path: {stateKey: string};
    query: {
      at?: number | string;
      atLeast?: number | string;
      path?: string;
      section?: string;
      waitMs?: number;
    };
    response: Responses.Reading;
  };
  "PUT ~/state/{state_key}": {
    path: {stateKey: string};
    body: {
      agentId?: string;
      base?: number | string;
      crdtType?: "counter" | "set" | "map" | "register";
      ifRevision?: number | string;
      lease?: string;
      replace?: boolean;
      share?: number | bigint;
      strategy?: "lww" | "vector";
      value?: unknown;
    };
    response: Responses.Written;
  };
  "DELETE ~/state/{state_key}": {
    path: {stateKey: string};
    query: {
      agentId?: string;
      base?: number | string;
      ifRevision?: number | string;
    };
    response: {cursor: string; revision: number};
  };
  "GET ~/state/{state_key}/explain": {
    path: {stateKey: string};
    query: {
      atLeast?: number | string;
      element?: string;
      field?: string;
      limit?: number;
      path?: string;
      waitMs?: number;
    };
    response: Responses.Explanation;
  };
  "GET ~/state/{state_key}/history": {
    path: {stateKey: string};
    query: {
      as?: "delta" | "patch" | "runs";
      atLeast?: number | string;
      before?: number | string;
      limit?: number;
      waitMs?: number;
    };
    response: {
      changes: Array<Responses.KeyEvent>;
      horizon: number;
      next: string | null;
      revision: number;
      stateKey: string;
    };
  };
  "POST ~/state/{state_key}/merge": {
    path: {stateKey: string};
    query: {include?: "value"};
    body: {
      agentId?: string;
      base?: number | string;
      baseValue?: unknown;
      crdtType?: "counter" | "set" | "map" | "register";
      edits?: ReadonlyArray<Requests.EditFields>;
      ifRevision?: number | string;
      keep?: boolean;
      lease?: string;
      merge?: unknown;
      prefer?: "stored" | "written";
      sameChange?: "standard" | "accept" | "refuse" | "numeric_strings";
    };
    response: Responses.DocumentWritten;
  };
  "POST ~/state/{state_key}/ops": {
    path: {stateKey: string};
    body: {
      agentId?: string;
      base?: number | string;
      crdtType?: "counter" | "set" | "map" | "register";
      ifRevision?: number | string;
      lease?: string;
      ops: ReadonlyArray<Requests.Operation>;
      strategy?: "lww" | "vector";
    };
    response: Responses.Written;
  };
  "POST ~/state/{state_key}/read": {
    path: {stateKey: string};
    body: {checks?: ReadonlyArray<Requests.Check>; path?: string};
    response: {
      check: string;
      cursor: string;
      path: string;
      stateKey: string;
      unchangedSince: number;
      value?: Json;
    };
  };
  "POST ~/state/{state_key}/sync": {
    path: {stateKey: string};
    body: {
      all?: boolean;
      quorum?: number;
      strategy?: "lww" | "vector" | "crdt";
      timeoutMs?: number;
    };
    response: {
      asked: number;
      conflicts: Array<Responses.Contribution>;
      contributions: Array<Responses.Contribution>;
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
  };
  "POST ~/sync/{request_id}/responses": {
    path: {requestId: string};
    body: {
      agentId?: string;
      base?: number | string;
      correction?: boolean;
      logical?: number;
      ops?: ReadonlyArray<Requests.Operation>;
      receivesResults?: boolean;
      restartedAt?: string;
      share?: number | bigint;
      timestamp?: string | Date;
      value?: unknown;
    };
    response: {accepted?: boolean; joined?: boolean};
  };
  "GET ~/tasks": {
    query: {
      after?: string;
      atLeast?: number | string;
      limit?: number;
      order?: string;
      plan?: string;
      state?: "waiting" | "ready" | "leased" | "completed" | "dead" | "cancelled" | "blocked";
      waitMs?: number;
    };
    response: {
      next: string | null;
      revision: number;
      tasks: Array<Responses.TaskRecord>;
    };
  };
  "POST ~/tasks": {
    body: {
      agentId?: string;
      approval?: string;
      assignedTo?: string;
      deadline?: string | Date;
      dependsOn?: ReadonlyArray<string>;
      files?: ReadonlyArray<string>;
      leaseMs?: number;
      limits?: ReadonlyArray<string>;
      maxAttempts?: number;
      name?: string;
      notBefore?: string | Date;
      payload: unknown;
      plan?: string;
      priority?: "critical" | "high" | "medium" | "low" | "background";
      requiredCapabilities?: ReadonlyArray<string>;
      title?: string;
      traceContext?: {traceparent: string; tracestate?: string};
    };
    response: Responses.TaskRecord;
  };
  "POST ~/tasks/claim": {
    body: {
      agentId?: string;
      brief?: boolean;
      capability?: string;
      count?: number;
      leaseMs?: number;
      separateFiles?: boolean;
      steps?: boolean;
      waitMs?: number;
    };
    response: {
      outlook?: {
        absentAssignee?: string;
        blocked: number;
        completed: number;
        dead: number;
        detail: string;
        fileHolder?: string;
        fullLimit?: string;
        held: number;
        holdings: Array<{
          agentId: string;
          silenceMs: number | null;
          taskId: string;
          title: string;
          waiting: number;
        }>;
        limited?: number;
        ready: number;
        reasons: {
          assigned?: number;
          capabilities?: number;
          capacity?: number;
          dependency?: number;
          files?: number;
          limit?: number;
          own?: number;
          rejected?: number;
          steps?: number;
          time?: number;
          vote?: number;
        };
        waiting: number;
      };
      tasks: Array<Responses.TaskClaim>;
    };
  };
  "POST ~/tasks/complete": {
    body: {
      agentId?: string;
      claim?: {
        capability?: string;
        count?: number;
        leaseMs?: number;
        separateFiles?: boolean;
        steps?: boolean;
      };
      completions: ReadonlyArray<Requests.Completion>;
    };
    response: {
      results: Array<{
        error?: {
          acceptedTo?: number;
          after?: number;
          agentId?: string;
          asked?: string;
          base?: number;
          code: string;
          conflictCount?: number;
          conflictId?: number;
          conflicts?: Array<Responses.DocumentConflict>;
          copyId?: string;
          current?: number;
          decision?: string;
          detail: string;
          expired?: boolean;
          failed?: Array<Responses.FailedPart>;
          field?: string;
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
          status: number;
          step?: string;
          sum?: number | bigint;
          taskId?: string;
          to?: string;
          token?: string;
          until?: string | null;
          value?: Json;
          violations?: Array<Responses.Violation>;
          what?: string;
          why?: string;
        };
        id: string;
        keys?: Array<Responses.KeyResult>;
        revision?: number;
        state?: "completed";
      }>;
      tasks?: Array<Responses.TaskClaim>;
    };
  };
  "POST ~/tasks/plan": {
    body: {
      agentId?: string;
      plan?: string;
      tasks: ReadonlyArray<Requests.NewTask>;
    };
    response: {tasks: Array<{id: string; name?: string; number?: number}>};
  };
  "POST ~/tasks/watch": {
    body: {agentId?: string; tokens: ReadonlyArray<string>; waitMs?: number};
    response: {lost: Array<{reason: string; token: string}>};
  };
  "GET ~/tasks/{task}": {
    path: {task: string};
    query: {atLeast?: number | string; waitMs?: number};
    response: Responses.TaskRecord;
  };
  "PATCH ~/tasks/{task}": {
    path: {task: string};
    body: {
      agentId?: string;
      approval?: string | null;
      assignedTo?: string | null;
      deadline?: string | Date | null;
      dependsOn?: ReadonlyArray<string> | null;
      files?: ReadonlyArray<string> | null;
      forget?: string;
      ifRevision?: number;
      limits?: ReadonlyArray<string> | null;
      maxAttempts?: number | null;
      name?: string | null;
      notBefore?: string | Date | null;
      payload?: unknown;
      plan?: string | null;
      priority?: "critical" | "high" | "medium" | "low" | "background" | null;
      requiredCapabilities?: ReadonlyArray<string> | null;
      title?: string | null;
      traceContext?: {traceparent: string; tracestate?: string} | null;
    };
    response: Responses.TaskRecord;
  };
  "GET ~/tasks/{task}/blockers": {
    path: {task: string};
    response: {
      tasks: Array<{
        agentId?: string;
        id: string;
        number?: number;
        reason?: string;
        state: Responses.TaskState;
        title: string;
      }>;
    };
  };
  "POST ~/tasks/{task}/cancel": {
    path: {task: string};
    body: {agentId?: string};
    response: Responses.TaskTransition;
  };
  "POST ~/tasks/{task}/claim": {
    path: {task: string};
    body: {agentId?: string; leaseMs?: number};
    response: Responses.TaskClaim;
  };
  "POST ~/tasks/{task}/complete": {
    path: {task: string};
    body: {
      agentId?: string;
      ask?: {
        choices?: ReadonlyArray<string>;
        default?: string;
        name?: string;
        onAnswer?: Record<string, ReadonlyArray<Requests.Write>>;
        person?: string;
        question: string;
        role?: string;
        task?: string;
        timeoutMs?: number;
      };
      checks?: ReadonlyArray<Requests.Check>;
      messages?: ReadonlyArray<Requests.OutgoingMessage>;
      result?: unknown;
      tasks?: ReadonlyArray<Requests.NewTask>;
      token: string;
      writes?: ReadonlyArray<Requests.Write>;
    };
    response: Responses.TaskCompletion;
  };
  "POST ~/tasks/{task}/fail": {
    path: {task: string};
    body: {
      afterMs?: number;
      agentId?: string;
      detail?: string;
      reason: string;
      retry?: boolean;
      token: string;
    };
    response: Responses.TaskTransition;
  };
  "GET ~/tasks/{task}/history": {
    path: {task: string};
    query: {before?: number | string; limit?: number};
    response: {
      events: Array<Responses.TaskEvent>;
      horizon: number;
      next: string | null;
      revision: number;
    };
  };
  "POST ~/tasks/{task}/notes": {
    path: {task: string};
    body: {agentId?: string; text: string};
    response: Responses.TaskTransition;
  };
  "POST ~/tasks/{task}/release": {
    path: {task: string};
    body: {afterMs?: number; agentId?: string; token: string};
    response: Responses.TaskTransition;
  };
  "POST ~/tasks/{task}/renew": {
    path: {task: string};
    body: {agentId?: string; leaseMs?: number; token: string};
    response: {
      expiresAt: string;
      id: string;
      revision: number;
      state: Responses.TaskState;
    };
  };
  "POST ~/tasks/{task}/requeue": {
    path: {task: string};
    body: {agentId?: string; forget?: string};
    response: Responses.TaskTransition;
  };
  "POST ~/tasks/{task}/restart-step": {
    path: {task: string};
    body: {agentId?: string; name: string; token: string};
    response: {keys: Array<string>; revision: number};
  };
  "GET ~/tasks/{task}/steps": {
    path: {task: string};
    response: {
      children: Array<{
        id: string;
        number?: number;
        state: Responses.TaskState;
        title: string;
      }>;
      revision: number;
      steps: Array<Responses.TaskStep>;
    };
  };
  "POST ~/tasks/{task}/steps": {
    path: {task: string};
    body: {
      agentId?: string;
      ask?: {
        choices?: ReadonlyArray<string>;
        default?: string;
        onAnswer?: Record<string, ReadonlyArray<Requests.Write>>;
        person?: string;
        question: string;
        role?: string;
        timeoutMs?: number;
      };
      checks?: ReadonlyArray<Requests.Check>;
      children?: ReadonlyArray<Requests.NewTask>;
      elapsedMs?: number;
      handles?: ReadonlyArray<string>;
      name: string;
      tasks?: ReadonlyArray<Requests.NewTask>;
      token: string;
      value?: unknown;
      wait?: {
        afterMs?: number;
        atLeast?: number;
        proposal?: string;
        sleepMs?: number;
        tasks?: ReadonlyArray<string>;
      };
      writes?: ReadonlyArray<Requests.Write>;
    };
    response: {revision: number; step: Responses.TaskStep};
  };
  "POST ~/tasks/{task}/suspend": {
    path: {task: string};
    body: {agentId?: string; token: string; waits: ReadonlyArray<string>};
    response: {
      id: string;
      revision: number;
      state: Responses.TaskState;
      steps: Array<Responses.TaskStep>;
    };
  };
  "POST ~/tasks/{task}/unassign": {
    path: {task: string};
    body: {agentId?: string};
    response: Responses.TaskTransition;
  };
  "GET ~/topology": {
    query: {
      after?: string;
      atLeast?: number | string;
      from?: string;
      limit?: number;
      to?: string;
      waitMs?: number;
    };
    response: {
      agents: Array<{
        agentId: string;
        health: "healthy" | "degraded" | "critical" | "failed";
        linkCount: number;
        links: Array<string>;
        stuck: boolean;
      }>;
      linkCount: number;
      next: string | null;
      path?: Array<string>;
      revision: number;
      shape: "mesh" | "star" | "ring" | "hierarchical";
      topology: {center?: string; kind: string; width: number};
    };
  };
  "POST ~/trim": {response: Responses.TrimReport};
}
