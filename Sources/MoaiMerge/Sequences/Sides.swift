/// The three versions in a merge.
struct Sides<Value> {
  var base: Value
  var stored: Value
  var written: Value

  var all: [Value] { [base, stored, written] }

  subscript(side: MergeConflict.Side) -> Value {
    get { side == .stored ? stored : written }
    _modify { if side == .stored { yield &stored } else { yield &written } }
  }

  func map<Other>(_ transform: (Value) -> Other) -> Sides<Other> {
    Sides<Other>(base: transform(base), stored: transform(stored), written: transform(written))
  }

  func map<Second, Other>(with second: Sides<Second>, _ transform: (Value, Second) -> Other) -> Sides<Other> {
    Sides<Other>(
      base: transform(base, second.base), stored: transform(stored, second.stored),
      written: transform(written, second.written))
  }

  /// Nil unless the transform gives a value for each version.
  func compactMap<Other>(_ transform: (Value) -> Other?) -> Sides<Other>? {
    guard let base = transform(base), let stored = transform(stored), let written = transform(written) else {
      return nil
    }
    return Sides<Other>(base: base, stored: stored, written: written)
  }
}

extension Sides {
  init(repeating value: Value) { self.init(base: value, stored: value, written: value) }
}

extension Sides where Value: RangeReplaceableCollection {
  mutating func append(_ other: Sides<some Sequence<Value.Element>>) {
    base += other.base
    stored += other.stored
    written += other.written
  }
}

extension Sides: Sendable where Value: Sendable {}

extension Sides: Equatable where Value: Equatable {
  /// The value of the side that changed it. If both did, that of the stored side.
  var changed: Value { stored == base ? written : stored }

  /// Whether both sides changed the value, and in different ways.
  var diverge: Bool { stored != base && written != base && stored != written }
}

extension Sides<Int> {
  /// How often a result may have something that the versions have this often. A change of both sides counts once or twice.
  var lawfulCounts: ClosedRange<Int> {
    let twice = Swift.max(0, stored + written - base)
    if stored > base, written > base { return Swift.max(stored, written)...twice }
    return stored < base && written < base ? twice...Swift.min(stored, written) : twice...twice
  }
}

extension MergeConflict.Side {
  var other: MergeConflict.Side { self == .stored ? .written : .stored }
}
