import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct ForgottenCopyTests {
  private let site: OfflineBench
  /// The store as it was before its edit was sent.
  private let backup: CopyOpening

  init() async throws {
    site = try await OfflineBench()
    try site.field.edit { $0.add(1, to: "tokens") }
    var opening = site.field.state.opening
    opening.sent = 1
    backup = opening
  }

  /// Forgets the copy, as a month without a connection does, and returns whether the opening's edit is rejected.
  private func isUnknown(_ opening: CopyOpening) async throws -> Bool {
    let swarm = site.doc.swarm
    try await swarm.append(.close([opening.copy]), by: .journal, via: nil)
    try await swarm.run(.openCopies([opening], on: 7, by: site.field.agent, via: nil, isInProcess: false))
    return await swarm.machine.core.copies[opening.copy]?.rejection?.refusal == .copy(.forgotten)
  }

  @Test("§5.9 an edit that the key's history does not have can still merge", arguments: [false, true])
  func neverApplied(hasChanged: Bool) async throws {
    if hasChanged {
      try await site.office { $0["title"] = "school" }
    } else {
      _ = try await site.doc.swarm.trimHistory()
    }
    #expect(try await !isUnknown(backup))
  }

  @Test("§5.9 a restored store repeats no edit, also under its next ID", arguments: [false, true])
  func restored(isTrimmed: Bool) async throws {
    try await site.field.flush()
    if isTrimmed { _ = try await site.doc.swarm.trimHistory() }
    #expect(try await isUnknown(backup))
    var next = CopyOpening(copy: ReplicaID(0xC2), key: backup.key, cursor: site.field.state.opening.cursor)
    next.sent = 2
    #expect(try await isUnknown(next))
  }

  @Test("§5.9 a restored store does not repeat an edit that a settlement has applied")
  func settled() async throws {
    let kept = try await refusedMerge {
      try await site.office { $0["title"] = "school" }
      var value = OfflineBench.start
      value["title"] = "barn"
      try await site.doc.ben.merge("doc", value, base: site.doc.first)
    }
    try await site.doc.ben.settle(try #require(kept.id), .prefer(.written))
    #expect(try await isUnknown(backup))
  }
}
