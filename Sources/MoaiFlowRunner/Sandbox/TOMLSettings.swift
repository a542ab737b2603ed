/// The assignments of a TOML file, so that a sandbox can get some of them without the rest.
///
/// Values stay as they were written. Comments, arrays of tables and malformed lines are left out.
struct TOMLSettings {
  struct Entry {
    /// The names of the tables and of the key, without quotes.
    let path: [String]
    /// The whole dotted key, as TOML.
    let key: String
    let value: String

    /// The value without its quotes. Escapes are not resolved.
    var text: String { String(value.drop(while: "\"'".contains).reversed().drop(while: "\"'".contains).reversed()) }
  }

  var entries: [Entry] = []

  init(_ text: String) {
    var scanner = Scanner(rest: Array(text.utf8).trimmingPrefix([0xEF, 0xBB, 0xBF]))
    var table: [String] = []
    var arrays: Set<[String]> = []
    while !scanner.rest.isEmpty {
      scanner.skipBlanks()
      if scanner.take("[") {
        let isArray = scanner.take("[")
        table = scanner.key()
        if isArray { arrays.insert(table.map(TOMLSettings.unquoted)) }
        _ = scanner.restOfLine()
        continue
      }
      let key = table + scanner.key()
      let isAssignment = scanner.take("=")
      let value = scanner.restOfLine()
      let path = key.map(TOMLSettings.unquoted)
      guard isAssignment, !arrays.contains(where: { path.starts(with: $0) }) else { continue }
      entries.append(Entry(path: path, key: key.joined(separator: "."), value: value))
    }
  }

  subscript(path: String...) -> String? { entries.first { $0.path == path }?.text }

  func keeping(_ isKept: ([String]) -> Bool) -> TOMLSettings {
    var kept = self
    kept.entries = entries.filter { isKept($0.path) }
    return kept
  }

  var text: String { entries.map { "\($0.key) = \($0.value)\n" }.joined() }

  private static func unquoted(_ name: String) -> String {
    name.first == "\"" || name.first == "'" ? String(name.dropFirst().dropLast()) : name
  }

  private struct Scanner {
    var rest: ArraySlice<UInt8>

    mutating func take(_ text: String) -> Bool {
      guard rest.starts(with: text.utf8) else { return false }
      rest.removeFirst(text.utf8.count)
      return true
    }

    mutating func skipBlanks() { rest = rest.drop(while: " \t\r".utf8.contains) }

    /// The parts of a dotted key, with their quotes.
    mutating func key() -> [String] {
      var parts: [String] = []
      repeat {
        skipBlanks()
        var part = string()
        while let byte = rest.first, !" \t\r\n.=[]#\"'".utf8.contains(byte) { part.append(rest.removeFirst()) }
        parts.append(String(decoding: part, as: UTF8.self))
        skipBlanks()
      } while take(".")
      return parts
    }

    /// Continues over line breaks inside strings, arrays and inline tables.
    mutating func restOfLine() -> String {
      var bytes: [UInt8] = []
      var depth = 0
      skipBlanks()
      while true {
        bytes += string()
        if take("#") { rest = rest.drop { $0 != UInt8(ascii: "\n") } }
        guard let byte = rest.popFirst(), byte != UInt8(ascii: "\n") || depth > 0 else { break }
        if "[{".utf8.contains(byte) { depth += 1 }
        if "]}".utf8.contains(byte) { depth -= 1 }
        bytes.append(byte)
      }
      while bytes.last.map(" \t\r".utf8.contains) == true { bytes.removeLast() }
      return String(decoding: bytes, as: UTF8.self)
    }

    /// A string with its quotes. Empty if none starts here.
    private mutating func string() -> [UInt8] {
      let start = rest
      guard let quote = ["\"\"\"", "'''", "\"", "'"].first(where: { take($0) }) else { return [] }
      while !rest.isEmpty, !take(quote) {
        rest = rest.dropFirst(quote.first == "\"" && rest.first == UInt8(ascii: "\\") ? 2 : 1)
      }
      // A multi-line string may end with quotes of its own.
      if quote.count == 3 { rest = rest.drop { $0 == quote.utf8.first } }
      return Array(start[..<rest.startIndex])
    }
  }
}
