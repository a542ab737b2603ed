import MoaiCRDT
import MoaiFlow

extension MCPToolCall {
  mutating func release() async throws -> StateObject {
    guard LeaseToken(try fields.text("token").string) != nil else {
      throw WireError(argument: "token", "must be the handle or token from reserve; reservations_list shows yours")
    }
    do { return try await send() } catch var failure as MCPFailure where failure.code == "reservation_lost" {
      // The usual advice is to reserve it again.
      failure.detail =
        "this reservation has already ended, so there is nothing to release; reservations_list shows yours"
      throw failure
    }
  }

  /// A shortened list continues after an ID that is part of a token, and other agents' tokens are about to be hidden.
  mutating func listReservations() async throws -> StateObject {
    let page = try await send()
    let positions = (page["reservations"]?.arrayValue ?? []).map { reservation -> StateValue in
      reservation["token"]?.stringValue.flatMap { LeaseToken($0) }.map { StateValue($0.task.description) } ?? .null
    }
    budget.list = MCPTool.List(field: "reservations", rest: .at(positions))
    return page
  }

  /// Also lists the agent's reservations, which a restarted session has forgotten. They get an eighth of the budget.
  mutating func catchUp() async throws -> StateObject {
    let itemBytes = max(MCPTool.byteRange.lowerBound, budget.bytes - budget.bytes / 8)
    arguments = arguments.setting("max_bytes", to: .int(Int64(itemBytes)))
    if let handle = arguments["ack"]?.stringValue, CatchUpHandles.isHandle(handle) {
      let cursor = backend.catchUpHandles.cursor(for: handle, of: agent)
      arguments = cursor.map { arguments.setting("ack", to: StateValue($0)) } ?? arguments.removing("ack")
      if cursor == nil { warnings.append("the handle in ack has expired, so items that you have seen may repeat") }
    }
    diffSource = .list("items")
    var response = try await send()
    if let cursor = response["cursor"]?.stringValue {
      let handle = backend.catchUpHandles.handle(for: cursor, of: agent)
      response = response.removing("cursor").setting("handle", to: StateValue(handle))
    }
    var room = budget.bytes - itemBytes - 60
    guard room > 0, let all = await backend.get("reservations", query: ["limit": "1000"])?["reservations"]?.arrayValue
    else { return response }
    // A task's files are not listed, because they end with its lease.
    let held = all.filter { $0["agent_id"] == .string(agent.name) && $0["lease"] != $0["token"] }.map { reservation in
      let fields = reservation.objectValue?.fields ?? []
      return StateValue.object(
        StateObject(ascending: fields.filter { ["token", "files", "names"].contains($0.name) && $0.value != [] }))
    }
    guard !held.isEmpty else { return response }
    let shown = held.filter { reservation in
      guard reservation.encodedSize < room else { return false }
      room -= reservation.encodedSize + 1
      return true
    }
    let (reminded, more) = (response.setting("you_reserved", to: .array(shown)), held.count - shown.count)
    return more == 0 ? reminded : reminded.setting("more_in_reservations_list", to: .int(Int64(more)))
  }
}
