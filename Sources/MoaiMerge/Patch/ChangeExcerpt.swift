package import MoaiCRDT

/// The parts of a document that one author has changed, with names or neighbours that find them in a later version.
///
/// The other parts do not affect a merge of that change, so they can come from any version.
package indirect enum ChangeExcerpt: Sendable, Hashable {
  /// Nil is an absent part.
  case whole(base: StateValue?, written: StateValue?)
  /// Fields of an object by their names, or items of a list by their IDs.
  case members([Member])
  /// Ranges of a list or a text, in ascending order.
  case ranges([Span], Landmarks)

  package struct Member: Sendable, Hashable {
    let name: StateValue
    let excerpt: ChangeExcerpt
  }

  package struct Span: Sendable, Hashable {
    /// The place in the version that the landmarks describe.
    let place: Range<Int>
    let base: [StateValue]
    let written: [StateValue]
  }

  /// A part of at most this size stays whole, so that it needs nothing in the later version.
  private static let wholeBytes = 4 << 10

  /// - Parameter stored: the current version. The excerpt relies only on names and neighbours that this one has.
  package init(from base: StateValue?, to written: StateValue?, on stored: StateValue?) {
    self = .whole(base: base, written: written)
    guard let base, let written, let stored, base.encodedSize > Self.wholeBytes, base.hasKind(of: written),
      base.hasKind(of: stored)
    else { return }
    if let old = base.members, let new = written.members, let current = stored.members,
      base.arrayValue?.itemIDs == written.arrayValue?.itemIDs
    {
      let changed = Set(old.keys).union(new.keys).filter { old[$0] != new[$0] }.sorted()
      if base.objectValue != nil || changed.allSatisfy(current.keys.contains) {
        self = .members(changed.map { Member(name: $0, excerpt: Self(from: old[$0], to: new[$0], on: current[$0])) })
        return
      }
    }
    if let old = base.units, let new = written.units, let current = stored.units {
      let spans = Self.spans(from: old, to: new, on: current)
      self = .ranges(spans, Landmarks(around: spans.map(\.place), in: current.map(\.unitName)))
    }
  }

  private static func spans(from old: [StateValue], to new: [StateValue], on stored: [StateValue]) -> [Span] {
    let places = [old, new, stored].map(\.placesByName)
    var anchors = old.indices.compactMap { index -> [Int]? in
      let found = places.compactMap { $0[old[index].unitName] }
      return found.count == places.count && old[index] == new[found[1]] ? found : nil
    }
    for side in 1...2 { anchors = anchors.map { $0[side] }.longestAscendingRun().map { anchors[$0] } }
    let ends = [old.count, new.count, stored.count]
    return zip([[-1, -1, -1]] + anchors, anchors + [ends]).compactMap { first, last in
      let base = old[first[0] + 1..<last[0]]
      let written = new[first[1] + 1..<last[1]]
      guard base != written else { return nil }
      return Span(place: first[2] + 1..<last[2], base: Array(base), written: Array(written))
    }
  }

  /// A version with the changed parts as their author saw them, and as it wrote them. Nil if their place is lost.
  package func sides(in value: StateValue?) -> (base: StateValue?, written: StateValue?)? {
    switch self {
    case .whole(let base, let written): return (base, written)
    case .members(let changes):
      guard let value, var base = value.members else { return nil }
      var written = base
      for change in changes {
        guard let sides = change.excerpt.sides(in: base[change.name]) else { return nil }
        base[change.name] = sides.base
        written[change.name] = sides.written
      }
      return (value.with(members: base), value.with(members: written))
    case .ranges(let spans, let landmarks):
      guard let value, let units = value.units,
        let places = landmarks.locate(spans.map(\.place), in: units.map(\.unitName))
      else { return nil }
      var base: [StateValue] = []
      var written: [StateValue] = []
      var done = 0
      for (span, place) in zip(spans, places) {
        base += units[done..<place.lowerBound] + span.base
        written += units[done..<place.lowerBound] + span.written
        done = place.upperBound
      }
      return (value.with(units: base + units[done...]), value.with(units: written + units[done...]))
    }
  }
}

