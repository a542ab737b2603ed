import MoaiCRDT
import MoaiFlow

/// A JSON array of a base, a stored value, and a written value or a write with edits.
///
/// The merge never traps. One side alone gives that side, and a preference always gives a value.
package enum MergeTarget: FuzzTarget {
  package static let name = "merge"
  package static let words =
    [
      "{\"id\":", "\\n", "\\r\\n", "```", "\"edits\":", "\"op\":", "\"path\":", "\"from\":", "\"old\":", "\"new\":",
      "\"value\":", "/id=", "/-", "~1",
    ] + DocumentEdit.names

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    guard let values = (try? JSONParser().parse(input))?.arrayValue, values.count == 3 else { return false }
    let base = values[0]
    let stored = values[1]
    if let write = (try? WriteRequest(json: values[2], at: .root))?.document {
      guard let merged = try? write.preview(on: stored, seeing: base) else { return false }
      try checkPatch(from: stored, to: merged)
      return true
    }
    let same = DocumentMerge(sameChange: .accept)
    for sides in [[base, stored], [stored, base], [stored, stored]] {
      let merged = same.merge(base: base, stored: sides[0], written: sides[1]).value
      try Finding.unless(merged == stored, "one change merges to \(merged ?? "a conflict")")
    }
    let plain = DocumentMerge().merge(base: base, stored: stored, written: values[2])
    try Finding.unless((plain.value == nil) != plain.conflicts.isEmpty, "neither a value nor a conflict")
    for side in MergeConflict.Side.allCases {
      guard let merged = DocumentMerge(prefer: side).merge(base: base, stored: stored, written: values[2]).value else {
        throw Finding("a preference gives no value")
      }
      try Finding.unless(plain.value ?? merged == merged, "a preference changes a merge without conflicts")
      try checkPatch(from: stored, to: merged)
    }
    return true
  }

  private static func checkPatch(from old: StateValue, to new: StateValue) throws(Finding) {
    let patch = DocumentPatch(from: old, to: new)
    try Finding.unless((try? patch.applied(to: old)) == new, "the patch does not give the new value")
    try Finding.unless((try? patch.reversed.applied(to: new)) == old, "the reversed patch does not give the old value")
  }

  static let versions = [
    #"[{"a": {"x": 1}, "n": 1}, {"a": {"x": 2}, "n": 2}, {"a": {"x": 1, "y": null}}]"#,
    #"[["a", "b", "c", 0, 0], ["b", "c", "a", 0, 1], ["a", "c", "d", 0, 0]]"#,
    #"[[{"id": 1}, {"id": 2}], [{"id": 2, "v": [1]}, {"id": 1}], [{"id": 1}, {"id": "x"}, {"id": 2}]]"#,
    ##"["# A\none two three\n\n# B\nx", "# A\n1 two three\n\n# B\nx\ny", "# A\none two 3\n```\nz\n```\n# B\r\nx"]"##,
  ]

  package static func seeds() -> [[UInt8]] {
    let edits = #"""
      [{"l": [{"id": 1, "n": 0}, 2], "t": "a b\nc\n"}, {"l": [0, {"id": 1, "n": 1}, 2], "t": "a b\nd\n"},
       {"state_key": "k", "prefer": "stored", "edits": [{"op": "increment", "path": "/l/id=1/n", "by": 2},
        {"op": "remove", "path": "/l/1"}, {"op": "insert", "path": "/l/-", "value": 3},
        {"op": "move", "from": "/l/0", "path": "/m/x"}, {"op": "replace_text", "path": "/t", "old": "b", "new": "B"},
        {"op": "set", "path": "/t", "old": "a b\n", "value": "z\n"}, {"op": "append", "path": "/l", "value": 4}]}]
      """#
    let sections = ###"""
      [{"t": "# A\n\na\n\n## S\n- y\n\nB\n===\nb", "c": "0.25"}, {"t": "# A\n\na\n\n## S\n- y\n\nB\n===\nb", "c": "PT1S"},
       {"state_key": "k", "same_change": "numeric_strings", "edits": [{"op": "increment", "path": "/c", "by": "P1DT0.5S"},
        {"op": "append", "path": "/t", "section": "A > S", "value": "- z"}, {"op": "set", "path": "/t", "section": "# B", "value": "c"},
        {"op": "move", "path": "/t", "section": "B", "before": "A"}, {"op": "remove", "path": "/t", "section": "S", "old": "- y\n- z"}]}]
      """###
    return (versions + [edits, sections]).map { Array($0.utf8) }
  }
}
