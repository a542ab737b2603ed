import MoaiCRDT

// A store that has been closed for a month cannot know whether its edits were sent, because it may be a backup. The
// swarm has forgotten its copy by then, and would reject them with `outcome_unknown` (rule §5.9).
extension Swarm {
  /// Removes `sent` from each opening of an unknown copy, if the key's history proves that no edit of it was applied.
  func clearingUnappliedEdits(in openings: [CopyOpening], of agent: AgentID) async -> [CopyOpening] {
    var cleared = openings
    for (index, opening) in openings.enumerated() where opening.sent != nil && machine.core.copies[opening.copy] == nil
    {
      if await hasNeverApplied(opening, of: agent) { cleared[index].sent = nil }
    }
    return cleared
  }

  private func hasNeverApplied(_ opening: CopyOpening, of agent: AgentID) async -> Bool {
    // Another hub may have applied an edit that this one has not seen yet.
    if isShared, (try? await catchUp(isLinearizable: true)) == nil { return false }
    guard let cursor = opening.cursor, cursor.epoch == epoch, cursor.revision <= machine.core.revision else {
      return false
    }
    // The store's earlier ID has moved its cursor past the entries that may have this ID's edits.
    let followsUnknownOutcome = machine.core.copies.copies(of: opening.key).contains { copy in
      machine.core.copies[copy].map { $0.owner == agent && $0.rejection?.refusal == .copy(.forgotten) } == true
    }
    guard !followsUnknownOutcome else { return false }
    let snapshot = machine.snapshot(of: opening.key)
    if snapshot.unchangedSince <= cursor.revision { return true }
    guard let links = try? await versionsWithoutReplay(of: snapshot).links(after: cursor.revision) else { return false }
    // A settlement can have applied an edit that was rejected.
    return !links.contains { $0.copyEdit?.copy == opening.copy || $0.isSettlement }
  }
}
