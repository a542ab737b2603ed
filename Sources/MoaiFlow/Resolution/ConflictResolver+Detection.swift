import Logging
import MoaiCRDT

// Rule §3.9.
extension ConflictResolver {
  /// Returns the keys whose versions conflict, in ascending order. The versions may be of several keys.
  ///
  /// With `lww` and `vector`, concurrent writes with different values conflict. With `crdt`, different values of
  /// several agents conflict. With a custom strategy, any different values conflict.
  ///
  /// You do not need to call this before you resolve.
  public func detectConflicts(_ versions: [StateVersion]) throws(ResolutionError) -> [StateKey] {
    var groups: [StateKey: [Int]] = [:]
    for index in versions.indices { groups[versions[index].key, default: []].append(index) }
    var conflicts: [StateKey] = []
    for (key, indices) in groups.sorted(by: { $0.key < $1.key }) {
      do {
        let group = indices.map { versions[$0] }
        _ = try declaredType(of: group, key: key.name.string)
        guard try hasConflict(group) else { continue }
        conflicts.append(key)
        logger?.info(
          "Detected a conflict", metadata: ["key": "\(key)", "agents": .list(Set(group.map(\.agent)).sorted())])
      } catch {
        throw error.mapping(indices)
      }
    }
    return conflicts
  }

  private func hasConflict(_ versions: [StateVersion]) throws(ResolutionError) -> Bool {
    switch strategy {
    case .lww, .vector: return differ(vectorJoin(of: versions).elements.map(\.value))
    case .crdt:
      let state = SnapshotState(joining: try contributions(of: versions), declared: nil)
      return differ(state.contributions.map(\.value))
    case .custom: return differ(versions.map(\.value))
    }
  }

  private func differ(_ values: [StateValue]) -> Bool {
    values.dropFirst().contains { $0 != values[0] }
  }
}
