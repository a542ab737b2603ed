import MoaiCRDT
import MoaiFlow

/// A task as a Markdown plan writes it: a title, attributes such as `after: parser`, and a description.
struct MarkdownTask: Sendable {
  private enum Key: Sendable { case name, after, files, priority, assignee, capabilities, check }

  private static let keys: [String: Key] = [
    "name": .name, "id": .name, "after": .after, "depends on": .after, "depends": .after, "dependencies": .after,
    "blocked by": .after, "files": .files, "file": .files, "priority": .priority, "assign": .assignee,
    "assignee": .assignee, "capabilities": .capabilities, "capability": .capabilities,
  ]
  /// Keys that also occur in ordinary descriptions. They only count before the description starts.
  private static let commonWords: Set = ["name", "id", "after", "file"]
  /// Replaces a check while the other attributes are read, because a command can contain their separators.
  private static let checkPlaceholder = "check: \u{FFFC}"
  private static let misplacedCheck = "a check must be in the parentheses at the end of the line"
  private static let nothing: Set = ["none", "n/a", "-", "–", "—", "nothing"]

  let line: MarkdownLine
  let isDone: Bool
  /// The heading above it.
  let section: String
  /// The position of the task that it is nested in.
  let parent: Int?
  private(set) var title = ""
  /// Its number in the file, such as `2` or `2.1`.
  private(set) var label: String?
  private(set) var name: String?
  /// The command in ``(check: `COMMAND`)``.
  private(set) var check: String?
  private(set) var after: [(text: Substring, place: String)] = []
  private(set) var fields = StateObject.empty
  private var body: [MarkdownLine] = []

  init(_ line: MarkdownLine, section: String, parent: Int?) throws(PlanError) {
    let checkbox = try line.checkbox()
    (self.line, self.section, self.parent, isDone) = (line, section, parent, checkbox?.isChecked ?? false)
    if case .item(let number?) = line.kind { label = String(number) }
    var text = (checkbox?.rest ?? line.content).trimmed
    text = try extractCheck(from: text)
    while let rest = try readAttributes(atEndOf: text) { text = rest }
    // Such attributes would silently become a part of the title.
    let prose = text.split(separator: "`", omittingEmptySubsequences: false).enumerated().filter { $0.offset % 2 == 0 }
    for group in prose.flatMap({ $0.element.split(separator: " (").dropFirst() })
    where MarkdownTask.attribute(group.prefix { $0 != ")" }) != nil {
      throw PlanError(line.place, "attributes in parentheses must be at the end of the line")
    }
    guard check == nil || !text.contains(MarkdownTask.checkPlaceholder) else {
      throw PlanError(line.place, MarkdownTask.misplacedCheck)
    }
    text = text.unbolded
    if let (number, rest) = MarkdownTask.label(of: text), !rest.isEmpty { (label, text) = (number, rest) }
    title = String(text.last == ":" ? text.dropLast().trimmed : text)
    guard !title.isEmpty else { throw PlanError(line.place, "this task has no title") }
  }

  /// Reads `Task 2:`, `Step 2 -`, `T002`, `2.` or `2.1` at the start of a text.
  ///
  /// - Parameter isReference: whether a bare number counts. In a title such as `404 page` it does not.
  static func label(of text: Substring, isReference: Bool = false) -> (label: String, rest: Substring)? {
    let word = text.prefix(while: \.isLetter)
    guard ["", "t", "task", "tasks", "step", "steps"].contains(word.lowercased()) else { return nil }
    let start = text[word.endIndex...].drop { $0 == " " || $0 == "#" }
    let number = start.prefix { $0.isASCII && $0.isNumber || $0 == "." }
    let parts = number.split(separator: ".").compactMap { Int($0) }
    let rest = start[number.endIndex...]
    guard number.first != ".", !parts.isEmpty, rest.first.map({ $0.isWhitespace || ":)".contains($0) }) ?? true,
      isReference || !word.isEmpty || number.contains(".") || rest.first == ":" || rest.first == ")"
    else { return nil }
    return (parts.map(String.init).joined(separator: "."), rest.drop { " :)-–—".contains($0) })
  }

