/// Finds values in the text of a valid JSON document, so that they can be replaced without reformatting it.
enum JSONRanges {
  /// The UTF-8 range of each scalar field with this name, by the path of its object.
  static func ofValues(named name: String, in text: String) -> [[String]: Range<Int>] {
    let bytes = Array(text.utf8)
    var ranges: [[String]: Range<Int>] = [:]
    /// For each open container, the current index of an array or the current key of an object.
    var path: [(index: Int?, key: String?)] = []
    var end = 0
    while end < bytes.count {
      let start = end
      end += 1
      switch Unicode.Scalar(bytes[start]) {
      case "{": path.append((nil, nil))
      case "[": path.append((0, nil))
      case "}", "]": path.removeLast()
      case ",": path[path.count - 1] = (path[path.count - 1].index.map { $0 + 1 }, nil)
      case ":", " ", "\t", "\r", "\n": break
      case let first:
        if first == "\"" {
          while bytes[end] != UInt8(ascii: "\"") { end += bytes[end] == UInt8(ascii: "\\") ? 2 : 1 }
          end += 1
        } else {
          end = bytes[end...].firstIndex(where: ",]} \t\r\n".utf8.contains) ?? bytes.count
        }
        guard let last = path.last, last.index == nil else { break }
        if last.key == name { ranges[path.dropLast().map { $0.key ?? "\($0.index ?? 0)" }] = start..<end }
        if last.key == nil { path[path.count - 1].key = String(decoding: bytes[start + 1..<end - 1], as: UTF8.self) }
      }
    }
    return ranges
  }
}
