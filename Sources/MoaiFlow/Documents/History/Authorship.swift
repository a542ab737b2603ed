import MoaiCRDT

/// Records which change last wrote each field, item and line of a document.
///
/// A change is a number that the caller chooses. A part that no patch has touched has the number of its container.
struct Authorship: Sendable {
  private(set) var change: Int
  /// The last change at or below this part.
  private(set) var latest: Int
  /// The change that last removed items or lines directly before this one.
  private var removal: Int?
  /// Includes removed fields.
  private(set) var fields: [UTF8String: Authorship] = [:]
  /// Items or lines, up to the last one that a patch has touched.
  private(set) var elements: [Authorship] = []

  init(_ change: Int) {
    self.change = change
    latest = change
  }

  subscript(step: PathStep) -> Authorship {
    switch step {
    case .field(let name): fields[name] ?? Authorship(change)
    case .index(let index): index < elements.count ? elements[index] : Authorship(change)
    case .gap(let index): Authorship(self[.index(index)].removal ?? latest)
    }
  }

  mutating func apply(_ patch: DocumentPatch, as number: Int) {
    guard !patch.isEmpty else { return }
    latest = number
    switch patch {
    case .replace:
      change = number
      fields = [:]
      elements = []
    case .fields(let changes):
      for field in changes { fields[field.name, default: Authorship(change)].apply(field.patch, as: number) }
    case .lines(let changes):
      splice(changes.map { ($0.line..<$0.line + $0.old.lineCount, $0.new.lineCount) }, as: number)
    case .text(let changes): splice(changes.map { ($0.lines, $0.newLineCount) }, as: number)
    case .items(let changes):
      var splices: [(old: Range<Int>, count: Int)] = []
      for item in changes {
        switch item {
        case .splice(_, _, let new): splices.append((item.oldRange, new.count))
        case .edit(let index, let patch):
          extend(to: index + 1)
          elements[index].apply(patch, as: number)
        }
      }
      splice(splices, as: number)
    }
  }

  private mutating func extend(to count: Int) {
    elements += repeatElement(Authorship(change), count: max(0, count - elements.count))
  }

  private mutating func splice(_ splices: [(old: Range<Int>, count: Int)], as number: Int) {
    guard let first = splices.first, let last = splices.last else { return }
    extend(to: last.old.upperBound + 1)
    var middle: [Authorship] = []
    var done = first.old.lowerBound
    for (old, count) in splices {
      middle += elements[done..<old.lowerBound]
      middle += repeatElement(Authorship(number), count: count)
      if count < old.count { elements[old.upperBound].removal = number }
      done = old.upperBound
    }
    elements.replaceSubrange(first.old.lowerBound..<done, with: middle)
  }

  /// The last change to a part of the value.
  func lastChange(at position: StoredPosition) -> Int {
    let part = position.steps.reduce(self) { $0[$1] }
    switch position.span {
    case .whole: return part.latest
    case .items(let range), .lines(let range):
      let written = range.clamped(to: part.elements.indices).map { part.elements[$0].latest }
      let removals = (range.lowerBound...range.upperBound).clamped(to: 0...part.elements.count).compactMap {
        part[.index($0)].removal
      }
      // A removal beside the range counts only if nothing in the range has changed.
      return written.max().flatMap { $0 > part.change ? $0 : nil } ?? removals.max() ?? part.change
    }
  }
}
