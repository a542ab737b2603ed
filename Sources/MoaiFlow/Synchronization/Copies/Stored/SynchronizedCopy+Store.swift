import MoaiCRDT

extension StateSynchronizer {
  /// Opens a copy of a document that keeps its value and its edits in a store, so that it works without a connection.
  ///
  ///     let notes = try await alice.state.copy(of: "notes", store: SQLiteReplicaStore(folder: "notes"))
  ///     try await notes.edit { $0["title"] = "Birds" }
  ///     try await notes.save()
  ///
  /// The call waits at most two seconds for a hub. Each stored edit counts once, or is kept in
  /// ``SynchronizedCopy/refusedEdits``. Give each copy its own store. The copy closes it when it stops or fails to open.
  ///
  /// - Throws: ``SwarmError/engine(_:)`` if the store is damaged, or belongs to another swarm, agent or key.
  public func copy(of key: String, store: any ReplicaStore) async throws(SwarmError) -> SynchronizedCopy<StateValue> {
    try await openCopy(of: key, type: nil, store: store)
  }

  /// Opens a copy of a counter, set, map or register with a store, as ``copy(of:store:)`` does.
  public func copy<Value: SynchronizedValue>(of key: String, as type: Value.Type, store: any ReplicaStore)
    async throws(SwarmError) -> SynchronizedCopy<Value>
  {
    try await openCopy(of: key, type: Value.crdtType, store: store)
  }
}

extension SynchronizedCopy {
  /// Waits until all earlier edits are on disk. The copy also saves each edit in the background.
  ///
  /// - Throws: ``SwarmError/engine(_:)`` if the store fails, for example on a full disk. The copy then keeps its edits
  ///   in memory, and tries again. A copy without a store throws `.invalid`.
  public func save() async throws(SwarmError) { try await link.save(id) }

  /// The refused edits that the copy's store keeps until you discard them, oldest first.
  public var refusedEdits: [RefusedEdit] { get async { await link.state(of: id)?.stored?.refused ?? [] } }

  /// Removes one of the ``refusedEdits`` from the store. It does not settle the conflict in the swarm.
  public func discardRefused(_ edit: RefusedEdit.ID) async throws(SwarmError) {
    try await link.discardRefused(edit, of: id)
  }
}
