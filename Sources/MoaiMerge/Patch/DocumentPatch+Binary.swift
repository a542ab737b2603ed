package import MoaiCRDT

// The form in `docs/internals/Encoding.md`, "Patches". Never reuse a tag.
extension DocumentPatch {
  package func encode(into writer: inout ByteWriter) {
    switch self {
    case .replace(let old, let new):
      writer.byte(1)
      writer.optionalValue(old)
      writer.optionalValue(new)
    case .fields(let changes):
      writer.byte(2)
      writer.list(changes) { change, writer in
        writer.string(change.name.string)
        change.patch.encode(into: &writer)
      }
    case .items(let changes):
      writer.byte(3)
      writer.list(changes) { change, writer in
        writer.count(change.oldRange.lowerBound)
        switch change {
        case .splice(_, let old, let new):
          writer.bool(false)
          writer.list(old) { $0.encode(into: &$1) }
          writer.list(new) { $0.encode(into: &$1) }
        case .edit(_, let patch):
          writer.bool(true)
          patch.encode(into: &writer)
        }
      }
    case .lines(let changes):
      writer.byte(4)
      writer.list(changes) { change, writer in
        writer.count(change.line)
        writer.string(change.old.string)
        writer.string(change.new.string)
      }
    case .text(let changes):
      writer.byte(5)
      writer.list(changes) { change, writer in
        writer.count(change.splice.offset)
        writer.string(change.splice.old.string)
        writer.string(change.splice.new.string)
        writer.count(change.lines.lowerBound)
        writer.count(change.lines.count)
        writer.count(change.newLineCount)
      }
    }
  }

  /// Rejects changes that are out of order, and a patch whose result would be deeper than a value may be.
  package init(from reader: inout ByteReader) throws(DecodingFailure) {
    try self.init(from: &reader, depth: ValueLimits.stored.depth)
  }

  private init(from reader: inout ByteReader, depth: Int) throws(DecodingFailure) {
    let tag = try reader.byte("patch")
    guard depth > 0 || tag != 2 && tag != 3 else {
      throw reader.failure(.overLimit("deeper than \(ValueLimits.stored.depth) levels"), "patch")
    }
    let isAscending: Bool
    switch tag {
    case 1:
      let old = try reader.optionalValue("patch.old", depth: depth)
      self = .replace(old: old, new: try reader.optionalValue("patch.new", depth: depth))
      isAscending = true
    case 2:
      let changes = try reader.list("patch.fields") { reader throws(DecodingFailure) in
        let name = UTF8String(try reader.string("patch.field"))
        return FieldChange(name: name, patch: try DocumentPatch(from: &reader, depth: depth - 1))
      }
      self = .fields(changes)
      isAscending = zip(changes, changes.dropFirst()).allSatisfy { $0.name < $1.name }
    case 3:
      let changes = try reader.list("patch.items") { reader throws(DecodingFailure) -> ItemChange in
        let index = try reader.position("patch.index")
        if try reader.bool("patch.edit") { return .edit(at: index, try DocumentPatch(from: &reader, depth: depth - 1)) }
        let old = try reader.values("patch.old", depth: depth - 1)
        return .splice(at: index, old: old, new: try reader.values("patch.new", depth: depth - 1))
      }
      self = .items(changes)
      isAscending = zip(changes, changes.dropFirst()).allSatisfy { $0.oldRange.upperBound <= $1.oldRange.lowerBound }
    case 4:
      let changes = try reader.list("patch.lines") { reader throws(DecodingFailure) in
        let line = try reader.position("patch.line")
        let old = UTF8String(try reader.string("patch.old"))
        return LineChange(line: line, old: old, new: UTF8String(try reader.string("patch.new")))
      }
      self = .lines(changes)
      isAscending = zip(changes, changes.dropFirst()).allSatisfy { $0.line + $0.old.lineCount <= $1.line }
    case 5:
      let changes = try reader.list("patch.text", TextChange.init(from:))
      self = .text(changes)
      isAscending = zip(changes, changes.dropFirst()).allSatisfy {
        $0.splice.range.upperBound <= $1.splice.offset && $0.lines.upperBound <= $1.lines.lowerBound
      }
    default: throw reader.failure(.malformed("\(tag) is not a kind of patch"), "patch")
    }
    guard isAscending else { throw reader.failure(.notCanonical("changes must ascend"), "patch") }
  }
}

extension DocumentPatch.TextChange {
  fileprivate init(from reader: inout ByteReader) throws(DecodingFailure) {
    let offset = try reader.position("patch.offset")
    let old = UTF8String(try reader.string("patch.old"))
    let new = UTF8String(try reader.string("patch.new"))
    let line = try reader.position("patch.line")
    let oldLineCount = try reader.position("patch.old_lines")
    let newLineCount = try reader.position("patch.new_lines")
    guard line <= offset else {
      throw reader.failure(.malformed("a text cannot have so many lines"), "patch.line")
    }
    self.init(
      splice: TextSplice(offset: offset, old: old, new: new), lines: line..<line + oldLineCount,
      newLineCount: newLineCount)
  }
}
