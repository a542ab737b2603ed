import MoaiCRDT
import MoaiFlow

/// Kiro's rules for parent tasks and waves.
struct KiroPlan {
  private let tasks: [MarkdownTask]
  /// The wave of each task number, from a code block such as `{"waves": [{"tasks": ["1.1", "2.1"]}]}`.
  private var waves: [String: Int] = [:]

  init(_ plan: MarkdownPlan) {
    tasks = plan.tasks
    for block in plan.document.lines.split(whereSeparator: { $0.kind != .code(opens: false) }) {
      let json = try? JSONParser().parse(block.dropLast().map(\.raw).joined(separator: "\n"))
      for (index, wave) in (json?["waves"]?.arrayValue ?? []).enumerated() {
        for number in (wave["tasks"] ?? wave).arrayValue ?? [] { waves[number.plainText] = index }
      }
    }
  }

  func apply(to plan: inout PlanDocument) {
    let parents = Set(tasks.indices.filter { plan.items[$0].state != .skipped }.compactMap { tasks[$0].parent })
    for parent in parents
    where plan.items[parent].isOpen && tasks[parent].body.isEmpty && plan.items[parent].check == nil {
      plan.items[parent].state = .group
    }
    guard tasks.contains(where: { waves[$0.number ?? ""] != nil }) else { return }
    // The subtasks of a listed task stay in order. An unlisted task, such as a checkpoint, follows all tasks above it.
    var listed: [Int: [Int: [PlanOrder]]] = [:]
    var unlisted: [Int: [PlanOrder]] = [:]
    var latest = -1
    for position in tasks.indices where !parents.contains(position) {
      let owner = sequence(first: position) { tasks[$0].parent }.first { waves[tasks[$0].number ?? ""] != nil }
      if let owner, let wave = waves[tasks[owner].number ?? ""] {
        listed[wave, default: [:]][owner, default: []].append(.item(position))
        latest = max(latest, wave)
      } else {
        unlisted[latest, default: []].append(.item(position))
      }
    }
    plan.impliedOrder = .sequence(
      (-1...latest).flatMap { wave in
        [.parallel(listed[wave, default: [:]].sorted { $0.key < $1.key }.map { .sequence($0.value) })]
          + unlisted[wave, default: []]
      })
  }
}
