import MoaiCRDT

/// A JSON text with its value. It may have comments and trailing commas.
package struct JSONFile {
  typealias Comment = (text: [UInt8], place: Int)

  private static let limits = JSONLimits(depth: ValueLimits.default.depth)

  let bytes: [UInt8]
  package let value: StateValue
  /// The text of each comment, without the white space in it.
  let comments: [[UInt8]]
  /// The number of tokens before each comment, not counting commas.
  let commentPlaces: [Int]

  /// Nil if the text is not JSON, or repeats a field.
  package init?(_ bytes: [UInt8]) {
    self.bytes = bytes
    let parser = JSONParser(limits: JSONFile.limits)
    var comments: [Comment] = []
    guard let value = (try? parser.parse(bytes)) ?? (try? parser.parse(JSONFile.strict(bytes, comments: &comments)))
    else {
      return nil
    }
    self.value = value
    self.comments = comments.map(\.text)
    commentPlaces = comments.map(\.place)
  }

  /// The white space at the start of the first indented line.
  package static func indentation(of text: [UInt8]) -> ArraySlice<UInt8> {
    let start = text.indices.dropLast().first { text[$0] == UTF8String.lineFeed && text[$0 + 1].isBlank }
    return start.map { text[($0 + 1)...].prefix(while: \.isBlank) } ?? []
  }

  /// The text with spaces in place of comments and trailing commas.
  static func strict(_ bytes: [UInt8], comments: inout [Comment]) -> [UInt8] {
    var strict = bytes
    let space = UInt8(ascii: " ")
    // The offsets of the last two bytes that are neither white space nor comment.
    var last: Int?
    var beforeLast: Int?
    var offset = 0
    var tokenCount = 0
    while offset < bytes.count {
      let byte = bytes[offset]
      if byte == UInt8(ascii: "/") {
        guard let end = bytes.endOfComment(at: offset) else { return bytes }
        comments += bytes[offset..<end].split(whereSeparator: \.isEndOfLine).map {
          ($0.filter { !$0.isSpace }, tokenCount)
        }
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
      if !byte.isSpace, byte != UInt8(ascii: ",") { tokenCount += 1 }
      offset =
        byte == UInt8(ascii: "\"")
        ? bytes.withUnsafeBufferPointer { $0.endOfQuote(at: offset) } ?? bytes.count : offset + 1
    }
    return strict
  }

  /// Whether this file has each comment as often as the changes of both sides demand.
  func keepsComments(of versions: Sides<[[UInt8]]>) -> Bool {
    func counts(_ comments: [[UInt8]]) -> [[UInt8]: Int] {
      Dictionary(comments.lazy.map { ($0, 1) }, uniquingKeysWith: +)
    }
    let known = versions.map(counts)
    let own = counts(comments)
    return [known.stored.keys, known.written.keys, own.keys].joined().allSatisfy { comment in
      known.map { $0[comment] ?? 0 }.lawfulCounts.contains(own[comment] ?? 0)
    }
  }
}
