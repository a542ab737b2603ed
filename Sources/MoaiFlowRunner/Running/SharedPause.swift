import Foundation
import MoaiCRDT
import MoaiFlow

/// Stores the ``Pause`` of one agent command in the swarm, where all of its runners see it.
struct SharedPause: Sendable {
  let key: String
  private let length: Int64
  private let reader: StateReader

  init(command: String, length: Duration, reader: StateReader) {
    // The command may contain a secret, so the key has only its hash.
    var hash = StableHash()
    hash.combine(bytes: Array(command.utf8))
    key = "runner/pause/\(String(hash.finalize(), radix: 16))"
    (self.length, self.reader) = (length.milliseconds, reader)
  }

  private var now: Int64 { Int64(Date().timeIntervalSince1970 * 1_000) }

  /// The end of the current pause, in milliseconds since 1970. Nil if an attempt may start.
  func end() async throws -> Int64? {
    guard case .wait(let end) = try await read()?.pause.decide(now: now, length: length) else { return nil }
    return end
  }

  /// Whether a claimed task may start. After a pause, only the first caller gets true, and becomes the probe.
  func admit(_ agent: AgentID) async throws -> Bool {
    guard let (pause, revision) = try await read() else { return true }
    switch pause.decide(now: now, length: length) {
    case .start: return true
    case .wait: return false
    case .probe(let probe): return try await write(probe, by: agent, ifRevision: revision)
    }
  }

  func begin(by agent: AgentID) async throws {
    _ = try await write(Pause(until: now + length), by: agent, ifRevision: nil)
  }

  /// Lets the other attempts start, after an agent has ended without reaching the limit.
  func endProbe(by agent: AgentID) async throws {
    guard let (pause, revision) = try await read(), pause.isProbing else { return }
    _ = try await write(nil, by: agent, ifRevision: revision)
  }

  private func read() async throws -> (pause: Pause, revision: Revision)? {
    guard let reading = try await reader.read(key), let until = reading.value["until"]?.intValue else { return nil }
    return (Pause(until: until, isProbing: reading.value["probing"]?.boolValue == true), reading.revision)
  }

  /// Returns false if the key has changed since `revision`.
  private func write(_ pause: Pause?, by agent: AgentID, ifRevision revision: Revision?) async throws -> Bool {
    let state = StateSynchronizer(connection: reader.connection, coordinator: reader.coordinator, agent: agent)
    do {
      if let pause {
        let value: StateValue = ["until": .int(pause.until), "probing": .bool(pause.isProbing)]
        _ = try await state.set(key, to: value, ifRevision: revision, type: .register)
      } else {
        _ = try await state.delete(key, ifRevision: revision)
      }
      return true
    } catch SwarmError.refused(.state(.conditionFailed)) {
      return false
    }
  }
}
