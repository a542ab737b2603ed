import MoaiCRDT

/// The text of a plan that belongs to no single task. The swarm stores it once, and each agent gets an excerpt.
package struct PlanContext: Equatable, Sendable {
  package struct Section: Equatable, Sendable {
    package enum Kind: String, CaseIterable, Sendable {
      /// The introduction, goals and constraints. They are shortened last.
      case essential
      case background
      /// A task with subtasks. Only its subtasks get its text.
      case task
    }

    package var kind: Kind
    package var heading: String
    package var text: String
    /// The position of the enclosing section, which comes earlier.
    package var parent: Int?

    package init(_ kind: Kind, heading: String = "", text: String, parent: Int? = nil) {
      self.kind = kind
      self.heading = heading
      self.text = text
      self.parent = parent
    }

    static let form = JSONRecord<Section>(.field("kind", \.kind, .word), .field("text", \.text, .string)) {
      Section($0, text: $1)
    }
    .adding(\.heading) { .field("heading", $0, .string) }
    .adding(\.parent) { .optional("parent", $0, .count) }
  }

  /// Leaves room below the size limit of a value.
  private static let storedBytes = 400 << 10

  /// The plan's file, relative to the project if it is inside. Nil for a piped plan.
  package private(set) var path: String?
  private var sections: [Section] = []
  /// The position of each task's section, by the task's name.
  private var places = StateObject.empty

  private init(path: String?) { self.path = path }

  /// Shortens the sections until the context fits into one value.
  package init(path: String?, sections: [Section], places: [String: Int]) {
    self.path = path
    self.places = places.sorted { $0.key < $1.key }.reduce(.empty) {
      $0.setting(UTF8String($1.key), to: .int(Int64($1.value)))
    }
    var room = PlanContext.storedBytes / 2
    repeat {
      let texts = PlanContext.fitting(sections.map(\.text), into: room) { sections[$0].kind == .essential }
      self.sections = zip(sections, texts).map {
        Section($0.kind, heading: PlanContext.cut($0.heading, to: room / 1_000), text: $1, parent: $0.parent)
      }
      room /= 2
    } while room > 0 && PlanContext.form.json(of: self).encodedSize > PlanContext.storedBytes
  }

  /// The runner's agents cannot write keys with this prefix.
  package static func key(of plan: String) -> String { "runner/plan/\(plan)" }

  package static let form = JSONRecord<PlanContext>(.nullable("path", \.path, .string)) { PlanContext(path: $0) }
    .adding(\.sections) { .some("sections", $0, Section.form.form) }
    .adding(\.places) { .field("tasks", $0, .object) }

  /// The task's place in the plan, followed by the plan's text, in about `bytes`. Nil if the file has no such task.
  package func excerpt(for task: String, bytes: Int) -> String? {
    guard let place = places[task]?.intValue else { return nil }
    var trail: [Int] = []
    var next = Int(exactly: place)
    while let position = next, sections.indices.contains(position), position < trail.first ?? .max {
      trail.insert(position, at: 0)
      next = sections[position].parent
    }
    let own = Set(trail)
    let headings = trail.map { sections[$0] }.filter { $0.kind != .task && !$0.heading.isEmpty }.map(\.heading)
    let shown = sections.indices.filter { sections[$0].kind == .task ? own.contains($0) : !sections[$0].text.isEmpty }
    let blocks = shown.map { sections[$0] }.map { section in
      (section.kind == .task
        ? "Parent task: \(section.heading)\n" : section.heading.isEmpty ? "" : "## \(section.heading)\n") + section.text
    }
    let start = PlanContext.cut(headings.isEmpty ? "" : "Section: " + headings.joined(separator: " > "), to: bytes / 4)
    let texts = PlanContext.fitting(blocks, into: bytes - start.utf8.count) {
      own.contains(shown[$0]) || sections[shown[$0]].kind == .essential
    }
    return ([start] + texts).filter { !$0.isEmpty }.joined(separator: "\n\n")
  }

  /// Divides the room among the preferred texts, and the rest among the others. Short texts stay whole.
  private static func fitting(_ texts: [String], into bytes: Int, preferring isPreferred: (Int) -> Bool) -> [String] {
    var texts = texts
    var room = bytes
    let bySize = texts.indices.sorted { texts[$0].utf8.count < texts[$1].utf8.count }
    for group in [bySize.filter(isPreferred), bySize.filter { !isPreferred($0) }] {
      for (count, position) in group.enumerated() {
        texts[position] = cut(texts[position], to: room / (group.count - count))
        room -= texts[position].utf8.count
      }
    }
    return texts
  }

  private static func cut(_ text: String, to bytes: Int) -> String {
    guard text.utf8.count > bytes else { return text }
    guard bytes > 20 else { return "" }
    return String(decoding: text.utf8.prefix(bytes - 8), as: UTF8.self).dropLast() + " […]"
  }
}
