import MoaiCRDT

/// A JSON text with its value. It may have comments and trailing commas.
package struct JSONFile {
  private static let limits = JSONLimits(depth: ValueLimits.default.depth)

  let bytes: [UInt8]
  package let value: StateValue
  /// The text of each comment, without the white space in it.
  let comments: [[UInt8]]

  /// Nil if the text is not JSON, or repeats a field.
  package init?(_ bytes: [UInt8]) {
    self.bytes = bytes
    let parser = JSONParser(limits: JSONFile.limits)
    var comments: [[UInt8]] = []
    guard let value = (try? parser.parse(bytes)) ?? (try? parser.parse(JSONFile.strict(bytes, comments: &comments)))
    else {
      return nil
    }
    self.value = value
    self.comments = comments
  }

  /// The white space at the start of the first indented line.
  package static func indentation(of text: [UInt8]) -> ArraySlice<UInt8> {
    let start = text.indices.dropLast().first { text[$0] == UTF8String.lineFeed && text[$0 + 1].isBlank }
    return start.map { text[($0 + 1)...].prefix(while: \.isBlank) } ?? []
  }

  /// The text with spaces in place of comments and trailing commas.
  private static func strict(_ bytes: [UInt8], comments: inout [[UInt8]]) -> [UInt8] {
    var strict = bytes
    let space = UInt8(ascii: " ")
    // The offsets of the last two bytes that are neither white space nor comment.
    var last: Int?
    var beforeLast: Int?
    var offset = 0
    while offset < bytes.count {
      let byte = bytes[offset]
      if byte == UInt8(ascii: "/") {
        guard let end = bytes.endOfComment(at: offset) else { return bytes }
        comments += bytes[offset..<end].split(whereSeparator: \.isEndOfLine).map { $0.filter { !$0.isSpace } }
        strict.replaceSubrange(offset..<end, with: repeatElement(space, count: end - offset))
        offset = end
        continue
      }
      if "]}".utf8.contains(byte), let last, bytes[last] == UInt8(ascii: ","), let beforeLast,
        !"[{,".utf8.contains(bytes[beforeLast])
      {
        strict[last] = space
      }
      if !byte.isSpace { beforeLast = exchange(&last, with: offset) }
      offset =
        byte == UInt8(ascii: "\"")
        ? bytes.withUnsafeBufferPointer { $0.endOfQuote(at: offset) } ?? bytes.count : offset + 1
    }
    return strict
  }

  /// Whether this file has each comment that the changes of both sides demand, and no other.
  func keepsComments(of versions: Sides<[[UInt8]]>) -> Bool {
    let known = versions.map(Set.init)
    let own = Set(comments)
    return known.stored.union(known.written).union(own).allSatisfy { comment in
      known.map { $0.contains(comment) }.changed == own.contains(comment)
    }
  }
}

/// Finds the lines of the parts of a JSON text.
struct JSONLines {
  private let file: JSONFile
  private let root: JSONText.Node?
  /// The offset after each line.
  private let ends: [Int]

  init(_ file: JSONFile) {
    self.file = file
    root = (try? JSONText(scanning: file.bytes))?.root
    ends = file.bytes.indices.filter { file.bytes[$0] == UTF8String.lineFeed }.map { $0 + 1 }
  }

  /// The lines of the part at a path, or of its innermost parent that exists.
  func lines(at path: ArraySlice<UTF8String>, index: Int?) -> Range<Int> {
    guard var node = root else { return 0..<0 }
    var value = file.value
    var start = node.range.lowerBound
    for segment in path + (index.map { [UTF8String("\($0)")] } ?? []) {
      guard let step = value.step(to: segment), let part = value[step: step] else { break }
      let item =
        if case .index(let index) = step { node.items[index] } else {
          node.items.first { $0.name?.utf8.elementsEqual(segment.string.utf8) == true }
        }
      guard let item else { break }
      node = item.value
      value = part
      start = item.start
    }
    return ends.partitioningIndex { $0 > start }..<ends.partitioningIndex { $0 >= node.range.upperBound } + 1
  }

  func text(of lines: Range<Int>) -> ArraySlice<UInt8> {
    let offsets = [lines.lowerBound, lines.upperBound].map {
      $0 == 0 ? 0 : $0 <= ends.count ? ends[$0 - 1] : file.bytes.count
    }
    return file.bytes[offsets[0]..<offsets[1]]
  }
}
