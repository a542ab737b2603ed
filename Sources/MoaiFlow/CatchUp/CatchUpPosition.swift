import MoaiCRDT

/// How far an agent has read what concerns it (rule §5.5): the last thing that it was shown, of each kind.
package struct CatchUpPosition: Sendable, Hashable {
  /// What an agent is shown, the most urgent first.
  enum Kind: Int, CaseIterable {
    case leases, outcomes, votes, messages, agents, keys
  }

  /// A thing in the order of its kind; what comes after it was not shown.
  struct Place: Sendable, Hashable, Comparable {
    /// The entry that made it news.
    var order: Int64 = 0
    /// Tells apart what one entry did.
    var part: UInt64 = 0

    /// Behind everything that an entry did.
    static func end(of revision: Revision) -> Place { Place(order: revision, part: .max) }

    static func < (left: Self, right: Self) -> Bool {
      left.order == right.order ? left.part < right.part : left.order < right.order
    }
  }

  private var places = Array(repeating: Place(), count: Kind.allCases.count)

  init() {}

  /// Behind everything up to a revision, and with nothing that still holds from before.
  init(after revision: Revision) { places = places.map { _ in .end(of: revision) } }

  subscript(kind: Kind) -> Place {
    get { places[kind.rawValue] }
    set { places[kind.rawValue] = newValue }
  }

  /// Everything was shown up to a revision. What still holds is shown again the next time: leases, wanted votes, mail.
  ///
  /// Places stay where the last thing was shown, so that who looks again and again has nothing new to acknowledge; but not for long,
  /// because what lies behind the horizon is forgotten.
  mutating func finish(at revision: Revision) {
    startOver()
    for kind in [Kind.outcomes, .agents, .keys] where self[kind].order + CatchUpPosition.lag < revision {
      self[kind] = .end(of: revision)
    }
  }

  /// What still holds is shown again: whoever goes on from here may not know of it.
  mutating func startOver() {
    for kind in [Kind.leases, .votes, .messages] { self[kind] = Place() }
  }

  /// Entries by which a place may lag behind. Lowering it makes agents that only look write more often.
  private static let lag: Revision = 1_000

  /// Whether a swarm at that revision can have shown all this.
  func isReached(by revision: Revision) -> Bool { places.allSatisfy { $0.order <= revision } }
}

/// A position with the epoch that it belongs to: what an answer gives, and the next call acknowledges. Its text is opaque.
public struct CatchUpCursor: Sendable, Hashable, CustomStringConvertible {
  let epoch: Epoch
  let position: CatchUpPosition
  /// Tells whose it is.
  let owner: UInt16

  public var description: String {
    let places = CatchUpPosition.Kind.allCases.map { kind in
      let place = position[kind]
      if place == CatchUpPosition.Place() { return "" }
      return place.part == .max ? "\(place.order)" : "\(place.order):\(String(place.part, radix: 16))"
    }
    return "\(epoch)-\(places.joined(separator: "."))-\(String(owner, radix: 16))"
  }

  init(epoch: Epoch, position: CatchUpPosition, of agent: AgentID) {
    self.init(epoch: epoch, position: position, owner: CatchUpCursor.owner(agent))
  }

  private init(epoch: Epoch, position: CatchUpPosition, owner: UInt16) {
    self.epoch = epoch
    self.position = position
    self.owner = owner
  }

  private static func owner(_ agent: AgentID) -> UInt16 { UInt16(truncatingIfNeeded: agent.stableHash) }

  func belongs(to agent: AgentID) -> Bool { owner == CatchUpCursor.owner(agent) }

  /// Reads ``description`` back; nil for any other text.
  public init?(_ text: String) {
    let parts = text.utf8.split(separator: UInt8(ascii: "-"), omittingEmptySubsequences: false)
    guard parts.count == 3, let epoch = Epoch(digits: parts[0]),
      let owner = UInt16(String(Substring(parts[2])), radix: 16)
    else { return nil }
    let places = parts[1].split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
    guard places.count == CatchUpPosition.Kind.allCases.count else { return nil }
    var position = CatchUpPosition()
    for (kind, place) in zip(CatchUpPosition.Kind.allCases, places) where !place.isEmpty {
      let parts = String(Substring(place)).split(separator: ":", omittingEmptySubsequences: false)
      guard parts.count < 3, let order = Int64(parts[0]), order >= 0 else { return nil }
      guard let part = parts.count == 1 ? .max : UInt64(parts[1], radix: 16) else { return nil }
      position[kind] = .init(order: order, part: part)
    }
    self.init(epoch: epoch, position: position, owner: owner)
    // One place has one text.
    guard description.utf8.elementsEqual(text.utf8) else { return nil }
  }
}

// MARK: - Binary form

extension CatchUpPosition {
  func encode(into writer: inout ByteWriter) {
    for place in places {
      writer.signed(place.order)
      writer.fixed64(place.part)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    for kind in Kind.allCases {
      self[kind] = Place(order: try reader.signed("catch_up.order"), part: try reader.fixed64("catch_up.part"))
      guard self[kind].order >= 0 else {
        throw reader.failure(.malformed("a place cannot be negative"), "catch_up.order")
      }
    }
  }
}
