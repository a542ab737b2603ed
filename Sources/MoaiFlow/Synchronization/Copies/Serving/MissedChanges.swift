import MoaiCRDT

/// The changes that a copy has missed while it was not connected.
struct MissedChanges: Sendable {
  /// The most steps and bytes of missed entries in an opening. Its client moves each step past each pending edit.
  private static let entryLimit = (steps: 256, bytes: 1 << 20)

  let snapshot: DocumentSnapshot
  let value: StateValue?
  /// The copy's revision, or nil if it needs the whole value.
  let since: Revision?

  /// Fills in the patch. It is the whole value unless the key's own history gives the copy's value.
  func complete(_ update: inout CopyUpdate, from versions: DocumentVersions) async {
    if let since, since >= snapshot.unchangedSince { return }
    guard let since, let old = try? await versions.value(at: since) else {
      update.isReset = true
      update.patch = DocumentPatch.steps(from: .none, to: value)
      return
    }
    let steps = await KeyDelta(from: old, to: value, bytes: snapshot.size, rules: snapshot.rules).steps(
      in: versions.epoch)
    update.patch = steps.patch
    guard steps.patch.contains(where: { $0.old?.text != nil && $0.new?.text != nil }) else {
      return
    }
    let links = try? await versions.links(after: since)
    let entries = await MergeLane.run(for: versions.epoch, bytes: snapshot.size) { [copy = update.copies.first] in
      links.flatMap { self.parts(of: $0, from: old, for: copy) }
    }
    let parts = entries ?? steps.exact.map { [CopyUpdate.Part(patch: $0, decided: update.decided)] } ?? []
    // A copy that has made the same removal must learn whose it is.
    let isNeeded = parts.map(\.patch) != [steps.patch] || steps.patch.contains { $0.new == "" }
    if isNeeded, parts.contains(where: { $0.patch.contains { $0.offset != nil } }) { update.parts = parts }
  }

  /// One part for each of the copy's own entries, and one for the entries between them. Nil beyond the limits.
  private func parts(of links: [DocumentLink], from old: StateValue, for copy: ReplicaID?) -> [CopyUpdate.Part]? {
    guard links.reduce(0, { $0 + $1.approximateSize }) <= Self.entryLimit.bytes else { return nil }
    var parts: [CopyUpdate.Part] = []
    var value: StateValue? = old
    for link in links {
      guard let steps = link.write?.exactSteps(advancing: &value, rules: snapshot.rules) else { return nil }
      let decided = link.copyEdit?.copy == copy ? link.copyEdit?.number : nil
      if decided == nil, !parts.isEmpty, parts.last?.decided == nil {
        parts[parts.count - 1].patch += steps
      } else {
        parts.append(CopyUpdate.Part(patch: steps, decided: decided))
      }
    }
    for index in parts.indices { parts[index].patch = parts[index].patch.combiningRuns.filter { !$0.isEmpty } }
    return parts.reduce(0) { $0 + $1.patch.count } <= Self.entryLimit.steps ? parts : nil
  }
}
