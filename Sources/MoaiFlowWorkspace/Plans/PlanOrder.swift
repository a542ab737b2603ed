/// Overrides the order that a plan implies. Stated dependencies always apply.
package enum PlanOrderChoice: String, CaseIterable, Sendable { case sequential, parallel }

/// The order that a plan's phases and numbers imply.
enum PlanOrder: Sendable {
  case item(Int)
  case sequence([PlanOrder])
  case parallel([PlanOrder])

  static let unordered = PlanOrder.parallel([])

  enum Progress { case pending, completed, absent }

  /// The last items of a part of the plan.
  private struct Frontier {
    var pending: [Int] = []
    var completed: [Int] = []
  }

  /// The items that each pending item directly follows. The order continues across finished and skipped items.
  func predecessors(given progress: [Progress]) -> [[Int]] {
    var result = progress.map { _ in [Int]() }
    _ = walk(after: [], [], progress, &result)
    return result
  }

  private func walk(after pending: [Int], _ completed: [Int], _ progress: [Progress], _ result: inout [[Int]])
    -> Frontier
  {
    var last = Frontier()
    switch self {
    case .item(let position):
      if progress[position] == .completed { last.completed = [position] }
      guard progress[position] == .pending else { break }
      result[position] = completed.isEmpty ? pending : pending + completed.suffix(PlanDocument.dependencyLimit)
      last.pending = [position]
    case .parallel(let parts):
      for part in parts {
        let end = part.walk(after: pending, completed, progress, &result)
        last.pending += end.pending
        last.completed += end.completed
      }
    case .sequence(let parts):
      for part in parts {
        let hasBegun = !last.pending.isEmpty || !last.completed.isEmpty
        let end = part.walk(
          after: last.pending.isEmpty ? pending : last.pending, hasBegun ? last.completed : completed, progress, &result
        )
        if !end.pending.isEmpty { last = end } else if !end.completed.isEmpty { last.completed = end.completed }
      }
    }
    return last
  }
}
