import MoaiCRDT

extension SwarmMachine {
  /// Refuses a base from another epoch, or one that this process has not reached.
  func requireKnown(_ base: DocumentBase?, field: String) throws(SwarmError) {
    switch base?.kind {
    case .token(let token): _ = try resolve(.revision(token.revision), field: field)
    case .reference(let reference): _ = try resolve(reference, field: field)
    case .value, nil: break
    }
  }

  /// Takes one snapshot of each key that is checked or written as a document.
  func snapshots(for requests: [WriteRequest]) throws(SwarmError) -> [StateKey: DocumentSnapshot] {
    var snapshots: [StateKey: DocumentSnapshot] = [:]
    for request in requests where request.document != nil || request.check != nil {
      try requireKnown(request.document?.base, field: "/base")
      if case .base(let base)? = request.check?.expected { try requireKnown(base, field: "/check") }
      if snapshots[request.key] == nil { snapshots[request.key] = snapshot(of: request.key) }
    }
    return snapshots
  }
}
