import MoaiCRDT
import MoaiFlow

extension ChangePreview {
  /// Whether the writes apply, followed by each key's whole diff.
  var lines: [String] {
    var lines: [String] = []
    if let reason { lines.append("does not apply: \(reason.harmless)") }
    if applies, needsPerson { lines.append("applies only with your rights, because its author may not write there") }
    if applies, keys.isEmpty { lines.append("changes nothing") }
    for key in keys {
      lines.append(Terminal.bold(key.key.description.harmless))
      lines += DiffText.lines(of: key).map { "  " + $0 }
    }
    return lines
  }
}

extension SwarmTarget {
  /// The previews of an open question's writes. Nil if the hub is too old to have them.
  func changes(of question: QuestionStatus) async -> [ChangePreview]? {
    question.onAnswer.isEmpty ? [] : try? await questions.changes(of: question.id)
  }
}

extension QuestionStatus {
  /// The keys that any answer writes.
  var writtenKeys: [String] {
    let writes = onAnswer.fields.flatMap { $0.value.arrayValue ?? [] }.filter { $0["check"] == nil }
    return Set(writes.compactMap { $0["state_key"]?.stringValue }).sorted()
  }
}
