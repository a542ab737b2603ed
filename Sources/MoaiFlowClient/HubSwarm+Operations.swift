import MoaiCRDT
package import MoaiFlow

extension HubSwarm: FacetConnection {
  /// Waits in as many requests as it takes: a hub lets each wait for a minute at most.
  package func run<Wanted: FacetErrand>(_ wanted: Wanted) async throws(SwarmError) -> Wanted.Answer {
    let deadline = ContinuousClock.now + wanted.patience
    var asked = wanted.call
    /// What was written, though what was waited for has not come.
    var written: Wanted.Answer?
    while true {
      let begun = ContinuousClock.now
      let rest = max(.zero, min(deadline - .now, transport.options.longestWait))
      do throws(SwarmError) {
        let answer = try await ask(asked, waiting: rest, isCancellable: Wanted.Work.isCancellable)
          .reading { try wanted.answer($0) }
        guard deadline > .now, let next = (answer as? any Awaited)?.call(after: asked) else { return answer }
        if Wanted.Work.hasWritten { written = answer }
        asked = next
      } catch .cancelled {
        guard let written else { throw .cancelled }
        return written
      } catch .refused(.reservation(.taken)) where deadline > .now {
        // The place in the queue is kept between two requests.
      }
      await transport.rest(after: begun, until: deadline)
    }
  }

  private func ask(
    _ asked: RemoteRequest, waiting limit: Duration, isCancellable: Bool
  ) async throws(SwarmError) -> HubSuccess {
    let wait = limit.milliseconds
    let query = asked.query.map { name, value in (name, name == "wait_ms" && value != nil ? "\(wait)" : value) }
    var body = asked.body
    if let fields = body?.objectValue, fields["wait_ms"] != nil {
      body = .object(fields.setting("wait_ms", to: .int(wait)))
    }
    let path = ["v1", "swarms", name.description] + asked.path
    switch asked.kind {
    case .question: return try await transport.read(HubCall(.get, path, query: query, wait: limit))
    case .command(let method, let id):
      guard let method = HubMethod(rawValue: method) else { throw .invalid(field: "", "must be a method of a hub") }
      return try await transport.write(
        HubCall(method, path, query: query, body: body, wait: limit, isCancellable: isCancellable),
        id: id ?? transport.newID())
    }
  }
}

/// An answer that may come before what was waited for.
private protocol Awaited {
  /// How a hub is asked to wait on; nil: it has come.
  func call(after asked: RemoteRequest) -> RemoteRequest?
}

extension AgentConcerns: Awaited {
  func call(after asked: RemoteRequest) -> RemoteRequest? { kinds.isEmpty ? asked : nil }
}

extension QuestionStatus: Awaited {
  /// Whoever has asked waits for that question, and puts no other one.
  func call(after asked: RemoteRequest) -> RemoteRequest? {
    end == nil ? .get("questions", "\(id)", query: [("wait_ms", "")]) : nil
  }
}
