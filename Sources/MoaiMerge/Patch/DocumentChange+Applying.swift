import MoaiCRDT

extension DocumentPatch {
  /// The steps that turn one value into another. Unlike ``changes``, they never end early.
  package static func steps(from old: StateValue?, to new: StateValue?) -> [DocumentChange] {
    DocumentPatch(from: old, to: new).allChanges ?? DocumentPatch.replace(old: old, new: new).changes
  }
}

extension [DocumentChange] {
  /// The value after the steps. See ``StepApplier`` for the rules and the cost.
  package func applied(to value: StateValue?) throws(DocumentPatch.Mismatch) -> StateValue? {
    var applier = StepApplier()
    return try applier.apply(self, to: value)
  }
}

extension DocumentChange {
  /// Whether the step replaces and removes nothing.
  package var onlyInserts: Bool { old == .none || index != nil && old == [] || line != nil && old == "" }
}
