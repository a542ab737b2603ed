import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Synchronization
import Testing

@testable import MoaiFlow

/// A client of an embedded swarm whose copies a test can cut off, so that their edits are concurrent for certain.
final class PausableClient: CopyHost, ForwardingConnection {
  let copySettings: CopySettings
  private let swarm: Swarm
  private let agent: AgentID
  private let link = Mutex(WeakReference<CopyLink>())
  /// Nil unless the client is paused.
  private let waiters = Mutex<[Waiter]?>(nil)

  init(_ name: String, in swarm: Swarm, clock: any Clock<Duration> = .continuous) throws {
    self.swarm = swarm
    agent = try AgentID(name)
    copySettings = CopySettings(
      clock: clock, monotonic: { 0 }, makeID: swarm.copySettings.makeID, wall: swarm.copySettings.wall,
      swarm: swarm.name)
  }

  var base: any SwarmConnection { swarm }
  var sharedCopyLink: CopyLink { link.withLock { $0.link(for: self) } }
  var state: StateSynchronizer { StateSynchronizer(connection: self, coordinator: swarm.coordinator, agent: agent) }

  /// Holds back the client's requests. It still receives other agents' changes.
  func pause() { waiters.withLock { $0 = $0 ?? [] } }
  func resume() { for waiter in waiters.withLock({ $0.take() }) ?? [] { waiter.end(.woken) } }

  func run<Value>(_ operation: SwarmOperation<Value>) async throws(SwarmError) -> Value {
    let waiter = Waiter()
    if waiters.withLock({ $0?.append(waiter) }) != nil { _ = await waiter.ending() }
    return try await swarm.run(operation)
  }

  func streamCopies(on stream: CopyStreamID, _ receive: @escaping @Sendable (CopyEvent) async -> Void)
    async throws(SwarmError)
  {
    try await swarm.streamCopies(on: stream, receive)
  }
}

/// The two calls that open a typed document.
enum Opening: CaseIterable { case shared, copy }

private typealias TypedCalls<Value> = (
  read: () async throws -> Value, edit: (@Sendable (inout Value) -> Void) async throws -> Void,
  copy: SynchronizedCopy<StateValue>
)

/// Reaches the deprecated call without a warning in each test.
private protocol TypedCopyOpening {
  func openTypedCopy<Value: Codable & Sendable>(initial: Value) async throws -> TypedCalls<Value>
}

extension StateSynchronizer: TypedCopyOpening {
  @available(*, deprecated)
  fileprivate func openTypedCopy<Value: Codable & Sendable>(initial: Value) async throws -> TypedCalls<Value> {
    let document = try await copy(of: "doc", initial: initial)
    return ({ try await document.value }, { try await document.edit($0) }, document.document)
  }
}

/// An agent with the document `doc`, opened by either call.
struct TypedWriter<Value: Codable & Sendable> {
  let client: PausableClient
  let read: () async throws -> Value
  let edit: (@Sendable (inout Value) -> Void) async throws -> Void
  private let copy: SynchronizedCopy<StateValue>

  init(_ name: String, _ opening: Opening, in swarm: Swarm, initial: Value) async throws {
    client = try PausableClient(name, in: swarm)
    switch opening {
    case .shared:
      let document = try await client.state.shared("doc", initial: initial)
      read = { if let error = document.error { throw error } else { document.value } }
      edit = { try document.edit($0) }
      copy = document.untyped
    case .copy:
      (read, edit, copy) = try await (client.state as any TypedCopyOpening).openTypedCopy(initial: initial)
    }
  }

  /// Sends the waiting edits, and returns the first conflict.
  @discardableResult
  func send() async throws -> RefusedMerge? {
    client.resume()
    do { try await copy.flush() } catch SwarmError.refused(.document(.conflict(let refused))) { return refused }
    return nil
  }
}

/// The result of two concurrent edits, or nil if the second one is refused.
func race<Value: Codable & Sendable>(
  _ initial: Value, _ opening: Opening = .shared, in given: Swarm? = nil,
  _ first: @Sendable (inout Value) -> Void, _ second: @Sendable (inout Value) -> Void
) async throws -> Value? {
  let swarm = if let given { given } else { try await SwarmBench().open() }
  let ann = try await TypedWriter("ann", opening, in: swarm, initial: initial)
  let ben = try await TypedWriter("ben", opening, in: swarm, initial: initial)
  ben.client.pause()
  try await ben.edit(second)
  try await ann.edit(first)
  try await ann.send()
  return try await ben.send() == nil ? try await ben.read() : nil
}

/// The path that an `.invalid` error names.
func invalidField(_ work: () async throws -> Void) async -> String? {
  if case .invalid(let field, _)? = await swarmError(work) { field } else { nil }
}
