/// Replaces a part of a plan's text.
package struct TextEdit: Hashable, Sendable {
  /// Offsets in UTF-8.
  let range: Range<Int>
  let replacement: String

  package static func applying(_ edits: [TextEdit], to text: String) -> String {
    let old = Array(text.utf8)
    var new: [UInt8] = []
    var end = 0
    for edit in Set(edits).sorted(by: { $0.range.lowerBound < $1.range.lowerBound }) where edit.range.lowerBound >= end
    {
      new += old[end..<edit.range.lowerBound] + edit.replacement.utf8
      end = edit.range.upperBound
    }
    return String(decoding: new + old[end...], as: UTF8.self)
  }
}

extension TextEdit {
  /// - Parameter part: a slice of the whole text.
  init(replacing part: Substring, with replacement: String) {
    let start = part.base.utf8.distance(from: part.base.startIndex, to: part.startIndex)
    self.init(range: start..<start + part.utf8.count, replacement: replacement)
  }
}
