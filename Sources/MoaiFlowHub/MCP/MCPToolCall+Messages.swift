import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension MCPToolCall {
  /// Acknowledges messages, then receives the next ones, or only shows them.
  mutating func readInbox() async throws -> StateObject {
    // The route calls these `ids`, so its own error would name a field that the model did not send.
    let acknowledged = try fields.elements("ack") ?? []
    for (id, place) in acknowledged where MessageID(try WireObject.text(id, place).string) == nil {
      throw WireError(place, "must be the id of a message")
    }
    _ = take("ack")
    let shown = arguments["show"]?.stringValue
    if shown != nil {
      try allowOnly(["show", "after"], because: "cannot be combined with show, which takes no messages")
    }
    let inbox = ["agents", agent.description, "inbox"]
    if !acknowledged.isEmpty {
      let body: StateValue = ["ids": .array(acknowledged.map(\.value))]
      _ = try await backend.send(.init(method: .post, path: inbox + ["ack"], body: body, step: "/ack"))
    }
    let response: StateObject
    if let shown {
      var query = ["dead": shown == "dead" ? "true" : "false"]
      query["after"] = arguments["after"]?.stringValue
      budget = MCPBudget(bytes: budget.bytes, list: MCPTool.List(field: "messages", rest: .after("id")))
      response = try await backend.send(.init(method: .get, path: inbox, query: query))
    } else {
      derive(arguments.setting("max", to: .int(min(arguments["max"]?.intValue ?? 10, await fittingMessageCount()))))
      response = try await sendInterruptibly(awaiting: .message) { $0["messages"] == [] }
    }
    guard response["messages"] != [],
      await backend.get("agents", agent.description, "notice")?["messages"]?.intValue ?? 0 > 0
    else { return response }
    return response.setting("more", to: true)
  }

  /// A received message is hidden for a while, so the call must not receive more than its response can show.
  private func fittingMessageCount() async -> Int64 {
    let page = await backend.get("agents", agent.description, "inbox", query: ["limit": "100"])
    let waiting = (page?["messages"]?.arrayValue ?? []).filter { $0["hidden_until"] == nil }
    // The size of a message that has not arrived yet is unknown.
    guard !waiting.isEmpty else { return Int64(budget.bytes / MCPBudget.takenBytes) }
    var room = budget.bytes * 3 / 4
    let fitting = waiting.prefix { message in
      room -= message.encodedSize
      return room >= 0
    }
    return Int64(max(1, fitting.count))
  }
}
