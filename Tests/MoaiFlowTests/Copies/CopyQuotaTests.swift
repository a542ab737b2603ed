import Testing

@testable import MoaiFlow

@Suite struct CopyQuotaTests {
  @Test(arguments: [false, true]) func aCopyShowsThatItWaitsForRoomAndCanMakeThatRoom(isTyping: Bool) async throws {
    var options = SwarmOptions()
    options.growthLimits = GrowthLimits()
    options.growthLimits?.quota = 10_000
    let swarm = try await Swarm.open(.default, in: InMemoryStore(), options: options)
    let state = try await swarm.join(as: "ann").state
    let text = StateValue(String(repeating: "x", count: 6_000))
    let copy = try await state.copy(of: "doc")
    try await copy.edit { $0["old"] = text }
    try await copy.edit { $0["added"] = "" }
    try await copy.flush()
    if isTyping {
      _ = try await copy.append(String(repeating: "x", count: 6_000), to: "/added")
    } else {
      try await copy.edit { $0["added"] = text }
    }
    let waiting = await copy.statuses().first { $0.error != nil || $0.pendingEdits == 0 }
    #expect(waiting?.error?.description.contains("quota") == true)
    try await copy.edit { $0["old"] = "" }
    let done = await copy.statuses().first { $0.pendingEdits == 0 }
    #expect(done?.error == nil)
    #expect(try await state.read("doc")?.value == ["old": "", "added": text])
    try await swarm.close()
  }
}