  /// Adds a line that belongs to the task: an attribute, or a part of its description.
  mutating func add(_ line: MarkdownLine) throws(PlanError) {
    if line.kind == .blank, body.isEmpty { return }
    if line.kind == .text || line.isItem, let (word, key, value) = MarkdownTask.attribute(line.content),
      !value.isEmpty, body.isEmpty || !MarkdownTask.commonWords.contains(word)
    {
      return try set(key, to: value, at: line.place)
    }
    // An editor may have wrapped the task's line.
    if line.kind == .text || line.isItem, line.content.utf8.contains(UInt8(ascii: "`")),
      case var text = try extractCheck(from: " " + line.content),
      text.contains(MarkdownTask.checkPlaceholder)
    {
      while let rest = try readAttributes(atEndOf: text) { text = " " + rest }
      guard !text.contains(MarkdownTask.checkPlaceholder) else {
        throw PlanError(line.place, MarkdownTask.misplacedCheck)
      }
    }
    body.append(line)
  }

  /// The description, without the indentation that all its lines share.
  var description: String {
    let lines = body.dropLast(body.reversed().prefix { $0.kind == .blank }.count)
    let shared = lines.filter { !$0.content.isEmpty }.map { $0.raw.prefix(while: \.isWhitespace).count }.min() ?? 0
    return lines.map { $0.raw.dropFirst(shared) }.joined(separator: "\n")
  }

  /// Stores the command of a check attribute, and returns the text with a placeholder for that attribute.
  private mutating func extractCheck(from text: Substring) throws(PlanError) -> Substring {
    var rest = text
    var result: Substring = ""
    while let start = rest.firstIndex(of: "`") {
      let fence = rest[start...].prefix { $0 == "`" }
      let end = rest[fence.endIndex...].firstRange(of: fence)
      let before = rest[..<start].trimmed
      let opening = before.dropLast("check:".count)
      if before[opening.endIndex...].lowercased() == "check:", opening.trimmed.last.map("(;,".contains) == true,
        opening.contains("(") || result.contains("(")
      {
        guard check == nil else {
          throw PlanError(line.place, "a task can have only one check; join the commands with &&")
        }
        guard let end, case let command = rest[fence.endIndex..<end.lowerBound].trimmed, !command.isEmpty,
          !command.utf8.contains(0), command.utf8.count <= 2_000
        else { throw PlanError(line.place, "a check must be a command of at most 2,000 bytes between backticks") }
        check = String(command)
        result += rest[..<opening.endIndex] + MarkdownTask.checkPlaceholder
      } else {
        result += rest[..<(end?.upperBound ?? rest.endIndex)]
      }
      rest = rest[(end?.upperBound ?? rest.endIndex)...]
    }
    return result + rest
  }

  /// Reads a final `(key: value; key: value)`, and returns the text before it. Nil if the text ends otherwise.
  private mutating func readAttributes(atEndOf text: Substring) throws(PlanError) -> Substring? {
    guard text.last == ")" else { return nil }
    var depth = 0
    let start = text.lastIndex { character in
      depth += character == ")" ? 1 : character == "(" ? -1 : 0
      return depth == 0
    }
    guard let start, text[..<start].last?.isWhitespace == true else { return nil }
    var found: [(key: Key, value: Substring)] = []
    for clause in text[start...].dropFirst().dropLast().split(separator: ";") {
      // A comma separates the elements of a value, unless a key follows it.
      var current: (key: Key, value: Substring)?
      for part in clause.split(separator: ",") {
        if let (_, key, value) = MarkdownTask.attribute(part.trimmed, isInParentheses: true) {
          if let current { found.append(current) }
          current = (key, value)
        } else if current != nil {
          current?.value += "," + part
        } else if found.isEmpty {
          return nil
        } else {
          let known = "after, files, priority, name, assign, capabilities or check (with a command in backticks)"
          throw PlanError(
            line.place, "\(quoted(part.trimmed)) is not an attribute; write KEY: VALUE, where KEY is \(known)")
        }
      }
      if let current { found.append(current) }
    }
    guard !found.isEmpty else { return nil }
    for (key, value) in found { try set(key, to: value, at: line.place) }
    return text[..<start].trimmed
  }

