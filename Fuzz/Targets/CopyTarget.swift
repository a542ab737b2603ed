import MoaiCRDT
import MoaiFlow

/// Two parts of JSON: a value, and a copy's request with edits or the data of an `update` event.
///
/// What is accepted reads back the same after it is written. Its steps apply to the value, or are refused.
package enum CopyTarget: FuzzTarget {
  package static let name = "copy"

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    var parts = InputParts(input)
    let value = try? JSONParser().parse(parts.part())
    guard let json = try? JSONParser().parse(parts.part()) else { return false }
    if case .update(let update)? = try? CopyEvent(name: "update", data: json) {
      try JSONTarget.checkWriting(CopyEvent.update(update).json.data)
      try check(update.patch, on: value)
      return true
    }
    guard let request = try? CopyEdits(fields: WireObject(answer: json, at: .root)) else { return false }
    let again = try? CopyEdits(fields: WireObject(answer: request.wireFields.json, at: .root))
    try Finding.unless(again == request, "the request reads back as another")
    for edit in request.edits { if case .patch(let patch) = edit.content { try check(patch.steps, on: value) } }
    return true
  }

  private static func check(_ steps: [DocumentChange], on value: StateValue?) throws(Finding) {
    let new: StateValue?
    do { new = try steps.applied(to: value) } catch { return }
    let found = try? DocumentPatch.steps(from: value, to: new).applied(to: value)
    try Finding.unless(
      found == new || new?.depth ?? 0 > ValueLimits.default.depth, "the diff does not lead to the value")
    try Finding.unless(
      (try? steps.inWholeLines(on: value).applied(to: value)) == new, "the whole lines do not lead to the value")
    guard steps.count == 2 else { return }
    if let run = steps[0].followed(by: steps[1]) {
      try Finding.unless((try? [run].applied(to: value)) == new, "the run does not lead to the value")
    }
    // The second step may also fit the first one's value, as a concurrent step.
    guard (try? [steps[1]].applied(to: value)) != nil,
      case .moved(let local, let foreign) = steps[0].moved(past: steps[1]),
      steps.allSatisfy({ $0.offset != nil })
    else { return }
    try Finding.unless(
      (try? [steps[0], foreign].applied(to: value)) == (try? [steps[1], local].applied(to: value)),
      "the moved steps lead to different values")
  }

  package static func seeds() async throws -> [[UInt8]] {
    let value = #"{"list": [1, {"id": 2}], "text": "a\nb\n", "n": 2.0}"#
    let steps = """
      [{"path": "/list", "index": 0, "old": [1], "new": [3, 4]}, {"path": "/list/2/x", "new": null}, \
      {"path": "/text", "line": 2, "old": "b\\n", "new": "c"}, {"path": "/n", "old": 2}]
      """
    let cursor = #""000000000000000e-7""#
    let typing = """
      [{"path": "/text", "at": 2, "old": "b", "new": "🐝"}, {"path": "/text", "at": 2, "old": "", "new": "é", "continues": true}]
      """
    return [
      #"{"base": \#(cursor), "edits": [{"n": 1, "patch": \#(typing)}]}"#,
      """
      {"copies": [], "cursor": \(cursor), "patch": \(typing), \
      "policy": {"value_bytes": 9, "texts": [{"path": "/*", "typed": true}]}}
      """,
      #"{"base": \#(cursor), "edits": [{"n": 1, "patch": \#(steps), "from": [], "follows_rejected": true}]}"#,
      #"{"edits": [{"n": 1, "patch": \#(steps), "rules": {"": "variant", "/a/*": "pairs", "/b": {"key": "k"}}}]}"#,
      #"{"edits": [{"n": 7, "base": \#(cursor), "age_ms": 5, "ops": [{"op": "increment", "by": 1}]}]}"#,
      """
      {"copies": ["0000000000000001"], "cursor": \(cursor), "patch": \(steps), "opened": true, "crdt_type": "map", \
      "decided": 2, "rejection": {"first": 2, "n": 2, "code": "invalid_edit", "detail": "too large"}, "lost": \
      [{"agent_id": "a", "revision": 3, "reason": "overwritten", "by": "b", "path": "/n", "detail": ""}]}
      """,
    ].map { InputParts.part(Array(value.utf8)) + InputParts.part(Array($0.utf8)) }
  }
}
