import MoaiCRDT
import MoaiFlow
import NIOCore
import Synchronization

/// Who was asked by a full sync through this hub, and what was told those who have answered.
///
/// A request lives as long as an answer to it may be of use: its timeout, and the window for late ones after it.
final class OpenRequests: Sendable {
  private struct Name: Hashable {
    let swarm: SwarmName
    let request: CommandID
    let agent: AgentID
  }

  private struct Open {
    let key: StateKey
    let answer: SwarmCoordinator.Answering
    /// Milliseconds since 1970.
    let expires: Int64
    /// The first answer, which is the one that counts.
    var given: Given?
  }

  private struct Given {
    /// Under which it came.
    let id: CommandID?
    let fate: Task<SwarmCoordinator.AnswerFate, Never>
  }

  /// Requests that wait at most; beyond that those that were answered are forgotten first. Raising it costs memory only.
  private static let limit = 65_536

  private let open = Mutex<[Name: Open]>([:])

  init() {}

  /// - Returns: whether there is room.
  func add(
    _ request: SyncRequest, to agent: AgentID, in swarm: SwarmName, until expires: Int64, now: Int64,
    _ answer: @escaping SwarmCoordinator.Answering
  ) -> Bool {
    open.withLock { open in
      if open.count >= OpenRequests.limit { open = open.filter { $0.value.expires > now && $0.value.given == nil } }
      guard open.count < OpenRequests.limit else { return false }
      open[Name(swarm: swarm, request: request.id, agent: agent)] = Open(
        key: request.key, answer: answer, expires: expires)
      return true
    }
  }

  /// Accepts an agent's response once. A retry with the same ID gets the same result, unless that result is unknown.
  ///
  /// The sync writes the response with the rights of its own caller, so the responder's rights are checked here.
  ///
  /// - Returns: nil if the agent has no open request with this ID, or has already responded.
  func take(
    _ response: SyncResponse, under id: CommandID?, to request: CommandID, of agent: AgentID, in swarm: SwarmName,
    now: Int64
  ) async throws(SwarmError) -> SwarmCoordinator.AnswerFate? {
    let name = Name(swarm: swarm, request: request, agent: agent)
    if response.content != .nothing, let found = open.withLock({ $0[name] }),
      let denial = WriteRights.current?.denial(of: [found.key])
    {
      if found.given == nil { _ = await found.answer(.failure(.declined(denial.description))) }
      open.withLock { $0[name] = nil }
      throw denial
    }
    let fate: Task<SwarmCoordinator.AnswerFate, Never>? = open.withLock { open in
      guard let found = open[name], found.expires > now else { return nil }
      if let given = found.given { return given.id == id && id != nil ? given.fate : nil }
      let fate = Task {
        let fate = await found.answer(.success(.state(response)))
        if fate == .unknown { self.open.withLock { $0[name]?.given = nil } }
        return fate
      }
      open[name]?.given = Given(id: id, fate: fate)
      return fate
    }
    return await fate?.value
  }
}

extension HubContext {
  /// Registers a sync request, and returns its `state_request` event. Nil if too many requests are open.
  func event(
    opening request: SyncRequest, to agent: AgentID, in swarm: SwarmName, _ answer: @escaping SwarmCoordinator.Answering
  ) -> ByteBuffer? {
    let now = now()
    let deadline = now + request.timeout.milliseconds
    let expires = deadline + SwarmCoordinator.lateWindow.milliseconds
    guard requests.add(request, to: agent, in: swarm, until: expires, now: now, answer) else { return nil }
    swarms.pins.keep(swarm, forMilliseconds: expires - now)
    return ServerSentEvent.buffer(
      "state_request", id: nil,
      [
        "request_id": StateValue(request.id.description), "state_key": .string(request.key.name),
        "deadline": StateValue(Timestamp(milliseconds: deadline).rfc3339),
      ])
  }
}
