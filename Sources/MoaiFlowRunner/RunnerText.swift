extension ObjectID {
  package var abbreviated: String { String(prefix(10)) }
}

extension [String] {
  /// The first names, such as "a, b, c and 4 more".
  package var summarized: String { prefix(5).joined(separator: ", ") + (count > 5 ? " and \(count - 5) more" : "") }
}

extension String {
  func prefix(bytes: Int) -> String { String(decoding: utf8.prefix(bytes), as: UTF8.self) }

  func oneLine(bytes: Int) -> String { prefix(bytes: bytes).split(whereSeparator: \.isNewline).joined(separator: " ") }

  /// The beginning of a long text, with a mark where it was cut.
  func shortened(bytes: Int) -> String { utf8.count <= bytes ? self : prefix(bytes: bytes - 6).dropLast() + "…" }

  var sentenceCased: String { prefix(1).uppercased() + dropFirst() }
}

/// Such as "1 test" or "3 tests".
package func counted(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }
