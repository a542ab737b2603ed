import MoaiFlow

/// Who is linked with whom, drawn with characters.
struct TopologyPicture {
  private let page: TopologyPage
  private let members: [AgentID: TopologyPage.Member]
  private let topology: Topology
  private let width: Int

  /// Agents that are drawn at most; a picture of more shows nothing.
  private static let limit = 60

  /// - Parameter members: those of all pages.
  init(_ page: TopologyPage, members: [TopologyPage.Member], width: Int) {
    self.page = page
    self.members = Dictionary(members.map { ($0.agent, $0) }, uniquingKeysWith: { first, _ in first })
    topology = Topology(page.plan, of: members.filter { $0.health != .failed }.map(\.agent))
    self.width = width
  }

  var lines: [String] {
    let linked = topology.members
    let kind = page.plan.kind.rawValue == page.shape.rawValue ? "" : " (\(page.plan.kind.rawValue))"
    let heading = "\(page.shape.rawValue)\(kind), \(linked.count) agents, \(page.linkCount) links"
    let failed = members.values.filter { $0.health == .failed }.map(\.agent).sorted()
    return [Terminal.bold(heading)] + drawing(of: linked) + failed.map { "✕ \($0) has failed, and has no links" }
  }

  private func drawing(of linked: [AgentID]) -> [String] {
    guard linked.count <= TopologyPicture.limit else {
      return ["too many agents to draw; run 'moai-flow topology | cat' to list the links"]
    }
    guard let head = topology.head else { return [] }
    switch topology.shape {
    case .mesh:
      var text = Paragraphs(width: width)
      text.add(linked.map { label($0).replacing(" ", with: "\u{A0}") }.joined(separator: " "))
      return text.lines.map { $0.replacing("\u{A0}", with: " ") }
    case .ring: return ring(linked)
    case .star, .hierarchical: return [label(head)] + below(head, above: nil, indentation: "")
    }
  }

  private func label(_ agent: AgentID) -> String {
    let sign =
      switch members[agent]?.health {
      case .degraded: "◐"
      case .critical: "○"
      case .failed: "✕"
      default: "●"
      }
    return "\(sign) \(agent)\(members[agent]?.isStuck == true ? " (stuck)" : "")"
  }

  private func below(_ agent: AgentID, above: AgentID?, indentation: String) -> [String] {
    let children = topology.neighbours(of: agent).filter { $0 != above }
    return children.enumerated().flatMap { index, child in
      let isLast = index == children.count - 1
      return ["\(indentation)\(isLast ? "└─" : "├─") \(label(child))"]
        + below(child, above: agent, indentation: indentation + (isLast ? "   " : "│  "))
    }
  }

  /// Down on the left, up on the right.
  private func ring(_ linked: [AgentID]) -> [String] {
    guard linked.count > 2 else { return [linked.map(label).joined(separator: " ── ")] }
    let rows = (linked.count + 1) / 2
    let labels = linked.map(label)
    let left = labels.prefix(rows).map(\.count).max() ?? 0
    let right = labels.dropFirst(rows).map(\.count).max() ?? 0
    return (0..<rows).map { row in
      let partner = labels.count - 1 - row
      let isEnd = row == 0 || row == rows - 1
      let line = isEnd ? "─" : " "
      let (from, to) = row == 0 ? ("┌─", "─┐") : isEnd ? ("└─", "─┘") : ("│ ", " │")
      func padded(_ text: String, _ width: Int) -> String {
        let gap = width - text.count
        return text + (gap > 1 ? " " + String(repeating: line, count: gap - 1) : String(repeating: " ", count: gap))
      }
      let other = partner > row ? padded(labels[partner], right) : String(repeating: line, count: right)
      return "\(from) \(padded(labels[row], left)) \(line)\(line) \(other) \(to)"
    }
  }
}
