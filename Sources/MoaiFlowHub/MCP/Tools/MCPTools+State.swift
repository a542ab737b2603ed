import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension MCPTool {
  static let state = [
    MCPTool(
      name: "state_get",
      description:
        "Read a shared value. The result includes its revision, which you need to change it safely with state_set.",
      method: .get, path: "state/{state_key}", effect: .reads,
      arguments: [
        stateKey, text("field", about: "Read only this field of an object."),
        revision("at", about: "Read the value as it was at this revision."),
      ], isCore: true,
      handler: { try await $0.getState() }),
    MCPTool(
      name: "state_list",
      description: "List the keys of shared values. To get the values too, set include to \"value\".",
      method: .get, path: "state", effect: .reads, arguments: [text("prefix"), text("include", ["value"])] + paging,
      list: List(field: "keys", rest: .after("state_key"))),
    MCPTool(
      name: "state_set",
      description: """
        Write a whole shared value. To change only part of a value, use state_update. Pass base, or you may overwrite \
        another agent's changes.
        """,
      method: .put, path: "state/{state_key}", effect: .destroys,
      arguments: [
        stateKey, any("value").required,
        text("crdt_type", CRDTType.allCases.map(\.rawValue))
          .described(as: "The type of a new key. Default: map for an object, otherwise register (a plain value)."),
        revision(
          "base",
          about: """
            The revision from state_get. Your edit is merged with any later edits. If they conflict, the call fails \
            and shows what changed.
            """),
        revision("if_revision", about: "Write only if the key is still at this revision. Pass 0 to require a new key."),
        whileHoldingTask,
      ], whole: "the value was written; state_get shows it in full",
      handler: { try await $0.setState() }),
    MCPTool(
      name: "state_update",
      description: """
        Change part of a shared value, without overwriting other agents' changes. Pass a list of operations in ops. \
        For a counter: {"op":"increment","by":1}. For a set: {"op":"add","element":"x"}, or the same with "remove". \
        For a map: {"op":"put","field":"f","value":1} or {"op":"remove_field","field":"f"}. For a plain value: \
        {"op":"assign","value":1}.
        """,
      method: .post, path: "state/{state_key}/ops", effect: .adds,
      arguments: [
        stateKey, list("ops", ["type": "object"], JSONSchema.operation).required,
        revision("if_revision", about: "Write only if the key is still at this revision."), whileHoldingTask,
      ], whole: "the value was updated; state_get shows it in full", isCore: true),
    MCPTool(
      name: "state_delete",
      description: "Delete a shared value. The call fails if the value has changed since you read it.",
      method: .delete, path: "state/{state_key}", effect: .destroys,
      arguments: [stateKey, revision("if_revision", about: "The revision from state_get.").required]),
    MCPTool(
      name: "state_changes",
      description: """
        List the shared keys that have changed since your previous call. If the result has a next field, there are \
        more pages: call again with that value as since.
        """,
      method: .get, path: "changes", effect: .reads,
      arguments: [
        cursor("since").described(as: "\"0\" at first. Later, the handle field of your previous result.").required,
        text("prefix"),
        text("as", ["value", "delta"]).described(as: "Return each whole value, or only what changed in it."),
      ],
      list: List(field: "changes", rest: .taken(nil)), whole: "use state_get to see a value in full",
      handler: { try await $0.listChanges() }),
    MCPTool(
      name: "state_explain",
      description: "Explain an unexpected shared value: which agent wrote each part, and what was overwritten.",
      method: .get, path: "state/{state_key}/explain", effect: .reads, arguments: [stateKey],
      list: List(field: "parts", rest: .none)),
    MCPTool(
      name: "state_sync",
      description: """
        Ask all connected programs for their local copies of a shared value, and merge the copies into it. You need \
        this only if a program changed its copy while offline.
        """,
      method: .post, path: "state/{state_key}/sync", effect: .replaces,
      arguments: [stateKey, number("timeout_ms")], isSigned: false,
      whole: "the value was merged; state_get shows it in full", waitArgument: "timeout_ms"),
    MCPTool(
      name: "resolve_conflict",
      description: "Resolve several conflicting versions of a value into one, and return it. Nothing is stored.",
      method: .post, path: "/v1/resolve", effect: .reads,
      arguments: [
        text("strategy", ["lww", "vector", "crdt"]).described(
          as: """
            lww picks the newest version. vector does too, but also returns any concurrent versions. crdt merges \
            counters, sets and maps.
            """
        ).required, stateKey,
        list(
          "versions",
          [
            "type": "object", "description": "{state_key, value, version: integer, timestamp, agent_id, vector_clock?}",
          ],
          JSONSchema.version
        ).described(
          as: """
            The versions to compare, all with the same state_key. timestamp is an RFC 3339 time. version is a \
            sequence number. vector_clock counts each agent's writes, such as {"ann": 2}.
            """
        ).required,
      ]),
    MCPTool(
      name: "memory_store",
      description: "Save a note or result under a namespace and key, for you or other agents to read later.",
      method: .put, path: "memory/{namespace}/{key}", effect: .destroys,
      arguments: [text("namespace").required, text("key").required, any("value").required],
      whole: "the value was saved; memory_retrieve shows it in full"),
    MCPTool(
      name: "memory_retrieve",
      description: "Read a value that was saved with memory_store.",
      method: .get, path: "memory/{namespace}/{key}", effect: .reads,
      arguments: [text("namespace").required, text("key").required]),
  ]

  private static let stateKey = text("state_key").required
  private static let whileHoldingTask = text(
    "lease", about: "To write only if you still hold your task, pass the handle that task_claim returned.")
}
