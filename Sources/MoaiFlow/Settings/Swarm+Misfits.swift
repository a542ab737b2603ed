import MoaiCRDT

extension Swarm {
  private static let listedMisfits = 20
  /// Programs set their policies on every start. Raising these limits makes that slower in a large swarm.
  private static let misfitSearchLimit = (keys: 10_000, bytes: 32 << 20)

  /// Validates the stored values of the keys that have this policy.
  nonisolated func findMisfits(of policy: KeyPolicy, into change: inout PolicyChange) async throws(SwarmError) {
    guard let schema = policy.schema else { return }
    let settings = try await settings().settings
    let prefix = String(policy.pattern.text.string.unicodeScalars.prefix { $0 != "*" })
    var room = Swarm.misfitSearchLimit
    var after: String?
    repeat {
      let page = try await state.keys(prefix: prefix, after: after, limit: 1_000, includingValues: true)
      for item in page.keys {
        guard room.keys > 0, room.bytes > 0 else {
          change.isSearchIncomplete = true
          return
        }
        room.keys -= 1
        guard let value = item.value, settings.policy(for: item.key)?.pattern == policy.pattern else { continue }
        let bytes = value.encodedSize
        // Each validation also compiles the schema.
        room.bytes -= bytes + schema.json.encodedSize
        let violations = await MergeLane.run(for: epoch, bytes: bytes) { schema.violations(of: value) }
        guard !violations.isEmpty else { continue }
        change.misfitCount += 1
        guard change.misfits.count < Swarm.listedMisfits else { continue }
        change.misfits.append(SchemaMisfit(key: item.key, violations: violations))
      }
      after = page.next?.description
    } while after != nil
  }
}
