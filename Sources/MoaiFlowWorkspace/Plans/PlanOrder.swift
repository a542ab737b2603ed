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

  /// The first open item that a finished item follows.
  func firstPassedOver(_ states: [PlanItem.State]) -> Int? { survey(states).passedOver }

  private func survey(_ states: [PlanItem.State]) -> (open: Int?, hasFinished: Bool, passedOver: Int?) {
    switch self {
    case .item(let position): return (states[position] == .open ? position : nil, states[position] == .done, nil)
    case .sequence(let parts), .parallel(let parts):
      var all: (open: Int?, hasFinished: Bool, passedOver: Int?) = (nil, false, nil)
      for part in parts.map({ $0.survey(states) }) {
        if case .sequence = self, part.hasFinished, all.passedOver == nil { all.passedOver = all.open }
        all = (all.open ?? part.open, all.hasFinished || part.hasFinished, all.passedOver ?? part.passedOver)
      }
      return all
    }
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
