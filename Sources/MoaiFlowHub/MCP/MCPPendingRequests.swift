package import MoaiFlow
import Synchronization

/// What is being answered to one client, by the ids that it gave. It may cancel any of it, and then expects no answer.
package final class MCPPendingRequests: Sendable {
  package enum Kind: Sendable {
    case plain
    /// It may take something for which nobody is there when it comes.
    case waits
    /// It stays until the client goes.
    case listens
  }

  private struct Open {
    /// Nil: of a notification, or of several messages at once.
    let id: StateValue?
    let answer: Task<StateValue?, Never>
    let kind: Kind
  }

  private struct State {
    var open: [Int: Open] = [:]
    var last = 0
  }

  private let state = Mutex(State())

  package init() {}

  package var isEmpty: Bool { state.withLock { $0.open.isEmpty } }
  package var listeners: Int { state.withLock { $0.open.values.count { $0.kind == .listens } } }

  /// Begins to answer a message. A client that gives one id to two requests has two answers, as it has over two connections.
  ///
  /// - Returns: the answer, which is nil if it was cancelled.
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
      for (number, request) in state.open where request.id == id {
        state.open[number] = nil
        request.answer.cancel()
      }
    }
  }

  /// The client has gone: nothing more is taken for it.
  package func cancelWaits() { cancel { $0 != .plain } }

  package func cancelAll() { cancel { _ in true } }

  /// They are answered still, as far as they have come.
  private func cancel(_ isMeant: (Kind) -> Bool) {
    state.withLock { state in
      for request in state.open.values where isMeant(request.kind) { request.answer.cancel() }
    }
  }
}

extension StateValue {
  /// How long a message of the Model Context Protocol, or the longest of several, may stay.
  package var requestKind: MCPPendingRequests.Kind {
    if let batch = arrayValue { return batch.contains { $0.requestKind != .plain } ? .waits : .plain }
    if self["method"] == "subscriptions/listen" { return .listens }
    let tool = MCPTool.named(self["params"]?["name"]?.stringValue)
    return tool?.wait(self["params"]?["arguments"]?.objectValue ?? .empty) ?? 0 > 0 ? .waits : .plain
  }
}
