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
    var moved = MovedParts()
    apply(patch, as: number, &moved)
  }

  /// Applies a patch, in which a part that is removed in one place and added in another keeps its authors.
  mutating func applyKeepingMovedParts(_ patch: DocumentPatch, as number: Int) {
    var moved = MovedParts()
    collectRemovals(of: patch, into: &moved)
    apply(patch, as: number, &moved)
  }

  private func collectRemovals(of patch: DocumentPatch, into moved: inout MovedParts) {
    switch patch {
    case .replace(let old?, .none): moved.add(old, self)
    case .replace, .text: break
    case .fields(let changes):
      for field in changes { self[.field(field.name)].collectRemovals(of: field.patch, into: &moved) }
    case .lines(let changes):
      for change in changes {
        for (index, line) in change.old.lines.enumerated() { moved.add(line.asLine, self[.index(change.line + index)]) }
      }
    case .items(let changes):
      for item in changes {
        switch item {
        case .splice(let start, let old, _):
          for index in old.indices { moved.add(old[index], self[.index(start + index)]) }
        case .edit(let index, let patch): self[.index(index)].collectRemovals(of: patch, into: &moved)
        }
      }
    }
  }

  private mutating func apply(_ patch: DocumentPatch, as number: Int, _ moved: inout MovedParts) {
    guard !patch.isEmpty else { return }
    latest = number
    let own = Authorship(number)
    switch patch {
    case .replace(let old, let new):
      let removal = removal
      self = (old == .none ? moved.take(new) : nil) ?? own
      self.removal = removal
    case .fields(let changes):
      for field in changes { fields[field.name, default: Authorship(change)].apply(field.patch, as: number, &moved) }
    case .lines(let changes):
      let splices = changes.map { change in
        (change.line..<change.line + change.old.lineCount, moved.take(linesOf: change.new, else: own))
      }
      splice(splices, as: number)
    case .text(let changes):
      splice(changes.map { ($0.lines, Array(repeating: own, count: $0.newLineCount)) }, as: number)
    case .items(let changes):
      var splices: [(old: Range<Int>, new: [Authorship])] = []
      for item in changes {
        switch item {
        case .splice(_, _, let new): splices.append((item.oldRange, new.map { moved.take($0) ?? own }))
        case .edit(let index, let patch):
          extend(to: index + 1)
          elements[index].apply(patch, as: number, &moved)
        }
      }
      splice(splices, as: number)
    }
  }

  private mutating func extend(to count: Int) {
    elements += repeatElement(Authorship(change), count: max(0, count - elements.count))
  }

  private mutating func splice(_ splices: [(old: Range<Int>, new: [Authorship])], as number: Int) {
    guard let first = splices.first, let last = splices.last else { return }
    extend(to: last.old.upperBound + 1)
    var middle: [Authorship] = []
    var done = first.old.lowerBound
    for (old, new) in splices {
      middle += elements[done..<old.lowerBound]
      middle += new
      if new.count < old.count { elements[old.upperBound].removal = number }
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

/// The parts that one patch removes, with their authors.
private struct MovedParts {
  private var parts: [StateValue: ArraySlice<Authorship>] = [:]

  /// Equal numbers, flags and blank lines are a coincidence.
  mutating func add(_ value: StateValue, _ authorship: Authorship) {
    guard value.text.map({ $0.count > 0 }) ?? value.isContainer else { return }
    parts[value, default: []].append(authorship)
  }

  mutating func take(_ value: StateValue?) -> Authorship? {
    parts.isEmpty ? nil : value.flatMap { parts[$0]?.popFirst() }
  }

  /// A blank line has the author of the line before it, or else of the first line that is not blank.
  mutating func take(linesOf text: UTF8String, else own: Authorship) -> [Authorship] {
    guard !parts.isEmpty else { return Array(repeating: own, count: text.lineCount) }
    let authors = text.lines.map(\.asLine).map { $0 == "" ? nil : take($0) ?? own }
    var previous = authors.lazy.compactMap(\.self).first ?? own
    return authors.map { author in
      previous = author ?? previous
      return previous
    }
  }
}

extension UTF8String {
  /// Without the white space at its end, which differs for a text's last line.
  fileprivate var asLine: StateValue {
    .string(UTF8String(bytes: string.utf8.dropLast(string.utf8.reversed().prefix(while: \.isSpace).count)))
  }
}