  private static func attribute(
    _ text: Substring, isInParentheses: Bool = false
  ) -> (word: String, key: Key, value: Substring)? {
    if let colon = text.prefix(24).firstIndex(of: ":") {
      let word = text[..<colon].filter { $0 != "*" && $0 != "_" }[...].trimmed.lowercased()
      // The colon of `**Files:**` is inside the bold text, whereas `files: **/*.py` has a pattern after it.
      let isBold = text.hasPrefix("**") && !text[..<colon].hasSuffix("**") && text[colon...].hasPrefix(":**")
      if let key = keys[word] { return (word, key, text[colon...].dropFirst(isBold ? 3 : 1).trimmed) }
    }
    guard isInParentheses else { return nil }
    if text.hasPrefix(checkPlaceholder) { return ("check", .check, text.dropFirst(checkPlaceholder.count)) }
    for word in ["depends on", "blocked by", "after"] where text.prefix(word.count + 1).lowercased() == word + " " {
      let value = text.dropFirst(word.count).trimmed
      // "(after lunch)" is part of a title.
      if word != "after" || label(of: value, isReference: true)?.rest.isEmpty == true { return (word, .after, value) }
    }
    return nil
  }

  private mutating func set(_ key: Key, to value: Substring, at place: String) throws(PlanError) {
    guard !MarkdownTask.nothing.contains(value.lowercased().filter { $0 != "." }) else { return }
    let plain = value.unbolded.filter { $0 != "`" }
    func append(_ texts: [Substring], to field: UTF8String) {
      fields = fields.setting(
        field, to: .array((fields[field]?.arrayValue ?? []) + texts.map { StateValue(String($0)) }))
    }
    switch key {
    case .check:
      guard value.isEmpty else { throw PlanError(place, "a check must be one command between backticks") }
    case .name: name = String(plain)
    case .after: after.append((plain[...], place))
    case .files: append(MarkdownTask.elements(of: value), to: "files")
    case .capabilities: append(MarkdownTask.elements(of: value), to: "required_capabilities")
    case .assignee: fields = fields.setting("assigned_to", to: StateValue(String(plain.trimmingPrefix("@"))))
    case .priority:
      guard let priority = TaskPriority(label: plain) else {
        throw PlanError(place, "\(quoted(plain)) is not a priority; use critical, high, medium, low or background")
      }
      fields = fields.setting("priority", to: StateValue(priority.rawValue))
    }
  }

  /// The code spans of a value, or else its comma-separated parts. A comma in braces belongs to a pattern.
  private static func elements(of value: Substring) -> [Substring] {
    let spans = value.split(separator: "`", omittingEmptySubsequences: false)
    if spans.count > 2 { return stride(from: 1, to: spans.count - 1, by: 2).map { spans[$0] } }
    var depth = 0
    let parts = value.split { character in
      depth += character == "{" ? 1 : character == "}" ? -1 : 0
      return character == "," && depth <= 0
    }
    return parts.map(\.trimmed).filter { !$0.isEmpty }
  }
}

extension TaskPriority {
  /// Reads a priority's name, or `P0` to `P4`.
  init?(label: some StringProtocol) {
    let word = label.lowercased().filter { $0.isLetter || $0.isNumber }
    let levels = Dictionary(uniqueKeysWithValues: TaskPriority.allCases.enumerated().map { ("p\($0)", $1) })
    guard let priority = TaskPriority(rawValue: word) ?? levels[word] ?? ["urgent": .critical, "normal": .medium][word]
    else { return nil }
    self = priority
  }
}
