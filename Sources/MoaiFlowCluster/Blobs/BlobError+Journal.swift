import MoaiFlow

extension JournalError {
  /// What a caller of a journal is told of what an engine says.
  init(_ error: BlobError, _ swarm: SwarmName) {
    self =
      switch error {
      case .absent: .noSuchSwarm(swarm)
      case .unreachable(let what): .failed(what)
      case .full(let what): .full(what)
      case .refused(let what): .failed(what)
      }
  }
}

extension BlobStore {
  /// Why the engine has no log of an epoch: the swarm was deleted, or the log was lost.
  func absence(of epoch: Epoch, _ swarm: SwarmName) async -> JournalError {
    if let found = try? await record(swarm.record) {
      guard let record = try? SwarmRecord(found.bytes), !record.isDeleted, record.epoch == epoch else {
        return .noSuchSwarm(swarm)
      }
    }
    return .failed(
      "the storage backend has lost log \(epoch) of swarm \"\(swarm)\"; restore the swarm from a backup, or delete it")
  }
}
