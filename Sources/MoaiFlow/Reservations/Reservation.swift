import MoaiCRDT

/// What an agent wants for itself for a while: anything that has a name, and files of the project.
public struct ReservationRequest: Sendable, Hashable {
  /// Of anything that the agents agree on: a port, a deployment, a document elsewhere.
  public var names: [String]
  public var files: [FilePattern]
  /// Whether others may have it at the same time, if they share it, too.
  public var isShared: Bool
  /// What for: others read it that want the same.
  public var purpose: String
  /// For how long, in milliseconds; nil: until the agent gives it back, fails or leaves.
  public var milliseconds: Int64?
  /// A lease with which it ends.
  public var lease: LeaseToken?
  /// The activity within the agent that holds it, as a path from the outermost activity to the innermost.
  ///
  /// Two reservations of one agent exclude each other unless one scope is a prefix of the other. The empty scope is
  /// the whole agent. The scope of a task's handler starts with the task's lease token.
  public var scope: [String] = []

  public init(
    names: [String] = [], files: [FilePattern] = [], isShared: Bool = false, purpose: String = "",
    milliseconds: Int64? = nil, lease: LeaseToken? = nil
  ) {
    (self.names, self.files, self.isShared, self.purpose) = (names, files, isShared, purpose)
    (self.milliseconds, self.lease) = (milliseconds, lease)
  }
}

/// What an agent has for itself.
public struct Reservation: Sendable, Hashable {
  /// Proves it: a write of state under this token is refused once the reservation is over, as under a task's (rule §4.5).
  public let token: LeaseToken
  public let agent: AgentID
  public let request: ReservationRequest
  /// Milliseconds since 1970 of journal time.
  public let since: Int64
  /// Nil: until the agent gives it back, fails or leaves, or its lease ends.
  public let expiresAt: Int64?
}

/// Reservations in the order in which they were made.
public struct ReservationPage: Sendable, Hashable {
  public let reservations: [Reservation]
  /// The place to go on after; nil at the end.
  public let next: TaskID?
  public let revision: Revision
}

// MARK: - Limits

extension ReservationRequest {
  /// Names, and patterns, in one reservation. Raising it makes each comparison with others longer.
  package static let thingLimit = 64
  static let scopeLimit = 32
  static let scopeElementBytes = 128
  static let nameBytes = 512
  static let purposeBytes = 1_024

  /// By their bytes, as names are compared everywhere (rule §1.2).
  private var distinctNames: Set<UTF8String> { Set(names.map { UTF8String($0) }) }

  /// The first thing of two reservations that both cannot have, as each of them calls it; nil: they do not meet.
  func conflict(with other: ReservationRequest) -> (own: String, theirs: String)? {
    if isShared && other.isShared { return nil }
    let theirs = other.distinctNames
    if let name = names.first(where: { theirs.contains(UTF8String($0)) }) { return (name, name) }
    for file in files {
      if let met = other.files.first(where: { $0.overlaps(file) }) { return (file.description, met.description) }
    }
    return nil
  }

  /// Whether nothing else ends it than that the agent gives it back, fails or leaves.
  var endsWithItsAgent: Bool { milliseconds == nil && lease == nil }

  /// Whether both are for the same things, whatever for and for how long.
  func isForTheSame(as other: ReservationRequest) -> Bool {
    isShared == other.isShared && distinctNames == other.distinctNames && Set(files) == Set(other.files)
      && scope == other.scope
  }

  /// Whether who has this has all of the other one, as far as that is plain from the patterns.
  func includes(_ other: ReservationRequest) -> Bool {
    guard !isShared || other.isShared, other.distinctNames.isSubset(of: distinctNames) else { return false }
    return other.files.allSatisfy { wanted in files.contains { $0.covers(wanted) } }
  }

