import MoaiCRDT

/// A place in a swarm's journal: everything up to and including `revision`, in this epoch.
///
/// Its text is opaque to clients. A cursor of another epoch is recognised as such: a revision number that is used
/// again after a restore is never mistaken for the old one.
public struct Cursor: Sendable, Hashable {
  public let epoch: Epoch
  public let revision: Revision

  public init(epoch: Epoch, revision: Revision) {
    self.epoch = epoch
    self.revision = revision
  }
}

extension Cursor: CustomStringConvertible {
  /// Sixteen hexadecimal digits, a dash, the revision in decimal.
  public var description: String { text(followedBy: "") }

  /// ``description`` and a suffix, with one allocation. Almost every response has a cursor.
  func text(followedBy suffix: String) -> String {
    let number = String(revision)
    return String(unsafeUninitializedCapacity: 17 + number.utf8.count + suffix.utf8.count) { text in
      for place in 0..<16 {
        let digit = UInt8(truncatingIfNeeded: epoch.rawValue >> UInt64(60 - 4 * place) & 15)
        text[place] = digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
      }
      text[16] = UInt8(ascii: "-")
      let end = text[17...].initialize(fromContentsOf: number.utf8)
      return text[end...].initialize(fromContentsOf: suffix.utf8)
    }
  }

  /// Reads ``description`` back; nil for any other text.
  public init?(_ text: String) { self.init(canonical: Array(text.utf8)[...]) }

  /// Each cursor has one spelling, so this rejects capital letters and leading zeros.
  init?(canonical bytes: ArraySlice<UInt8>) {
    guard bytes.dropFirst(16).first == UInt8(ascii: "-"), let revision = Revision(canonical: bytes.dropFirst(17)) else {
      return nil
    }
    var epoch: UInt64 = 0
    for byte in bytes.prefix(16) {
      switch byte {
      case UInt8(ascii: "0")...UInt8(ascii: "9"): epoch = epoch << 4 | UInt64(byte - UInt8(ascii: "0"))
      case UInt8(ascii: "a")...UInt8(ascii: "f"): epoch = epoch << 4 | UInt64(byte - UInt8(ascii: "a") + 10)
      default: return nil
      }
    }
    self.init(epoch: Epoch(epoch), revision: revision)
  }
}

/// A revision as a client names it: a cursor, or a plain number of the current epoch.
public enum RevisionReference: Sendable, Hashable {
  case revision(Revision)
  case cursor(Cursor)
}

extension RevisionReference {
  /// The text that ``init(_:)`` reads.
  var queryText: String {
    switch self {
    case .revision(let revision): "\(revision)"
    case .cursor(let cursor): cursor.description
    }
  }

  /// Reads a cursor or a decimal number; nil for any other text.
  public init?(_ text: String) {
    if let revision = Revision(digits: text.utf8[...]) {
      self = .revision(revision)
    } else if let cursor = Cursor(text) {
      self = .cursor(cursor)
    } else {
      return nil
    }
  }
}

/// Where a pass over the changes goes on (rule §5.3): it remembers the `since` of the whole pass, because deltas are
/// against that.
public struct PageToken: Sendable, Hashable {
  /// The swarm's epoch. Within an entry it includes a mark, so that every token has five parts.
  private let epoch: Epoch
  /// Where the pass began: what the receiver has.
  let since: Revision
  /// The last revision whose changes were handed out, all or those up to the mark.
  let position: Revision
  /// Where the pass began; within an entry a place in no epoch, behind which everything comes anew.
  package var start: Cursor { Cursor(epoch: epoch, revision: since) }
  /// The swarm's revision when the pass began.
  let began: Revision
  /// The pass replaces everything that the receiver has.
  let isSnapshot: Bool

  /// - Parameter mark: of the last key that was handed out of the entry at `position`; nil: all of them were.
  init(
    epoch: Epoch, since: Revision, position: Revision, behind mark: UInt32? = nil, began: Revision, isSnapshot: Bool
  ) {
    self.epoch = mark.map(epoch.marked) ?? epoch
    self.since = since
    self.position = position
    self.began = began
    self.isSnapshot = isSnapshot
  }

  func belongs(to epoch: Epoch) -> Bool { self.epoch == epoch || mark(in: epoch) != nil }

  /// The mark behind which the pass goes on within the entry at `position`, if it does.
  func mark(in epoch: Epoch) -> UInt32? { self.epoch.mark(in: epoch) }
}

extension PageToken: CustomStringConvertible {
  public var description: String { "\(epoch)-\(since)-\(position)-\(began)-\(isSnapshot ? "s" : "d")" }

  public init?(_ text: String) {
    let parts = text.utf8.split(separator: UInt8(ascii: "-"), omittingEmptySubsequences: false)
    guard parts.count == 5, let epoch = Epoch(digits: parts[0]), let since = Revision(digits: parts[1]),
      let position = Revision(digits: parts[2]), let began = Revision(digits: parts[3])
    else { return nil }
    switch parts[4] {
    case _ where parts[4].elementsEqual("s".utf8): isSnapshot = true
    case _ where parts[4].elementsEqual("d".utf8): isSnapshot = false
    default: return nil
    }
    self.epoch = epoch
    self.since = since
    self.position = position
    self.began = began
    guard description.utf8.elementsEqual(text.utf8) else { return nil }
  }
}

extension Epoch {
  /// How an epoch with a mark differs from its own in the upper half. Epochs are random, so no other one does.
  private static let markSign: UInt64 = 0x6D61_726B << 32

  fileprivate func marked(_ mark: UInt32) -> Epoch { Epoch(rawValue ^ Epoch.markSign ^ UInt64(mark)) }

  fileprivate func mark(in epoch: Epoch) -> UInt32? {
    UInt32(exactly: rawValue ^ epoch.rawValue ^ Epoch.markSign)
  }

  init?(digits: Substring.UTF8View) {
    guard digits.count == 16, case let text = String(Substring(digits)), let value = UInt64(text, radix: 16),
      text.utf8.allSatisfy({ $0 != UInt8(ascii: "+") })
    else { return nil }
    self.init(value)
  }
}

extension Revision {
  /// Decimal digits only, without a sign; less than 2^47.
  fileprivate init?(digits: some Collection<UInt8>) {
    guard !digits.isEmpty else { return nil }
    self = 0
    for digit in digits {
      guard UInt8(ascii: "0")...UInt8(ascii: "9") ~= digit else { return nil }
      self = self * 10 + Int64(digit - UInt8(ascii: "0"))
      guard self < 1 << 47 else { return nil }
    }
  }

  /// Like `init(digits:)`, but rejects leading zeros.
  init?(canonical digits: ArraySlice<UInt8>) {
    guard digits.count == 1 || digits.first != UInt8(ascii: "0") else { return nil }
    self.init(digits: digits)
  }
}
