import MoaiCRDT

/// A copy's edit, or a run of its keystrokes, as a kind of write.
///
/// The planner places typing by its steps (rule §3.13). It merges any other edit, and typing that collides.
package struct CopyWrite: Sendable, Hashable {
  let stamp: CopyEditStamp
  /// Has the value that the edit began with.
  let sight: DocumentSight
  let steps: [DocumentChange]
  /// The value after the steps.
  let result: StateValue
  let merge: DocumentMerge
  /// Nil if the steps from the seen value to a stored one are not known.
  let base: RunBase?
  /// The kept write that a conflict of this edit replaces, because the edit includes it.
  let supersedes: Revision?
  let dependence: EditDependence
  /// The most bytes that the result has, if its steps are valid. The result itself then needs no check.
  let sizeBound: Int?

  /// The form in which the edit is merged, and is kept after a conflict.
  var merging: DocumentWrite { DocumentWrite(.value(result), merge: merge, isKept: dependence.isWorthKeeping) }
}
