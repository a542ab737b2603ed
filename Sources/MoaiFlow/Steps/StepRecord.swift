import MoaiCRDT

/// A finished step of a task, or a wait (rule §9.30).
public struct StepRecord: Sendable, Hashable {
  public enum Kind: String, Sendable, Hashable, CaseIterable {
    /// A function whose value is stored.
    case step
    /// The addition of children.
    case spawn
    /// A wait for tasks.
    case tasks
    case sleep
    /// A wait for a proposal's decision.
    case proposal
    /// A wait for a person's answer.
    case ask
    /// A named question. Only ``TaskSteps`` lists it, and it has a namespace of its own.
    case question
  }

  public let name: String
  public let kind: Kind
  /// Milliseconds since 1970 of journal time, as are the other instants.
  public internal(set) var startedAt: Int64
  /// Nil while a wait is open.
  public internal(set) var endedAt: Int64?
  /// Nil while a wait is open, and once the task is completed.
  public internal(set) var value: StateValue?
  /// The children of a spawn, or the tasks of a wait.
  public internal(set) var tasks: [TaskID] = []
  /// The steps whose errors the handler had caught before this one. They do not run again while this step is stored,
  /// because it may have compensated for them.
  public internal(set) var handles: [String] = []
  /// How many of ``tasks`` a wait needs to be completed.
  public internal(set) var atLeast: Int?
  /// When a sleep ends, or when a wait for tasks stops waiting for more than it needs.
  public internal(set) var until: Int64?
  public internal(set) var proposal: ProposalID?
  public internal(set) var question: QuestionID?
  public internal(set) var asked: AskedQuestion? {
    get { boxedAsked?.value }
    set { boxedAsked = newValue.map { .value($0) } }
  }
  private var boxedAsked: Boxed<AskedQuestion>?

  /// Orders the steps of one task.
  var number = 0
  /// Whether the task is suspended until this wait ends.
  var isAwaited = false

  public var isDone: Bool { endedAt != nil }

  init(_ name: String, _ kind: Kind, startedAt: Int64) {
    self.name = name
    self.kind = kind
    self.startedAt = startedAt
  }

  /// The bytes that count towards ``taskBytes``. The values of waits are small, and do not count.
  var valueBytes: Int {
    handles.reduce(kind == .step ? value?.encodedSize ?? 0 : asked?.bytes ?? 0) { $0 + $1.utf8.count }
  }
}

// MARK: - Limits

extension StepRecord {
  static let nameBytes = 100
  /// The most steps of one task.
  static let limit = 1_000
  /// The most bytes of all values of one task. A claim includes them.
  static let taskBytes = 4 << 20

  static func check(name: String, field: String = "/name") throws(SwarmError) {
    guard 1...nameBytes ~= name.utf8.count, name.unicodeScalars.allSatisfy({ $0.value >= 32 }) else {
      throw .invalid(field: field, "a step's name must have 1 to \(nameBytes) bytes, and no control characters")
    }
  }
}

// MARK: - Binary form

extension StepRecord {
  private static let awaitedFlag: UInt8 = 1
  private static let handlesFlag: UInt8 = 2

  static func handles(from reader: inout ByteReader) throws(DecodingFailure) -> [String] {
    let names = try reader.list("step.handles") { reader throws(DecodingFailure) in
      try reader.string("step.handles", limit: nameBytes)
    }
    guard !names.isEmpty else { throw reader.failure(.malformed("is empty"), "step.handles") }
    return names
  }

  func encode(into writer: inout ByteWriter) {
    writer.string(name)
    writer.count(Kind.allCases.firstIndex(of: kind) ?? 0)
    writer.signed(startedAt)
    writer.optional(endedAt)
    writer.optionalValue(value)
    writer.list(tasks) { $1.task($0) }
    writer.optional(atLeast.map(Int64.init))
    writer.optional(until)
    writer.maybe(proposal) { $1.proposal($0) }
    writer.byte((isAwaited ? Self.awaitedFlag : 0) | (handles.isEmpty ? 0 : Self.handlesFlag))
    if !handles.isEmpty { writer.list(handles) { $1.string($0) } }
    if let question { writer.question(question) }
    asked?.encode(into: &writer)
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    name = try reader.string("step.name", limit: Self.nameBytes)
    let tag = try reader.varint("step.kind")
    guard tag < Kind.allCases.count, Kind.allCases[Int(tag)] != .question else {
      throw reader.failure(.malformed("\(tag) is not a kind of step"), "step.kind")
    }
    kind = Kind.allCases[Int(tag)]
    startedAt = try reader.signed("step.started_at")
    endedAt = try reader.optionalSigned("step.ended_at")
    value = try reader.optionalValue("step.value")
    tasks = try reader.list("step.tasks") { reader throws(DecodingFailure) in try reader.task("step.tasks") }
    atLeast = try reader.optionalSigned("step.at_least").map { Int(clamping: $0) }
    until = try reader.optionalSigned("step.until")
    proposal = try reader.maybe("step.proposal") { reader throws(DecodingFailure) in
      try reader.proposal("step.proposal")
    }
    let flags = try reader.byte("step.flags")
    guard flags <= Self.awaitedFlag | Self.handlesFlag else {
      throw reader.failure(.malformed("has an unknown flag"), "step.flags")
    }
    isAwaited = flags & Self.awaitedFlag != 0
    if flags & Self.handlesFlag != 0 { handles = try Self.handles(from: &reader) }
    guard kind == .ask else { return }
    question = try reader.question("step.question")
    asked = try AskedQuestion(from: &reader)
  }
}
