import MoaiCRDT
package import MoaiFlow

/// Random edits of documents. Each edit adds at most one marker, a word that occurs nowhere else.
///
/// The markers in a value show which edits it has, so a check needs no merge of its own.
package struct DocumentWorkload {
  package static let keys = ["doc/map", "doc/text"]

  package var random: SplitMix64

  package init(random: SplitMix64) { self.random = random }

  package static func firstValue(of key: String) -> StateValue {
    key == "doc/text" ? text : ["log": [], "todos": [], "config": ["a": [:], "b": [:]], "notes": text]
  }

  private static let text: StateValue = "# A\nfirst line here\n\n# B\nsecond line here\n"

  /// Each occurrence of a marker in the value.
  package static func markers(in value: StateValue?) -> [String] {
    JSONWriter.text(value ?? .null).split(separator: "@").dropFirst().map { String($0.prefix(while: \.isHexDigit)) }
  }

  package mutating func marker() -> String { "@" + String(random.next() >> 24, radix: 16) }

  /// Edits that make one change to a value that the caller has seen.
  package mutating func edits(of value: StateValue) -> [DocumentEdit] {
    let marker = StateValue(marker())
    let todos = (value["todos"]?.arrayValue ?? []).compactMap { $0["id"]?.intValue }
    let log = value["log"]?.arrayValue ?? []
    let todo = "/todos/id=\(todos.isEmpty ? 0 : todos[random.below(todos.count)])"
    switch value.stringValue == nil ? random.below(10) : 9 {
    case 0: return [.insert(["text": marker], at: "/log/\(random.below(log.count + 1))")]
    case 1 where !log.isEmpty: return [.remove("/log/\(random.below(log.count))")]
    case 2, 3: return [.set("/config/\(["a", "b"][random.below(2)])/f\(random.below(3))", to: marker)]
    case 4 where !todos.isEmpty: return [.set(todo + "/title", to: marker)]
    case 5 where !todos.isEmpty: return [random.below(2) == 0 ? .remove(todo) : .move(from: todo, to: "/todos/0")]
    case 1, 4, 5, 6: return [.append(["id": .int(Int64(random.next() >> 24)), "title": marker], to: "/todos")]
    default:
      let path = value.stringValue == nil ? "/notes" : ""
      return [.set(path, to: edited(text: (value["notes"] ?? value).stringValue ?? "", marker))]
    }
  }

  /// An edit that needs no base, and that can never conflict.
  package mutating func append(to key: String) -> DocumentEdit {
    .append(StateValue(marker() + "\n"), to: key == "doc/text" ? "" : "/log")
  }

  private mutating func edited(text: String, _ marker: StateValue) -> StateValue {
    var lines = text.split(separator: "\n", omittingEmptySubsequences: false).dropLast().map(String.init)
    let index = random.below(max(1, lines.count))
    let word = marker.stringValue ?? ""
    switch lines.count < 2 ? 0 : random.below(5) {
    case 0, 1: lines.insert(word, at: index)
    case 2: lines.remove(at: index)
    case 3: lines[index] = random.below(2) == 0 ? word + " " + lines[index] : lines[index] + " " + word
    default: lines[index] = word
    }
    return StateValue(lines.map { $0 + "\n" }.joined())
  }
}

extension DocumentWorkload {
  /// The value after the edits, if no other agent writes.
  package static func applying(_ edits: [DocumentEdit], to value: StateValue) -> StateValue {
    (try? DocumentWrite(.edits(edits)).preview(on: value, seeing: value)) ?? value
  }
}

/// The markers that a write means to add and to remove.
package struct DocumentIntent: Sendable {
  package var added: Set<String>
  package var removed: Set<String>
  /// False if a settlement has dropped some of the write's changes.
  package var isWhole = true

  package init(from seen: StateValue?, to written: StateValue?) {
    let before = Set(DocumentWorkload.markers(in: seen))
    let after = Set(DocumentWorkload.markers(in: written))
    added = after.subtracting(before)
    removed = before.subtracting(after)
  }

  /// What is wrong if the accepted write turned one stored value into another (rule §4.13). Nil if nothing is.
  package func violation(from old: StateValue?, to new: StateValue?) -> String? {
    let change = DocumentIntent(from: old, to: new)
    let present = DocumentWorkload.markers(in: new)
    // A retry that the swarm had forgotten can double a marker. A removal then takes only one.
    let before = DocumentWorkload.markers(in: old)
    let kept = removed.intersection(present).filter { marker in
      present.count { $0 == marker } >= before.count { $0 == marker }
    }
    let problems: [(String, Set<String>)] = [
      ("removed what its author had not seen or had kept", change.removed.subtracting(removed)),
      ("brought back what its author had not added", change.added.subtracting(added)),
      ("lost what its author added", isWhole ? added.subtracting(present) : []),
      ("kept what its author removed", isWhole ? kept : []),
    ]
    if let (problem, markers) = problems.first(where: { !$0.1.isEmpty }) { return "\(problem): \(markers.sorted())" }
    let repeats = [old, new].map { DocumentWorkload.markers(in: $0) }.map { $0.count - Set($0).count }
    return repeats[1] > repeats[0] && isWhole ? "doubled a marker" : nil
  }
}