extension StateValue {
  /// A longer line is divided into tokens.
  private static let longLineBytes = 4 << 10

  fileprivate func hasKind(of other: StateValue) -> Bool {
    (objectValue == nil) == (other.objectValue == nil) && (text == nil) == (other.text == nil)
  }

  fileprivate var members: [StateValue: StateValue]? {
    if let objectValue {
      return Dictionary(uniqueKeysWithValues: objectValue.fields.map { (.string($0.name), $0.value) })
    }
    guard let items = arrayValue, let ids = items.itemIDs else { return nil }
    return Dictionary(uniqueKeysWithValues: zip(ids, items))
  }

  fileprivate func with(members: [StateValue: StateValue]) -> StateValue {
    if let items = arrayValue {
      let names = items.map(\.unitName)
      // An item that was removed returns at the end.
      return .array((names + Set(members.keys).subtracting(names).sorted()).compactMap { members[$0] })
    }
    let fields = members.compactMap { name, value in name.text.map { StateObject.Field($0, value) } }
    return .object(StateObject(ascending: fields.sorted { $0.name < $1.name }))
  }

  /// The items of a list, or the lines of a text.
  fileprivate var units: [StateValue]? {
    arrayValue ?? text?.lines.flatMap { $0.count > Self.longLineBytes ? $0.tokens : [$0] }.map(StateValue.string)
  }

  fileprivate func with(units: [StateValue]) -> StateValue {
    text == nil ? .array(units) : .string(UTF8String(joining: units.compactMap(\.text)))
  }

  fileprivate var unitName: StateValue { self["id"] ?? self }
}

extension [StateValue] {
  /// The index of each unit whose name is unique.
  fileprivate var placesByName: [StateValue: Int] {
    Dictionary(enumerated().map { ($1.unitName, Int?.some($0)) }) { _, _ in nil }.compactMapValues { $0 }
  }
}

// MARK: - Binary form

extension ChangeExcerpt {
  package func encode(into writer: inout ByteWriter) {
    switch self {
    case .whole(let base, let written):
      writer.byte(0)
      writer.optionalValue(base)
      writer.optionalValue(written)
    case .members(let members):
      writer.byte(1)
      writer.list(members) { member, writer in
        member.name.encode(into: &writer)
        member.excerpt.encode(into: &writer)
      }
    case .ranges(let spans, let landmarks):
      writer.byte(2)
      writer.list(spans) { span, writer in
        writer.count(span.place.lowerBound)
        writer.count(span.place.count)
        for units in [span.base, span.written] { writer.list(units) { $0.encode(into: &$1) } }
      }
      landmarks.encode(into: &writer)
    }
  }

  package init(from reader: inout ByteReader, depth: Int) throws(DecodingFailure) {
    switch try reader.byte("excerpt") {
    case 0: self = .whole(base: try reader.optionalValue("excerpt"), written: try reader.optionalValue("excerpt"))
    case 1 where depth > 0:
      self = .members(
        try reader.list("excerpt.members") { reader throws(DecodingFailure) in
          Member(name: try StateValue(from: &reader), excerpt: try Self(from: &reader, depth: depth - 1))
        })
    case 2:
      let spans = try reader.list("excerpt.ranges") { reader throws(DecodingFailure) in
        let start = try reader.unitCount()
        return Span(
          place: try start..<start + reader.unitCount(), base: try reader.values("range.base", depth: depth),
          written: try reader.values("range.written", depth: depth))
      }
      self = .ranges(spans, try Landmarks(from: &reader))
    case let tag: throw reader.failure(.malformed("\(tag) is not an excerpt at this depth"), "excerpt")
    }
  }
}
