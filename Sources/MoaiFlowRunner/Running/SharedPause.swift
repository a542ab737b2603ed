import Foundation
import MoaiCRDT
import MoaiFlow

/// Stores the ``Pause`` of one agent in the swarm, where all of its runners see it.
struct SharedPause: Sendable {
  enum Cause: String {
    case usageLimit = "The provider's usage limit is reached."
    case outage = "The provider is unavailable."
    case rejection = "The provider rejected the agent's first request."
    case noResponse = "The agent failed before its model responded."
    case quickFailures = "The agent failed quickly three times in a row."
  }

  /// A reset time that is further away is not believed.
  private static let longest: Int64 = 8 * 86_400_000

  let key: String
  private let length: Int64
  private let reader: StateReader

  init(account: String, length: Duration, reader: StateReader) {
    // A command may contain a secret, so the key has only its hash.
    var hash = StableHash()
    hash.combine(bytes: Array(account.utf8))
    key = "runner/pause/\(String(hash.finalize(), radix: 16))"
    (self.length, self.reader) = (length.milliseconds, reader)
  }

  private var now: Int64 { Int64(Date().timeIntervalSince1970 * 1_000) }

  /// Why and until when no attempt may start. Nil if one may.
  ///
  /// - Parameter includingProbe: whether the wait for another attempt's probe counts.
  func reason(includingProbe: Bool = true) async throws -> String? {
    guard let reading = try await reader.read(key), let pause = SharedPause.pause(in: reading.value),
      case .wait(let end) = pause.decide(now: now, length: length), includingProbe || !pause.isProbing
    else { return nil }
    guard !pause.isProbing else { return "One attempt tests whether the provider accepts requests again." }
    let time = Date(timeIntervalSince1970: Double(end / 1_000)).ISO8601Format(.init(timeZone: .current))
    let cause = reading.value.at("cause").string
    let error = reading.value.at("error").stringValue.map { " The error was \"\($0.harmless)\"." } ?? ""
    return "\(cause) Paused until \(time).\(error) To resume earlier: moai-flow state delete \(key)"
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

  /// - Parameter time: the provider's reset time. Without a plausible one, the pause lasts for `--pause`.
  func begin(_ cause: Cause, error: String? = nil, until time: Int64?, by agent: AgentID) async throws {
    let now = now
    let end = time.flatMap { now + 1...now + SharedPause.longest ~= $0 ? $0 : nil } ?? now + length
    _ = try await write(Pause(until: end), cause: cause, error: error, by: agent, ifRevision: nil)
  }

  func begin(_ cause: Cause, error: String, for duration: Duration, by agent: AgentID) async throws {
    try await begin(cause, error: error, until: now + min(length, duration.milliseconds), by: agent)
  }

  /// Lets the other attempts start, after an agent has ended without reaching the limit.
  func endProbe(by agent: AgentID) async throws {
    guard let (pause, revision) = try await read(), pause.isProbing else { return }
    _ = try await write(nil, by: agent, ifRevision: revision)
  }

  private func read() async throws -> (pause: Pause, revision: Revision)? {
    guard let reading = try await reader.read(key) else { return nil }
    return SharedPause.pause(in: reading.value).map { ($0, reading.revision) }
  }

  private static func pause(in value: StateValue) -> Pause? {
    value.at("until").intValue.map { Pause(until: $0, isProbing: value.at("probing") == true) }
  }

  /// Returns false if the key has changed since `revision`.
  private func write(
    _ pause: Pause?, cause: Cause = .usageLimit, error message: String? = nil, by agent: AgentID,
    ifRevision revision: Revision?
  )
    async throws -> Bool
  {
    let state = StateSynchronizer(connection: reader.connection, coordinator: reader.coordinator, agent: agent)
    let value = pause.map { SharedPause.record(of: $0, cause: cause, error: message) }
    // Swift 6.3 crashes on the pattern below if it infers the error's type.
    do throws(any Error) {
      if let value {
        _ = try await state.set(key, to: value, ifRevision: revision, type: .register)
      } else {
        _ = try await state.delete(key, ifRevision: revision)
      }
      return true
    } catch SwarmError.refused(.state(.conditionFailed)) {
      return false
    }
  }

  private static func record(of pause: Pause, cause: Cause, error: String?) -> StateValue {
    var record = StateObject.empty.setting("until", to: .int(pause.until))
      .setting("probing", to: .bool(pause.isProbing)).setting("cause", to: StateValue(cause.rawValue))
    if let error { record = record.setting("error", to: StateValue(error)) }
    return .object(record)
  }
}
