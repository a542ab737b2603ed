/// A journal on this machine, which can commit a small append on its caller's thread.
///
/// An append must ignore the cancellation of its task, because the batch can hold the entries of other callers.
package protocol LocalJournal: Journal {
  /// Whether recent appends took less time than a caller may block its thread.
  var isQuick: Bool { get }
}
