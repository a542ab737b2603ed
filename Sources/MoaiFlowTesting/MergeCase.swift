import MoaiCRDT
package import MoaiFlow

/// One case of a merge. The header of `Tests/MoaiMergeTests/Cases/objects.txt` describes the format.
package struct MergeCase: Sendable, CustomStringConvertible {
  package let description: String
  private var fields: [String: [String]] = [:]

  package static func all(in file: String) -> [MergeCase] {
    file.split(separator: "\n== ").dropFirst().map(MergeCase.init)
  }

  private init(_ text: Substring) {
    let lines = text.split(separator: "\n")
    description = String(lines[0])
    var name = ""
    for line in lines.dropFirst() {
      if line.hasPrefix("|") {
        let text = (try? JSONParser().parse(fields[name]?[0] ?? ""))?.stringValue ?? ""
        fields[name] = [JSONWriter.text(StateValue(text + line.dropFirst() + "\n"))]
      } else {
        name = String(line.prefix { $0 != ":" })
        fields[name, default: []].append(String(line.dropFirst(name.count + 1).trimmingPrefix(while: \.isWhitespace)))
      }
    }
  }

  package func value(_ name: String) throws -> StateValue? { try fields[name].map { try JSONParser().parse($0[0]) } }

  package var format: DocumentFormat { fields["format"]?.first.flatMap { .init(rawValue: $0) } ?? .text }

  package var merge: DocumentMerge {
    DocumentMerge(
      prefer: fields["prefer"]?.first.flatMap { .init(rawValue: $0) },
      sameChange: fields["same_change"]?.first.flatMap { .init(rawValue: $0) } ?? .standard)
  }

  /// Describes how an outcome differs from the expected one.
  ///
  /// - Parameter ignored: the list that the case's file leaves out, `duplicate` or `combined`.
  package func differences(from outcome: MergeOutcome, ignoring ignored: String) throws -> [String] {
    func text(_ path: DocumentPath, _ index: Int?, _ line: Int?, _ reason: String = "") -> String {
      [path.place(index: index, line: line), reason].filter { !$0.isEmpty }.joined(separator: " ")
    }
    let lists: KeyValuePairs = [
      "conflict": outcome.conflicts.map { text($0.path, $0.index, $0.line, $0.reason.rawValue) },
      "dropped": outcome.dropped.map { text($0.path, $0.index, $0.line, $0.reason.rawValue) },
      "duplicate": outcome.duplicates.map { text($0.path, $0.index, $0.line) },
      "combined": outcome.combined.map { text($0.path, $0.index, $0.line, $0.reason.rawValue) },
    ]
    let wrong = lists.filter { $0.key != ignored && $0.value != fields[$0.key] ?? [] }
      .map { "\($0.key) is \($0.value), not \(fields[$0.key] ?? [])" }
    return try outcome.value == value("merged") ? wrong : wrong + ["merged is \(outcome.value ?? .null)"]
  }
}
