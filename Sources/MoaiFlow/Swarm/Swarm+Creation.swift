extension Swarm {
  /// See ``EntryLog/createdAt``.
  package nonisolated var createdAt: Int64? { journal.createdAt }
}
