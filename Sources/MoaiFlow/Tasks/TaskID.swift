import MoaiCRDT

/// A task, by the entry that made it. The epoch keeps it apart from one that got the same revision after a restore.
public struct TaskID: Sendable, Hashable, CustomStringConvertible {
  public let epoch: Epoch
  public let revision: Revision
  /// Its place among the tasks that one entry made; 0 for the first.
  public let index: Int

  /// Raising it makes room for larger plans.
  static let indexLimit = 1_000

  init(epoch: Epoch, revision: Revision, index: Int = 0) {
    self.epoch = epoch
    self.revision = revision
    self.index = index
  }

  /// Nil for anything that ``description`` does not write.
  public init?(_ text: String) { self.init(canonical: Array(text.utf8)[...]) }

  fileprivate init?(canonical bytes: ArraySlice<UInt8>) {
    // The first dash is the cursor's own, after the 16 digits of the epoch.
    let dash = bytes.dropFirst(17).firstIndex(of: UInt8(ascii: "-"))
    guard let cursor = Cursor(canonical: bytes[..<(dash ?? bytes.endIndex)]), cursor.revision > 0 else { return nil }
    var index = 0
    if let dash {
      guard let place = Int64(canonical: bytes[(dash + 1)...]), 1..<Int64(TaskID.indexLimit) ~= place else {
        return nil
      }
      index = Int(place)
    }
    self.init(epoch: cursor.epoch, revision: cursor.revision, index: index)
  }

  public var description: String {
    Cursor(epoch: epoch, revision: revision).text(followedBy: index == 0 ? "" : "-" + String(index))
  }
}

extension TaskID: Comparable {
  /// In the order in which they were made.
  public static func < (left: Self, right: Self) -> Bool {
    (left.revision, left.epoch.rawValue, left.index) < (right.revision, right.epoch.rawValue, right.index)
  }
}

/// Proves that its bearer holds a task (rule §9.3). Nobody else ever gets the same one, so that whoever has lost his lease and
/// does not know it is refused: a fencing token.
public struct LeaseToken: Sendable, Hashable, CustomStringConvertible {
  public let task: TaskID
  /// The entry that gave the lease.
  public let epoch: Epoch
  public let revision: Revision

  init(task: TaskID, epoch: Epoch, revision: Revision) {
    self.task = task
    self.epoch = epoch
    self.revision = revision
  }

  /// Nil for anything that ``description`` does not write.
  public init?(_ text: String) {
    let bytes = Array(text.utf8)
    guard let dot = bytes.firstIndex(of: UInt8(ascii: ".")), let task = TaskID(canonical: bytes[..<dot]),
      let lease = Cursor(canonical: bytes[(dot + 1)...]), lease.revision > 0
    else { return nil }
    self.init(task: task, epoch: lease.epoch, revision: lease.revision)
  }

  public var description: String { task.description + "." + Cursor(epoch: epoch, revision: revision).description }
}

extension ByteWriter {
  /// No entry is the zeroth: that says that a place among the tasks of one entry follows.
  mutating func task(_ id: TaskID) {
    fixed64(id.epoch.rawValue)
    if id.index > 0 { varint(0) }
    varint(UInt64(id.revision))
    if id.index > 0 { count(id.index) }
  }

  mutating func lease(_ token: LeaseToken) {
    task(token.task)
    fixed64(token.epoch.rawValue)
    varint(UInt64(token.revision))
  }
}

extension ByteReader {
  mutating func task(_ field: String) throws(DecodingFailure) -> TaskID {
    let epoch = Epoch(try fixed64(field))
    let first = try revision(field)
    guard first == 0 else { return TaskID(epoch: epoch, revision: first) }
    let revision = try revision(field)
    let index = Int(clamping: try varint(field))
    guard revision > 0, 1..<TaskID.indexLimit ~= index else {
      throw failure(.malformed("\(index) is no place among the tasks of entry \(revision)"), field)
    }
    return TaskID(epoch: epoch, revision: revision, index: index)
  }

  mutating func lease(_ field: String) throws(DecodingFailure) -> LeaseToken {
    let task = try task(field)
    let epoch = Epoch(try fixed64(field))
    return LeaseToken(task: task, epoch: epoch, revision: try revision(field))
  }
}
