package import MoaiCRDT

/// The exact difference between two values, as the journal stores it (rule §4.14).
///
/// A patch holds both the old and the new content, so it can be checked and reversed. Applying it involves no search.
/// The merge and the diff can therefore improve without changing how old entries replay.
package indirect enum DocumentPatch: Sendable, Hashable {
  /// Nil is an absent value.
  case replace(old: StateValue?, new: StateValue?)
  /// Changes to an object, in ascending order of their names.
  case fields([FieldChange])
  /// Changes to a list, in ascending order. Their indices refer to the old list.
  case items([ItemChange])
  /// Changes to a text, in ascending order. Their line numbers refer to the old text, and start at 0.
  case lines([LineChange])
  /// Changes to parts of a text's lines, in ascending order. Their offsets refer to the old text.
  case text([TextChange])

  package struct FieldChange: Sendable, Hashable {
    package let name: UTF8String
    package let patch: DocumentPatch

    package init(name: UTF8String, patch: DocumentPatch) {
      self.name = name
      self.patch = patch
    }
  }

  package enum ItemChange: Sendable, Hashable {
    case splice(at: Int, old: [StateValue], new: [StateValue])
    case edit(at: Int, DocumentPatch)
  }

  /// Replaces whole lines.
  package struct LineChange: Sendable, Hashable {
    package let line: Int
    package let old: UTF8String
    package let new: UTF8String
  }

  /// Replaces a part of some lines.
  package struct TextChange: Sendable, Hashable {
    package let splice: TextSplice
    /// The lines that it touches in the old text, from 0. They let the authors of lines be traced without the text.
    package let lines: Range<Int>
    /// The number of lines that it leaves there.
    package let newLineCount: Int
  }

  /// The patch was made for another value.
  package struct Mismatch: Error {
    package init() {}
  }

  /// Leaves any value as it is.
  package static let unchanged = DocumentPatch.fields([])

  package var isEmpty: Bool { if case .fields(let changes) = self { changes.isEmpty } else { false } }
}

extension DocumentPatch {
  /// The cost is linear in the patch, and in the containers and texts that it changes.
  package func applied(to value: StateValue?) throws(Mismatch) -> StateValue? {
    switch (self, value) {
    case _ where isEmpty: return value
    case (.replace(let old, let new), _) where old == value: return new
    case (.fields(let changes), .object(let object)): return .object(try DocumentPatch.apply(changes, to: object))
    case (.items(let changes), .array(let items)): return .array(try DocumentPatch.apply(changes, to: items))
    case (.lines(let changes), .string(let text)):
      guard let changed = text.withBytes({ DocumentPatch.apply(changes, to: $0) }) else { throw Mismatch() }
      return .string(changed)
    case (.text(let changes), .string(let text)):
      guard let changed = changes.map(\.splice).applied(to: text) else { throw Mismatch() }
      return .string(changed)
    default: throw Mismatch()
    }
  }

  private static func apply(_ changes: [FieldChange], to object: StateObject) throws(Mismatch) -> StateObject {
    // Each change can move all later fields.
    if changes.count <= 4, object.count >= StateObject.wideCount {
      var changed = object
      for change in changes {
        changed.setKeepingMeasure(change.name, to: try change.patch.applied(to: changed[change.name]))
      }
      return changed
    }
    var fields: [StateObject.Field] = []
    fields.reserveCapacity(object.count + changes.count)
    var rest = object.fields[...]
    for change in changes {
      while let next = rest.first, next.name < change.name { fields.append(rest.removeFirst()) }
      let old = rest.first?.name == change.name ? rest.removeFirst().value : nil
      if let new = try change.patch.applied(to: old) { fields.append(.init(change.name, new)) }
    }
    return StateObject(ascending: fields + rest)
  }

  private static func apply(_ changes: [ItemChange], to items: [StateValue]) throws(Mismatch) -> [StateValue] {
    var result: [StateValue] = []
    result.reserveCapacity(items.count + changes.count)
    var done = 0
    for change in changes {
      let range = change.oldRange
      guard range.lowerBound >= done, range.upperBound <= items.count else { throw Mismatch() }
      result += items[done..<range.lowerBound]
      switch change {
      case .splice(_, let old, let new):
        guard items[range].elementsEqual(old) else { throw Mismatch() }
        result += new
      case .edit(let index, let patch):
        guard let new = try patch.applied(to: items[index]) else { throw Mismatch() }
        result.append(new)
      }
      done = range.upperBound
    }
    return result + items[done...]
  }

