import MoaiCRDT

/// Summarizes the pending edits of a copy, so that an update need not visit each of them.
struct PreviewIndex: Sendable {
  /// The paths that edits without a preview hold, unless those edits follow a rejected one.
  private(set) var keptPaths = HeldPaths()
  /// The paths of the previews' steps.
  private var stepPaths = HeldPaths()
  /// The rules of the edits with a preview, and how many edits have each.
  private var rules: [EditRules: Int] = [:]

  mutating func insert(_ edit: CopyValue.Edit) {
    if let preview = edit.preview {
      stepPaths.insert(preview.map(\.path))
      rules.add(1, for: edit.rules)
    } else if !edit.followsRejected {
      keptPaths.insert(edit.paths)
    }
  }

  /// The edit must be as it was when it was inserted.
  mutating func remove(_ edit: CopyValue.Edit) {
    if let preview = edit.preview {
      stepPaths.remove(preview.map(\.path))
      rules.add(-1, for: edit.rules)
    } else if !edit.followsRejected {
      keptPaths.remove(edit.paths)
    }
  }

  /// Whether a foreign step can move a preview, be moved by one, or collide with one.
  func isAffected(by step: DocumentChange) -> Bool {
    stepPaths.overlaps([step.path]) || rules.keys.contains { $0.isIndivisible(step.path) }
  }
}
