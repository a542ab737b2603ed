import HTTPTypes
import MoaiFlow

extension HubRequest {
  /// The lease, step and locks in the request's headers (rule §9.42). Nil if it has none, or only reads.
  @inline(never)  // Keeps the caller's async frame small.
  func handlerScope() throws(Problem) -> HandlerScope? {
    guard method != .get, headers.contains(where: { $0.name == .lease || $0.name == .step || $0.name == .lock }) else {
      return nil
    }
    let lease = try headers.value(of: .lease).map { text throws(Problem) in try token(text, in: .lease) }
    let locks = try (headers[.lock]?.split(separator: ",") ?? []).map { text throws(Problem) in
      try token(String(text.trimmed), in: .lock)
    }
    guard locks.count <= Entry.Scope.lockLimit else {
      throw .invalid("/Moai-Lock", "must have at most \(Entry.Scope.lockLimit) tokens, not \(locks.count)")
    }
    let step = try headers.value(of: .step).map { text throws(Problem) in
      guard lease != nil else { throw .invalid("/Moai-Step", "can only be combined with Moai-Lease") }
      guard let name = PercentEncoding.decode(text[...]), 1...Entry.Scope.stepBytes ~= name.utf8.count else {
        throw .invalid("/Moai-Step", "must be 1 to \(Entry.Scope.stepBytes) bytes of percent-encoded UTF-8")
      }
      return name
    }
    return Entry.Scope(lease: lease, step: step, locks: locks).map(HandlerScope.init)
  }

  private func token(_ text: String, in header: HTTPField.Name) throws(Problem) -> LeaseToken {
    guard let token = LeaseToken(text) else {
      throw .invalid("/\(header.rawName)", "must be the token of a lease or a reservation")
    }
    return token
  }
}
