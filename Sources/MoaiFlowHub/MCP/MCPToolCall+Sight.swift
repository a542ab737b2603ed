import MoaiCRDT
import MoaiFlow

// A revision does not prove that a model has seen the value that it names (rule §4.15). The tools note the values that
// they show, and check `if_revision` against them.
extension MCPToolCall {
  /// Notes that a response shows the model the whole value of its key, unless the value will be truncated.
  ///
  /// - Returns: the base of that value, if it is a document.
  @discardableResult
  func noteShown(_ response: StateObject, on occasion: ShownValues.Occasion) async -> DocumentBase? {
    guard response["value"] != nil,
      let key = response["state_key"]?.stringValue.flatMap({ try? StateKey($0) }),
      let revision = response["revision"]?.intValue
    else { return nil }
    let cursor = response["cursor"]?.stringValue.flatMap { Cursor($0)?.revision } ?? revision
    let fits = StateValue.object(response).visible.encodedSize <= budget.bytes
    if fits { backend.swarm.shownValues.note(key, at: revision...max(revision, cursor), to: agent, on: occasion) }
    // A model may ignore the value in a write's response, unless that is the value that it sent.
    guard occasion == .read ? fits : response["value"] == arguments["value"],
      let base = await backend.swarm.retainVersion(of: key, at: revision)
    else { return nil }
    backend.knownVersions.note(revision, knownTo: reader(of: key))
    return base
  }

  /// Refuses a whole value whose `if_revision` holds, but which lacks changes that the model may not have seen.
  func refuseUnseenLosses(of write: StateObject) async throws(MCPFailure) {
    guard let value = write["value"], let place = await unseenLosses(of: write, { _ in value }) else { return }
    throw MCPFailure(
      code: "condition_failed",
      detail: """
        if_revision is from your own write, and this value would overwrite changes\(place) that you may not have \
        seen. Nothing was written. Call state_get, make your change to that value, and pass its base
        """, hasNextStep: true)
  }

  /// Only warns, because a model can name a field or a key without being able to read all of a large value.
  mutating func warnOfUnseenLosses(_ change: @Sendable (StateValue) -> StateValue?) async {
    guard let place = await unseenLosses(of: arguments, change) else { return }
    warnings.append(
      """
      if_revision was from your own write, so this may have overwritten changes\(place) that you had not seen; \
      state_explain shows their authors
      """)
  }

  /// The first place of such a loss, as a phrase. Nil if there is none.
  private func unseenLosses(of write: StateObject, _ change: @Sendable (StateValue) -> StateValue?) async -> String? {
    guard let key = write["state_key"]?.stringValue.flatMap({ try? StateKey($0) }),
      let condition = write["if_revision"],
      let revision = MCPTool.integer(condition) ?? condition.stringValue.flatMap({ Cursor($0)?.revision })
    else { return nil }
    // If the journal cannot be read, the write counts as unsafe.
    let places = (try? await backend.swarm.unseenLosses(in: key, ifRevision: revision, by: agent, change)) ?? [""]
    return places.first.map { $0.isEmpty ? "" : " at \($0.prefix(100))" }
  }
}
