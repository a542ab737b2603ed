import MoaiCRDT

/// What a command was answered, in as few bytes as give the same answer again: a swarm keeps thousands for each agent.
struct RememberedAnswer: Sendable {
  let requestHash: UInt64
  let time: Int64
  /// Of the command's entry.
  let revision: Revision
  private let kept: Kept

  /// Nearly all are of writes of one key that hid nobody's, so what others need more lies outside.
  private enum Kept: Sendable {
    /// The key has the revision of the entry.
    case changed(StateKey, version: UInt32)
    /// The key had last changed so many entries before.
    case unchanged(StateKey, version: UInt32, age: UInt32)
    /// For a command with many keys or with a document, whose size counts against the agent's limit.
    case encoded([UInt8])
    /// The same of a task's completion, which counts as 150 bytes, however many writes it came with.
    case completion([UInt8])
    indirect case whole(Outcome)

    @inline(__always)
    init(_ result: KeyResult, at revision: Revision) {
      guard result.overwrote.isEmpty, let version = UInt32(exactly: result.version),
        let age = UInt32(exactly: revision &- result.revision), age == 0 || !result.changed
      else {
        self = .whole(Outcome(revision: revision, result: .state(StateOutcome(result))))
        return
      }
      self =
        result.changed ? .changed(result.key, version: version) : .unchanged(result.key, version: version, age: age)
    }
  }

  /// Holds the place of one that is forgotten, and no memory.
  static let forgotten = RememberedAnswer(requestHash: 0, time: 0, revision: 0, kept: .encoded([]))

  private init(requestHash: UInt64, time: Int64, revision: Revision, kept: Kept) {
    (self.requestHash, self.time, self.revision, self.kept) = (requestHash, time, revision, kept)
  }

  init(requestHash: UInt64, outcome: Outcome, time: Int64) {
    (self.requestHash, self.time, revision) = (requestHash, time, outcome.revision)
    switch outcome.result {
    case .state(let state) where !state.isEmpty:
      if let key = state.onlyKey, key.document == nil {
        kept = Kept(key, at: outcome.revision)
      } else {
        kept = .encoded(Self.bytes(of: outcome))
      }
    case .task(.completed(_, let keys)) where keys.count > 1: kept = .completion(Self.bytes(of: outcome))
    case .refused(.document): kept = .encoded(Self.bytes(of: outcome))
    default: kept = .whole(outcome)
    }
  }

  /// The same for the answer to a write of one key.
  init(requestHash: UInt64, result: KeyResult, revision: Revision, time: Int64) {
    self.init(requestHash: requestHash, time: time, revision: revision, kept: Kept(result, at: revision))
  }

  private static func bytes(of outcome: Outcome) -> [UInt8] {
    var writer = ByteWriter()
    outcome.encode(into: &writer)
    return writer.bytes
  }

  var outcome: Outcome {
    func write(of key: StateKey, _ version: UInt32, age: UInt32, changed: Bool) -> Outcome {
      let result = KeyResult(
        key: key, revision: revision &- Revision(age), version: Int64(version), changed: changed, overwrote: [])
      return Outcome(revision: revision, result: .state(StateOutcome(result)))
    }
    switch kept {
    case .changed(let key, let version): return write(of: key, version, age: 0, changed: true)
    case .unchanged(let key, let version, let age): return write(of: key, version, age: age, changed: false)
    case .whole(let outcome): return outcome
    case .encoded(let bytes), .completion(let bytes):
      do {
        var reader = ByteReader(bytes)
        return try Outcome(from: &reader)
      } catch {
        preconditionFailure("what was encoded here can be decoded: \(error)")
      }
    }
  }

  /// Bytes that it counts as, whatever it takes: hubs of all versions must forget at the same moment.
  var size: Int {
    if case .encoded(let bytes) = kept { 150 + bytes.count } else { 150 }
  }

  func encodeOutcome(into writer: inout ByteWriter) {
    switch kept {
    case .changed, .unchanged, .whole: outcome.encode(into: &writer)
    case .encoded(let bytes), .completion(let bytes): writer.raw(bytes)
    }
  }

  /// Whether it is the answer to a write of shared state, which may name keys.
  var isOfWrite: Bool {
    switch kept {
    case .changed, .unchanged, .encoded: true
    case .completion: false
    case .whole(let outcome):
      switch outcome.result {
      case .state, .refused(.state): true
      default: false
      }
    }
  }

  /// The answer without the values that it quotes, or nil if it quotes none.
  var redacted: RememberedAnswer? {
    switch kept {
    case .changed, .unchanged: return nil
    case .encoded, .completion, .whole:
      let result = outcome.result
      let redacted = result.redacted
      guard redacted != result else { return nil }
      return RememberedAnswer(
        requestHash: requestHash, outcome: Outcome(revision: revision, result: redacted), time: time)
    }
  }

  /// When the command is forgotten.
  var endOfWindow: Int64 { Deadlines.after(time, RememberedCommands.window) }
}
