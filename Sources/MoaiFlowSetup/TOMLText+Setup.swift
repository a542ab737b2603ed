import MoaiCRDT
package import MoaiFlow

extension TOMLText: SetupText {
  /// The values of a table, but not those of tables in it.
  package func value(at place: SetupPlace) throws(SetupProblem) -> StateValue? {
    guard case .table(let path) = place else { return nil }
    var fields = StateObject.empty
    var isThere = false
    for statement in statements where statement.path.starts(with: path) {
      isThere = true
      if let value = statement.value {
        // It may be written on one line, `swarm = {…}`.
        if statement.path == path { return value }
        guard statement.path.count == path.count + 1, let name = statement.path.last else { continue }
        fields = fields.setting(UTF8String(name), to: value)
      }
    }
    return isThere ? .object(fields) : nil
  }

  /// A table may stand behind all others.
  package func insertion(of part: SetupPart) throws(SetupProblem) -> Insertion {
    guard case .table(let path) = part.place, case .fields(let fields) = part.value else {
      return Insertion(offset: bytes.count, text: [], made: 0)
    }
    // What is written on one line cannot go on elsewhere.
    if let whole = statements.first(where: { $0.value != nil && path.starts(with: $0.path) }) {
      throw SetupProblem("has \(whole.path.joined(separator: ".")) as an inline value, which cannot be extended")
    }
    let style = TextStyle(of: bytes)
    var inline = style
    inline.isInline = true
    let lines =
      ["[\(path.joined(separator: "."))]"]
      + fields.map { "\($0.name) = \(inline.json($0.value, indentation: ""))" }
    return MarkedText.end(of: bytes, style).insertion(of: lines)
  }

  package func removing(_ place: SetupPlace, made: Int) throws(SetupProblem) -> [UInt8] {
    guard case .table(let path) = place else { return bytes }
    var rest = bytes
    for statement in statements.reversed() where statement.path.starts(with: path) {
      let (start, end) = (statement.range.lowerBound, statement.range.upperBound)
      // The empty line before its head came with it.
      let isHead = statement.value == nil && statement.path == path
      rest.removeSubrange((isHead ? MarkedText.gap(before: start, end: end, in: rest) : start)..<end)
    }
    return rest
  }
}
