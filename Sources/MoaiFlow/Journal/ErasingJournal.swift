/// A journal whose engine keeps the bytes of trimmed history until its swarm erases them.
package protocol ErasingJournal: Journal {
  /// Whether an earlier process ended before it had erased them, and the engine will not catch up by itself.
  var hasUnerasedBytes: Bool { get }

  /// Removes the bytes of all entries and records before the floor. The cost depends only on this swarm's size.
  ///
  /// - Throws: if some bytes may be left. Another call continues the work.
  func eraseTrimmed() async throws(JournalError)
}
