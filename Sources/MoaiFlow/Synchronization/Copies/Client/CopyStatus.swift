/// The connection of a synchronized copy, and the edits that wait.
public struct CopyStatus: Sendable, Hashable {
  /// Whether the copy follows the swarm and can send edits.
  public internal(set) var isConnected = false
  /// The number of edits that the swarm has not yet accepted or refused.
  public internal(set) var pendingEdits = 0
  /// The number of those edits that are not yet in the copy's store. It is 0 without a store.
  public internal(set) var unsavedEdits = 0
  /// Why the copy has stopped, cannot write to its store, or waits for a valid token or for room in the swarm.
  public internal(set) var error: SwarmError?
}

extension SynchronizedCopy {
  /// Whether the copy is connected, and how many edits wait.
  public var status: CopyStatus { cell.view.status }

  /// The current ``status``, followed by each new one until the copy stops. A slow reader skips to the newest.
  public func statuses() -> AsyncStream<CopyStatus> { cell.statuses() }
}
