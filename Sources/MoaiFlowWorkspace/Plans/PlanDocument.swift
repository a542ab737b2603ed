import MoaiCRDT
package import MoaiFlow

/// The tasks in a plan file, with their dependencies resolved as far as the file alone allows.
package struct PlanDocument: Sendable {
  package struct Item: Sendable {
    /// Where the task is in the file, such as `line 12`.
    package let place: String
    /// Identifies the task when the file is imported again.
    package let name: String
    package let title: String
    /// The task's JSON fields, except for `name`, `plan` and `depends_on`.
    package var fields: StateObject
    /// Whether the item is checked, or the issue is closed.
    package let isDone: Bool
    /// The positions of the items that it depends on.
    package var needs: [Int] = []
    /// Dependencies that are not in the file. They must be existing tasks.
    package var references: [(text: String, place: String)] = []
    /// A command that the task's commit must pass. Only Markdown has it, and it is not stored in the task.
    package var check: String?
  }

  package let items: [Item]
  /// The positions of the items, each after its dependencies.
  package let order: [Int]
  /// A name for the plan, in case the file has none.
  package let suggestedName: String
  /// The headings of the sections whose lists are not tasks.
  package var skippedSections: [String] = []

  /// The most unfinished tasks in a plan. One journal entry adds them all.
  package static let taskLimit = 1_000

  /// Reads Markdown, a JSON array of tasks, the output of `gh issue list --json`, or a Beads export.
  ///
  /// - Parameter structure: which parts of a Markdown file are tasks. Nil detects it.
  package static func parse(_ text: String, structure: MarkdownStructure? = nil) throws(PlanError) -> PlanDocument {
    let text = text.unicodeScalars.first == "\u{FEFF}" ? String(text.unicodeScalars.dropFirst()) : text
    let start = text.lazy.filter { !$0.isWhitespace }.prefix(2)
    if start.first == "{" { return try PlanDocument(beads: text) }
    if start.elementsEqual("[{") || start.elementsEqual("[]") { return try PlanDocument(json: text) }
    return try MarkdownPlan(text, structure: structure).document()
  }

  /// - Throws: if there are no tasks or too many, if two have the same name, or if dependencies form a cycle.
  init(_ items: [Item], suggestedName: String) throws(PlanError) {
    guard !items.isEmpty else {
      throw PlanError(nil, "no tasks were found; write each task as a list item, such as '- [ ] Add a parser'")
    }
    let open = items.filter { !$0.isDone }
    guard open.count <= PlanDocument.taskLimit else {
      throw PlanError(open[PlanDocument.taskLimit].place, "a plan can have at most 1,000 open tasks; split the file")
    }
    var places: [String: String] = [:]
    for item in items {
      guard TaskSpecification.isValidName(item.name) else {
        let rule = "use letters, digits, '.', '_' and '-', but not only digits, 'plan', 'claim' or 'complete'"
        throw PlanError(item.place, "\(quoted(item.name)) cannot be the name of a task; \(rule)")
      }
      if let first = places.updateValue(item.place, forKey: item.name) {
        throw PlanError(item.place, "this task has the same title or name as the one at \(first); change one of them")
      }
    }
    (self.items, self.suggestedName, order) = (items, suggestedName, try PlanDocument.sorted(items))
  }

  private static func sorted(_ items: [Item]) throws(PlanError) -> [Int] {
    var waiting = items.map { Set($0.needs).count }
    var followers = items.map { _ in [Int]() }
    for (position, item) in items.enumerated() { for need in Set(item.needs) { followers[need].append(position) } }
    var (order, next) = (items.indices.filter { waiting[$0] == 0 }, 0)
    while next < order.count {
      for follower in followers[order[next]] {
        waiting[follower] -= 1
        if waiting[follower] == 0 { order.append(follower) }
      }
      next += 1
    }
    guard var position = waiting.firstIndex(where: { $0 > 0 }) else { return order }
    // That item may only wait for a cycle. Following its dependencies leads into the cycle.
    var seen: Set<Int> = []
    while seen.insert(position).inserted, let need = items[position].needs.first(where: { waiting[$0] > 0 }) {
      position = need
    }
    throw PlanError(items[position].place, "\(quoted(items[position].title)) depends on itself, directly or indirectly")
  }

  /// A valid task or plan name for a text, such as `add-a-parser`.
  package static func slug(_ text: String) -> String {
    let words = text.lowercased().split { !($0.isLetter || $0.isNumber) }
    var slug = words.joined(separator: "-")
    if slug.utf8.count > 48 || slug.isEmpty {
      // The hash keeps two titles apart that only differ at the end.
      var room = 42
      let start = slug.prefix { character in
        room -= character.utf8.count
        return room >= 0
      }
      slug = (start.split(separator: "-") + [SmallFile.name(for: text).prefix(6)]).joined(separator: "-")
    }
    return TaskSpecification.isValidName(slug) ? slug : "task-" + SmallFile.name(for: text).prefix(6)
  }
}

extension PlanDocument.Item {
  /// An item whose payload is its description, or its title if it has no description.
  init(place: String, name: String, title: String, description: String, isDone: Bool) {
    let line = String(String.UnicodeScalarView(title.unicodeScalars.map { $0.value < 32 ? " " : $0 }))
    var room = 197
    let short =
      line.utf8.count <= 200
      ? line
      : line.prefix { character in
        room -= character.utf8.count
        return room >= 0
      } + "…"
    let payload = [short == line && !description.isEmpty ? "" : title, description].filter { !$0.isEmpty }
    let fields = StateObject.empty.setting("title", to: StateValue(short))
      .setting("payload", to: StateValue(payload.joined(separator: "\n\n")))
    self.init(place: place, name: name, title: short, fields: fields, isDone: isDone)
  }
}

/// Why a plan cannot be imported.
package struct PlanError: Error, Sendable, CustomStringConvertible {
  package let description: String

  package init(_ place: String?, _ problem: String) { description = place.map { "\($0): \(problem)" } ?? problem }
}

/// A user's text in a message: quoted, on one line, and short.
func quoted(_ text: some StringProtocol) -> String { StateValue(String(String(text).unicodeScalars.prefix(80))).line }