  /// Refuses what no reservation may be, naming the field.
  func check() throws(SwarmError) {
    guard !names.isEmpty || !files.isEmpty else {
      throw .invalid(field: "", "a reservation must have names or files")
    }
    for (field, count) in [("/names", names.count), ("/files", files.count)] where count > Self.thingLimit {
      throw .invalid(field: field, "must have at most \(Self.thingLimit) elements, not \(count)")
    }
    for (index, name) in names.enumerated() {
      guard 1...Self.nameBytes ~= name.utf8.count, name.unicodeScalars.allSatisfy({ $0.value >= 32 }) else {
        throw .invalid(field: "/names/\(index)", "must have 1 to \(Self.nameBytes) bytes, and no control characters")
      }
    }
    guard scope.count <= Self.scopeLimit, scope.allSatisfy({ 1...Self.scopeElementBytes ~= $0.utf8.count }) else {
      throw .invalid(
        field: "/scope", "must have at most \(Self.scopeLimit) strings of 1 to \(Self.scopeElementBytes) bytes")
    }
    guard purpose.utf8.count <= Self.purposeBytes else {
      throw .invalid(
        field: "/purpose", "must have at most \(Self.purposeBytes) bytes, not \(purpose.utf8.count)")
    }
    guard milliseconds.map({ TaskCommand.leaseRange ~= $0 }) ?? true else {
      let range = TaskCommand.leaseRange
      throw .invalid(field: "/lease_ms", "must be between \(range.lowerBound) and \(range.upperBound)")
    }
  }
}

// MARK: - Binary form

extension ReservationRequest {
  private static let sharedFlag: UInt8 = 1
  private static let scopeFlag: UInt8 = 2

  func encode(into writer: inout ByteWriter) {
    writer.count(names.count)
    for name in names { writer.string(name) }
    writer.count(files.count)
    for file in files { writer.string(file.text.string) }
    writer.byte((isShared ? Self.sharedFlag : 0) | (scope.isEmpty ? 0 : Self.scopeFlag))
    if !scope.isEmpty { writer.count(scope.count) }
    for element in scope { writer.string(element) }
    writer.string(purpose)
    writer.optional(milliseconds)
    writer.bool(lease != nil)
    if let lease { writer.lease(lease) }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    self.init()
    for _ in 0..<(try reader.count("reservation.names", bytesPerElement: 2, limit: Self.thingLimit)) {
      names.append(try reader.string("reservation.name", limit: Self.nameBytes))
    }
    files = try reader.filePatterns("reservation.files")
    let flags = try reader.byte("reservation.flags")
    isShared = flags & Self.sharedFlag != 0
    if flags & Self.scopeFlag != 0 {
      for _ in 0..<(try reader.count("reservation.scope", bytesPerElement: 2, limit: Self.scopeLimit)) {
        scope.append(try reader.string("reservation.scope", limit: Self.scopeElementBytes))
      }
    }
    guard flags & ~Self.sharedFlag == (scope.isEmpty ? 0 : Self.scopeFlag) else {
      throw reader.failure(.malformed("\(flags) is not a valid set of flags"), "reservation.flags")
    }
    purpose = try reader.string("reservation.purpose", limit: Self.purposeBytes)
    milliseconds = try reader.optionalSigned("reservation.lease_ms")
    if try reader.bool("reservation.lease") { lease = try reader.lease("reservation.lease") }
    do { try check() } catch { throw reader.failure(.malformed("\(error)"), "reservation") }
  }
}

extension ByteReader {
  mutating func filePatterns(_ field: String) throws(DecodingFailure) -> [FilePattern] {
    var files: [FilePattern] = []
    for _ in 0..<(try count(field, bytesPerElement: 2, limit: ReservationRequest.thingLimit)) {
      let text = try string(field, limit: FilePattern.byteLimit)
      do throws(NameError) { files.append(try FilePattern(stored: text)) } catch {
        throw failure(.malformed(error.problem), field)
      }
    }
    return files
  }
}