  private static func apply(_ changes: [LineChange], to text: UnsafeBufferPointer<UInt8>) -> UTF8String? {
    var result: [UInt8] = []
    result.reserveCapacity(text.count + changes.reduce(0) { $0 + $1.new.count })
    var offset = 0
    var line = 0
    // Only the last line may lack a line break. Otherwise the reversed patch would count other lines.
    func append(_ bytes: some Collection<UInt8>) -> Bool {
      guard bytes.isEmpty || result.last ?? UTF8String.lineFeed == UTF8String.lineFeed else { return false }
      result += bytes
      return true
    }
    for change in changes {
      let start = offset
      while line < change.line, offset < text.count {
        offset = text.endOfLine(at: offset)
        line += 1
      }
      let end = offset + change.old.count
      guard line == change.line, text[offset...].starts(with: change.old.string.utf8),
        end == offset || end == text.count || change.old.endsLine,
        append(UnsafeBufferPointer(rebasing: text[start..<offset])), append(change.new.string.utf8)
      else { return nil }
      offset = end
      line += change.old.lineCount
    }
    return append(UnsafeBufferPointer(rebasing: text[offset...])) ? UTF8String(bytes: result) : nil
  }

  /// The patch that turns the new value back into the old one.
  package var reversed: DocumentPatch {
    var growth = 0
    switch self {
    case .replace(let old, let new): return .replace(old: new, new: old)
    case .fields(let changes): return .fields(changes.map { FieldChange(name: $0.name, patch: $0.patch.reversed) })
    case .items(let changes):
      return .items(
        changes.map { change in
          switch change {
          case .edit(let index, let patch): return .edit(at: index + growth, patch.reversed)
          case .splice(let index, let old, let new):
            defer { growth += new.count - old.count }
            return .splice(at: index + growth, old: new, new: old)
          }
        })
    case .lines(let changes):
      return .lines(
        changes.map { change in
          defer { growth += change.new.lineCount - change.old.lineCount }
          return LineChange(line: change.line + growth, old: change.new, new: change.old)
        })
    case .text(let changes):
      var lineGrowth = 0
      return .text(
        changes.map { change in
          let splice = TextSplice(offset: change.splice.offset + growth, old: change.splice.new, new: change.splice.old)
          let line = change.lines.lowerBound + lineGrowth
          growth += change.splice.growth
          lineGrowth += change.newLineCount - change.lines.count
          return TextChange(splice: splice, lines: line..<line + change.newLineCount, newLineCount: change.lines.count)
        })
    }
  }

  /// The approximate number of bytes that it takes in memory.
  package var approximateSize: Int {
    switch self {
    case .replace(let old, let new): 32 + (old?.encodedSize ?? 0) + (new?.encodedSize ?? 0)
    case .fields(let changes): changes.reduce(32) { $0 + $1.name.count + $1.patch.approximateSize }
    case .lines(let changes): changes.reduce(32) { $0 + 32 + $1.old.count + $1.new.count }
    case .text(let changes): changes.reduce(32) { $0 + 48 + $1.splice.old.count + $1.splice.new.count }
    case .items(let changes):
      changes.reduce(32) { size, change in
        switch change {
        case .splice(_, let old, let new): size + StateValue.array(old).encodedSize + StateValue.array(new).encodedSize
        case .edit(_, let patch): size + patch.approximateSize
        }
      }
    }
  }

  /// The depth of the parts that it writes, counted from the root. No other part becomes deeper.
  package var writtenDepth: Int {
    switch self {
    case .replace(_, let new): new?.depth ?? 0
    case .fields(let changes): changes.reduce(0) { max($0, 1 + $1.patch.writtenDepth) }
    case .lines, .text: 0
    case .items(let changes):
      changes.reduce(0) { depth, change in
        switch change {
        case .splice(_, _, let new): max(depth, StateValue.array(new).depth)
        case .edit(_, let patch): max(depth, 1 + patch.writtenDepth)
        }
      }
    }
  }

  /// The top-level fields that it changes in an object.
  package var fieldNames: [UTF8String] {
    switch self {
    case .fields(let changes): changes.map(\.name)
    case .replace(_, let new): new?.objectValue?.fields.map(\.name) ?? []
    case .items, .lines, .text: []
    }
  }
}

extension DocumentPatch.ItemChange {
  package var oldRange: Range<Int> {
    switch self {
    case .splice(let index, let old, _): index..<index + old.count
    case .edit(let index, _): index..<index + 1
    }
  }
}
