extension SwarmMachine {
  /// Drops the cached history after the horizon has moved.
  func forgetTrimmedHistory() {
    latestWrites.forget(upTo: core.horizon.revision)
    documentCache.removeContent()
  }

  /// Frees the caches of a closed swarm, to which handles may still refer.
  func closeCaches() {
    latestWrites.removeAll()
    documentCache.removeContent()
    if let closed = options.closedSwarmNotes {
      closed.keep(documentCache.shownValues, of: epoch)
    } else {
      documentCache.shownValues.removeAll()
    }
  }
}
