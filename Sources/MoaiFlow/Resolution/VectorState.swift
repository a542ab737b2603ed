public import MoaiCRDT

/// The writes that no other known write has seen (rule §3.6): a set of (clock, value) without a dominated clock, each
/// with the greatest (timestamp, agent, version) it was seen with.
///
/// The join of two states is the undominated part of their union; it is commutative, associative and idempotent.
public struct VectorState: Hashable, Sendable {
  public struct Element: Hashable, Sendable {
    public let value: StateValue
    public let clock: VectorClock<UTF8String>
    public let timestamp: Timestamp
    public let agent: UTF8String
    public let version: Int64
  }

  /// At least two, greatest first in the order of rule §3.4: the first is the one that is shown. (A join that leaves
  /// one write returns the version that made it and needs no state.)
  public let elements: [Element]

  var shown: Element { elements[0] }

  /// Those that are not shown.
  public var siblings: ArraySlice<Element> { elements.dropFirst() }

  /// The highest number of each agent in the elements' clocks.
  public var clock: VectorClock<UTF8String> {
    VectorClock(elements.lazy.flatMap(\.clock.entries).map { ($0.id, $0.number) })
  }

  /// For elements that are known to be concurrent.
  init(concurrent elements: [Element]) {
    self.elements = elements.sorted { Element.lwwOrder($0, $1) > 0 }
  }

  /// For elements that are known to be concurrent and sorted, greatest first.
  init(descending elements: [Element]) {
    self.elements = elements
  }
}

extension StateVersion {
  /// The version as one write, without regard to a state that it carries. An absent or empty clock is
  /// {agent: version + 1} (rule §3.6).
  var write: VectorState.Element {
    let clock: VectorClock<UTF8String> =
      if let vectorClock, !vectorClock.isEmpty { vectorClock } else {
        VectorClock(CollectionOfOne((agent, UInt64(version) + 1)))
      }
    return VectorState.Element(value: value, clock: clock, timestamp: timestamp, agent: agent, version: version)
  }
}

extension VectorState.Element {
  /// The order of rule §3.4.
  static func lwwOrder(_ left: Self, _ right: Self) -> Int {
    let stamps = stampOrder(left, right)
    if stamps != 0 { return stamps }
    let values = StateValue.canonicalOrder(left.value, right.value)
    if values != 0 || left.clock == right.clock { return values }
    return StateValue.canonicalOrder(.object(left.clock.json), .object(right.clock.json))
  }

  /// The order of (timestamp, agent, version).
  static func stampOrder(_ left: Self, _ right: Self) -> Int {
    if left.timestamp != right.timestamp { return left.timestamp < right.timestamp ? -1 : 1 }
    let agents = compareUTF8(left.agent.string, right.agent.string)
    if agents != 0 { return agents }
    return left.version == right.version ? 0 : left.version < right.version ? -1 : 1
  }
}
