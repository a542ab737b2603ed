package import MoaiFlow
import Synchronization

/// One client's requests in flight, by their JSON-RPC IDs. A request that the client cancels gets no response.
package final class MCPPendingRequests: Sendable {
  package enum Kind: Sendable {
    case plain
    /// It waits, and could take a task or message after the client has disconnected.
    case waits
    /// A subscription that lasts until the client disconnects.
    case listens
  }

  private struct Open {
    /// Nil for a notification or a batch.
    let id: StateValue?
    let answer: Task<StateValue?, Never>
    let kind: Kind
  }

  private struct State {
    var open: [Int: Open] = [:]
    var last = 0
    var droppedResponses = 0
  }

  private let state = Mutex(State())

  package init() {}

  package var isEmpty: Bool { state.withLock { $0.open.isEmpty } }
  /// The number of cancellations, except those of a wait or a subscription in flight.
  package var droppedResponses: Int { state.withLock { $0.droppedResponses } }
  package var listeners: Int { state.withLock { $0.open.values.count { $0.kind == .listens } } }

  /// Starts handling a message. Two requests with the same ID get two responses, as they would on two connections.
  ///
  /// - Returns: a task for the response, which is nil if the client cancelled the request.
  package func begin(
    _ id: StateValue?, _ kind: Kind, _ body: @escaping @Sendable () async -> StateValue?
  ) -> Task<StateValue?, Never> {
    state.withLock { state in
      state.last += 1
      let number = state.last
      let answer = Task {
        let answer = await body()
        return self.state.withLock { $0.open.removeValue(forKey: number) } == nil ? nil : answer
      }
      state.open[number] = Open(id: id, answer: answer, kind: kind)
      return answer
    }
  }

  package func cancel(_ id: StateValue) {
    state.withLock { state in
      let cancelled = state.open.filter { $0.value.id == id }
      // The client also ignores a response that was already sent.
      if cancelled.isEmpty || cancelled.values.contains(where: { $0.kind == .plain }) { state.droppedResponses += 1 }
      for (number, request) in cancelled {
        state.open[number] = nil
        request.answer.cancel()
      }
    }
  }

  /// Call it when the client disconnects, so that nothing more is taken on its behalf.
  package func cancelWaits() { cancel { $0 != .plain } }

  package func cancelAll() { cancel { _ in true } }

  /// Unlike requests that the client cancels, these still get a response.
  private func cancel(_ isMeant: (Kind) -> Bool) {
    state.withLock { state in
      for request in state.open.values where isMeant(request.kind) { request.answer.cancel() }
    }
  }
}

extension StateValue {
  /// How long an MCP message, or the longest in a batch, may stay in flight.
  package var requestKind: MCPPendingRequests.Kind {
    if let batch = arrayValue { return batch.contains { $0.requestKind != .plain } ? .waits : .plain }
    if self["method"] == "subscriptions/listen" { return .listens }
    let tool = MCPTool.named(self["params"]?["name"]?.stringValue)
    return tool?.wait(self["params"]?["arguments"]?.objectValue ?? .empty) ?? 0 > 0 ? .waits : .plain
  }
}
