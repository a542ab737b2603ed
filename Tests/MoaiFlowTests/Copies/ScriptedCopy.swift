import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// A copy whose requests and events a test moves by hand, so that it decides what is concurrent.
final class ScriptedCopy {
  let agent: AgentID
  var state: CopyState
  private(set) var swarm: Swarm
  private(set) var stream: CopyStreamID = 0
  private var feed: CopyFeed?
  /// The requests of syncs that the copy could confirm, and has not yet.
  private var confirmable: [CommandID] = []
  private var confirmed: Set<CommandID> = []
  /// Every update so far.
  private(set) var updates: [CopyUpdate] = []

  /// - Parameter type: nil for a document.
  init(_ agent: String, of key: String = "doc", as type: CRDTType? = nil, in swarm: Swarm) async throws {
    self.agent = try AgentID(agent)
    self.swarm = swarm
    state = CopyState(id: ReplicaID(.random(in: 1 << 32 ... .max)), key: try StateKey(key), type: type)
    try await connect(to: swarm)
  }

  var value: StateValue? { state.shown() }
  var lost: [LostEdit] { updates.flatMap(\.lost) }
  var rejection: Refusal? { updates.compactMap(\.rejection).last?.refusal }

  /// Opens the copy on a new stream. The old one stays connected, like a dead connection.
  func connect(to swarm: Swarm) async throws {
    self.swarm = swarm
    stream = .random(in: .min ... .max)
    feed = try await swarm.connectCopies(on: stream)
    state.disconnect()
    try await swarm.run(.openCopies([state.opening], on: stream, by: agent, via: nil, isInProcess: false))
    try await receive()
  }

  /// Ends the stream, as the end of the client's process does.
  func disconnect() async throws {
    await feed?.close(isGone: true)
    try await eventually { [swarm, id = state.id] in await swarm.machine.core.copies[id]?.absentSince != nil }
  }

  func edit(_ body: (inout StateValue) -> Void) throws {
    var value = state.shown() ?? [:]
    body(&value)
    try state.edit(to: value)
  }

  /// Replaces bytes of the field `text`, as an editor does.
  func type(_ new: String, at offset: Int, removing old: String = "") throws {
    let splice = TextSplice(offset: offset, old: UTF8String(old), new: UTF8String(new))
    let step = DocumentChange(splice, at: DocumentPath(segments: ["text"]))
    let value = try #require(try [step].applied(to: state.shown()))
    try state.edit(to: value, exact: step)
  }

  func edit(_ operations: StateOperation..., at time: Int64 = 0) throws { try state.edit(operations, at: time) }

  /// Sends one request, without reading the stream. After `stale_base`, it sends the edits again without a base.
  @discardableResult
  func send(at time: Int64 = 0) async throws -> CopyEdits {
    let next = state.nextRequest(at: time)
    let request = try #require(next)
    do { state.take(try await swarm.run(.edit(state.openID, request, by: agent, via: nil))) } catch {
      guard case .refused(.copy(.staleBase)) = error, request.base != nil else { throw error }
      _ = state.fail(with: error)
      return try await send(at: time)
    }
    return request
  }

  /// Takes the events that are waiting. Returns the requests of syncs that the copy could confirm.
  @discardableResult
  func receive(waits: Bool = false) async throws -> [CommandID] {
    let feed = try #require(feed)
    if !waits { feed.mailbox.poke() }
    while case .events(let events) = await feed.take() {
      for await event in events {
        if case .sync(let request, _) = event { state.takeSync(request) }
        guard case .update(let update) = event else { continue }
        updates.append(update)
        _ = try state.take(update)
      }
      feed.mailbox.poke()
    }
    confirmable += state.takeConfirmations().filter { !confirmed.contains($0) }
    return confirmable
  }

  /// Sends all edits, and takes all updates.
  func flush() async throws {
    try await receive()
    while !state.value.pending.isEmpty {
      try await send()
      try await receive()
    }
  }

  /// Waits for the next request of a sync, and confirms it.
  func confirm() async throws {
    try await receive()
    while confirmable.isEmpty {
      // A cancelled wait returns at once, so a test would spin after its time limit.
      try Task.checkCancellation()
      try await receive(waits: true)
    }
    let request = confirmable[0]
    confirmable.removeAll { $0 == request }
    confirmed.insert(request)
    try await swarm.run(.confirmCopies([state.id], on: stream, for: request))
  }
}
