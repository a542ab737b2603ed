package import MoaiCRDT

// The calls that a client makes for its copies, to an embedded swarm or to a hub.
extension SwarmOperation where Value == Void {
  /// - Parameter isInProcess: whether the copies end with the swarm's process.
  package static func openCopies(
    _ openings: [CopyOpening], on stream: CopyStreamID, by agent: AgentID, via: AgentID?, isInProcess: Bool
  ) -> Self {
    let fields = WireFields([
      "stream": JSONForm<UInt64>.hash.write(stream), "copies": .array(openings.map { CopyOpening.form.json(of: $0) }),
    ])
    return copies(.post("copies", "open", by: agent, fields), marked: "opened") { swarm throws(SwarmError) in
      let openings = await swarm.clearingUnappliedEdits(in: openings, of: agent)
      try await swarm.append(.open(openings, stream: stream, isInProcess: isInProcess), by: agent, via: via)
    }
  }

  /// - Parameter stream: if set, the copies on this stream are only suspended, so that a store can open them again.
  package static func closeCopies(
    _ closed: [ReplicaID], suspendingOn stream: CopyStreamID? = nil, by agent: AgentID, via: AgentID?
  ) -> Self {
    let fields = WireFields([
      "copies": JSONForm.list(.copyID).write(closed), "suspend_on": stream.map(JSONForm<UInt64>.hash.write),
    ])
    return copies(.post("copies", "close", by: agent, fields), marked: "closed") { swarm throws(SwarmError) in
      try await swarm.append(stream.map { .suspend(closed, stream: $0) } ?? .close(closed), by: agent, via: via)
    }
  }

  /// Opens read-only copies.
  package static func watchCopies(_ openings: [CopyOpening], on stream: CopyStreamID) -> Self {
    let body: StateValue = [
      "stream": JSONForm<UInt64>.hash.write(stream), "copies": .array(openings.map { CopyOpening.form.json(of: $0) }),
    ]
    return copies(RemoteRequest(method: .post, path: ["copies", "watch"], body: body), marked: "watching") {
      await $0.watch(openings, on: stream)
    }
  }

  package static func collect(_ opening: CollectionOpening, on stream: CopyStreamID) -> Self {
    var fields = opening.wireFields
    fields.add("stream", JSONForm<UInt64>.hash.write(stream))
    return copies(RemoteRequest(method: .post, path: ["copies", "collect"], body: fields.json), marked: "collecting") {
      await $0.collect(opening, on: stream)
    }
  }

  /// Closes read-only copies and collections.
  package static func unwatchCopies(_ closed: [ReplicaID], on stream: CopyStreamID) -> Self {
    let body: StateValue = [
      "stream": JSONForm<UInt64>.hash.write(stream), "copies": JSONForm.list(.copyID).write(closed),
    ]
    return copies(RemoteRequest(method: .post, path: ["copies", "unwatch"], body: body), marked: "watching") {
      await $0.unwatch(closed, on: stream)
    }
  }

  package static func confirmCopies(_ confirmed: [ReplicaID], on stream: CopyStreamID, for request: CommandID) -> Self {
    let body: StateValue = [
      "request_id": StateValue(request.description), "stream": JSONForm<UInt64>.hash.write(stream),
      "copies": JSONForm.list(.copyID).write(confirmed),
    ]
    return copies(RemoteRequest(method: .post, path: ["copies", "confirm"], body: body), marked: "confirmed") {
      await $0.confirm(confirmed, on: stream, for: request)
    }
  }

  private static func copies(
    _ request: RemoteRequest, marked field: String, local: @escaping @Sendable (Swarm) async throws(SwarmError) -> Void
  ) -> Self {
    var request = request
    request.requiredFields = [field]
    return Self(
      runLocally: local, request: { [request] in request }, decode: { _ in Reply(value: ()) }, timeout: .zero,
      isCancellable: false)
  }
}

extension SwarmOperation where Value == CopyReceipt {
  package static func edit(_ copy: ReplicaID, _ edits: CopyEdits, by agent: AgentID, via: AgentID?) -> Self {
    Self(
      runLocally: { swarm throws(SwarmError) in try await swarm.apply(edits, of: copy, by: agent, via: via) },
      request: { .post("copies", copy.description, "edits", by: agent, edits.wireFields) },
      decode: { Reply(value: try CopyReceipt.form.read($0)) }, timeout: .zero, isCancellable: false)
  }
}
