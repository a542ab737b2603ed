// Generated from the hub's /openapi.json by `Tools/typescript generate`. Do not edit.

import type * as Requests from "./requests.js";
import type * as Responses from "./responses.js";

export interface Routes {
  "GET /v1/swarms": {
    query: {after?: string; limit?: number};
    response: {next: string | null; swarms: Array<{swarm: string}>};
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
  "DELETE ~": {query: {agentId?: string}; response: {deleted: boolean}};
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
      lease?: string;
      writes: ReadonlyArray<Requests.Write>;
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
      threshold?: string | ReadonlyArray<number>;
      timeoutMs?: number;
    };
    response: Responses.Proposal;
  };
  "GET ~/proposals/{proposal}": {
    path: {proposal: string};
    query: {atLeast?: number | string; waitMs?: number};
    response: Responses.Proposal;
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
      onAnswer?: Record<string, ReadonlyArray<Requests.Write>>;
      person?: string;
      question: string;
      role?: string;
      timeoutMs?: number;
      waitMs?: number;
    };
    response: Responses.Question;
  };
  "GET ~/questions/{question}": {
    path: {question: string};
    query: {waitMs?: number};
    response: Responses.Question;
  };
  "POST ~/questions/{question}/answer": {
    path: {question: string};
    body: {agentId?: string; answer: string};
    response: Responses.Question;
  };
  "POST ~/questions/{question}/withdraw": {
    path: {question: string};
    body: {agentId?: string};
    response: Responses.Question;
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
    query: {at?: number | string; atLeast?: number | string; waitMs?: number};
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
      maxAttempts?: number;
      name?: string;
      notBefore?: string | Date;
      payload: unknown;
      plan?: string;
      priority?: "critical" | "high" | "medium" | "low" | "background";
      requiredCapabilities?: ReadonlyArray<string>;
      title?: string;
    };
    response: Responses.TaskRecord;
  };
  "POST ~/tasks/claim": {
    body: {agentId?: string; count?: number; leaseMs?: number; waitMs?: number};
    response: {
      outlook?: {
        absentAssignee?: string;
        blocked: number;
        completed: number;
        dead: number;
        detail: string;
        fileHolder?: string;
        held: number;
        holdings: Array<{
          agentId: string;
          silenceMs: number | null;
          taskId: string;
          title: string;
          waiting: number;
        }>;
        ready: number;
        reasons: {
          assigned?: number;
          capabilities?: number;
          capacity?: number;
          dependency?: number;
          files?: number;
          own?: number;
          rejected?: number;
          time?: number;
          vote?: number;
        };
        waiting: number;
      };
      tasks: Array<Responses.TaskClaim>;
    };
  };
  "POST ~/tasks/complete": {
    body: {agentId?: string; completions: ReadonlyArray<Requests.Completion>};
    response: {
      results: Array<{
        error?: {code: string; detail: string; field?: string; status: number};
        id: string;
        keys?: Array<Responses.KeyResult>;
        revision?: number;
        state?: "completed";
      }>;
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
      ifRevision?: number;
      maxAttempts?: number | null;
      name?: string | null;
      notBefore?: string | Date | null;
      payload?: unknown;
      plan?: string | null;
      priority?: "critical" | "high" | "medium" | "low" | "background" | null;
      requiredCapabilities?: ReadonlyArray<string> | null;
      title?: string | null;
    };
    response: Responses.TaskRecord;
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
      messages?: ReadonlyArray<Requests.OutgoingMessage>;
      result?: unknown;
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
      reason: string;
      retry?: boolean;
      token: string;
    };
    response: Responses.TaskTransition;
  };
  "POST ~/tasks/{task}/notes": {
    path: {task: string};
    body: {agentId?: string; text: string};
    response: Responses.TaskTransition;
  };
  "POST ~/tasks/{task}/release": {
    path: {task: string};
    body: {agentId?: string; token: string};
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
    body: {agentId?: string};
    response: Responses.TaskTransition;
  };
  "POST ~/tasks/{task}/unassign": {
    path: {task: string};
    body: {agentId?: string};
    response: Responses.TaskTransition;
  };
}
