import HTTPTypes
import MoaiCRDT
import MoaiFlow

extension Route {
  private static let replica = "\(swarm)/replicas/{replica}"
  /// Bytes of replicas in a page, about; one is always there.
  private static let pageBytes = 4 << 20

  static let replicaRoutes: [Route] = [
    Route(
      .get, "\(swarm)/replicas", "List offline replicas", needs: .read,
      query: HubRequest.freshness.union(["limit", "after"]),
      answers: [.list("replicas", ReplicaStatus.form.answered).required, .next, .revision]
    ) { request, hub in
      let swarm = try await hub.swarm(of: request)
      let limit = try request.query.limit()
      let after = try request.query.replica("after")
      guard case .status(let status) = try await hub.answer(.status, of: swarm, to: request) else {
        throw Problem.mismatch
      }
      let rest = try await swarm.replicas().drop { status in after.map { status.replica <= $0 } ?? false }
      var page: [StateValue] = []
      var bytes = 0
      for replica in rest.prefix(limit) where bytes < Route.pageBytes {
        let json = replica.json
        bytes += json.encodedSize
        page.append(json)
      }
      return .json([
        "replicas": .array(page), "next": rest.count > page.count ? page.last?["replica"] ?? .null : .null,
        "revision": .int(status.revision),
      ])
    },
    Route(
      .get, replica, "Read the status of an offline replica", needs: .read, query: HubRequest.freshness,
      answers: ResponseSchema(fields: ReplicaStatus.form.answered)
    ) {
      request, hub in
      let replica = try request.replica()
      guard
        case .replica(let status) = try await hub.answer(
          .replica(replica), of: hub.swarm(of: request), to: request)
      else { throw Problem.mismatch }
      guard let status else { throw Problem.unknownReplica(replica) }
      return .json(status.json)
    },
    Route(
      .delete, replica, "Close an offline replica", needs: .write, query: ["agent_id", "even_if_unknown"],
      answers: [.flag("closed").required]
    ) {
      request, hub in
      let replica = try request.replica()
      let author = try request.authorOrOperator()
      let swarm = try await hub.swarm(of: request)
      // An upload closes an id before it gives it up, so that no copy of the folder can still use it.
      if try request.query.flag("even_if_unknown") != true {
        guard case .replica(_?) = try await swarm.answer(.replica(replica)) else {
          throw Problem.unknownReplica(replica)
        }
      }
      return .json(try await ReplicaRequest(request, hub).perform(.close(replica), as: author).json)
    },
    Route(
      .post, "\(replica)/deltas", "Upload an offline replica's writes", needs: .write,
      takes: [.list("deltas", of: JSONSchema.closed(ReplicaDelta.asked)).required, .author],
      answers: [
        .number("accepted_to").required, .text("hash").required,
        .list("refused", [.number("n").required, .revision, .text("code").required, .text("detail").required]).required,
        .list("outcomes", Outcome.answered).required,
      ]
    ) { request, hub in
      try await ReplicaRequest(request, hub).deltas()
    },
    Route(
      .post, "\(replica)/resolve", "Mark a refused delta as resolved", needs: .write,
      takes: [.number("n").required, .author], answers: [.flag("resolved").required]
    ) { request, hub in
      let body = try request.object()
      let author = try request.caller.author(
        orOperator: try body.name("agent_id") { text throws(NameError) in try AgentID(text) })
      let command = ReplicaCommand.resolve(try request.replica(), first: try body.number("n"))
      return .json(try await ReplicaRequest(request, hub).perform(command, as: author).json)
    },
  ]
}

/// What an offline replica asks of a swarm, from the request to the answer.
private struct ReplicaRequest {
  /// Deltas in one request at most; their bytes are bounded by the body's.
  private static let limit = 1_000

  private let request: HubRequest
  private let hub: HubContext

  init(_ request: HubRequest, _ hub: HubContext) {
    self.request = request
    self.hub = hub
  }

  func perform(_ command: ReplicaCommand, as author: Author) async throws -> ReplicaOutcome {
    let outcome = try await hub.swarm(of: request).perform(
      try request.command(.replica(command), by: author))
    switch outcome.result {
    case .replica(let result): return result
    case .refused(let refusal): throw Problem(refusal)
    default: throw Problem.mismatch
    }
  }

  /// `{accepted_to, hash, refused: [{n, revision, code, detail}], outcomes}`. A delta that does not follow on what the journal has
  /// is a problem if it is the first; else it ends the list, and what came before it stays.
  func deltas() async throws -> HubResponse {
    let replica = try request.replica()
    let body = try request.object()
    let author = try request.author(in: body)
    let swarm = try await hub.swarm(of: request)
    var deltas: [ReplicaDelta] = []
    for (json, place) in try body.elements("deltas") ?? [] {
      deltas.append(try ReplicaDelta(json: json, of: replica, in: swarm.epoch, after: deltas.last, at: place))
    }
    guard 1...ReplicaRequest.limit ~= deltas.count else {
      throw Problem.invalid("/deltas", "must have 1 to \(ReplicaRequest.limit) deltas, not \(deltas.count)")
    }
    let outcomes = try await swarm.send(deltas, as: author.agent, via: author.via)
    if case .refused(let refusal)? = outcomes.first?.result { throw Problem(refusal) }
    var accepted: ReplicaDelta?
    var refused: [StateValue] = []
    for (delta, outcome) in zip(deltas, outcomes) {
      guard case .replica(let result) = outcome.result else { continue }
      accepted = delta
      guard case .kept(let refusal) = result else { continue }
      refused.append([
        "n": .int(Int64(delta.first)), "revision": .int(outcome.revision), "code": StateValue(refusal.code),
        "detail": StateValue(refusal.description),
      ])
    }
    return .json([
      "accepted_to": .int(Int64(accepted?.last ?? 0)), "hash": StateValue(Epoch(accepted?.hash ?? 0).description),
      "refused": .array(refused), "outcomes": .array(outcomes.map(\.json)),
    ])
  }
}

extension Problem {
  fileprivate static func unknownReplica(_ replica: ReplicaID) -> Problem {
    Problem(.notFound, "unknown_replica", "there is no replica \(replica)")
  }
}

extension HubRequest {
  fileprivate func replica() throws(Problem) -> ReplicaID {
    try ReplicaID(digits: try segment("replica"), field: "/replica")
  }
}

extension QueryItems {
  fileprivate func replica(_ name: String) throws(Problem) -> ReplicaID? {
    guard let text = self[name] else { return nil }
    return try ReplicaID(digits: text, field: "/\(name)")
  }
}

extension ReplicaID {
  init(digits text: String, field: String) throws(Problem) {
    guard text.utf8.count == 16, let number = UInt64(text, radix: 16), ReplicaID(number).description == text else {
      throw .invalid(field, "must be sixteen hexadecimal digits")
    }
    self.init(number)
  }
}
