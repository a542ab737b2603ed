import MoaiCRDT

extension TaskReader {
  /// Finds the ID of a task from what a person would type (rule §9.15).
  ///
  /// - Parameter reference: an ID, a number such as `12` or `#12`, a name, or `PLAN/NAME`. An ID is returned as it is.
  /// - Returns: nil if no task has that number or name.
  /// - Throws: `.invalid` if several tasks have the name, and not exactly one of them is unfinished.
  public func id(of reference: String) async throws(SwarmError) -> TaskID? {
    if let id = TaskID(reference) { return id }
    guard 1...2 * TaskSpecification.nameBytes + 1 ~= reference.utf8.count else { return nil }
    return try await lookUp(reference).id
  }

  /// Whether the task with this ID or number finished, and then expired or was pruned. See ``TaskRetention``.
  public func hasExpired(_ reference: String) async throws(SwarmError) -> Bool {
    guard 1...TaskSpecification.nameBytes ~= reference.utf8.count else { return false }
    return try await lookUp(reference).hasExpired
  }

  /// The error message for a task that has expired, or nil if it has not.
  package func expiryMessage(for reference: String) async throws(SwarmError) -> String? {
    guard try await hasExpired(reference) else { return nil }
    return """
      task \(reference) has expired or was pruned, so its outcome is no longer kept; to keep completed tasks longer, \
      raise the settings limits.finished_task_ms and limits.finished_task_bytes
      """
  }

  package func lookUp(_ reference: String) async throws(SwarmError) -> TaskLookup {
    let lookup = SwarmOperation.read(.get("lookup", query: [("task", reference)]), as: TaskLookup.form) {
      swarm throws(SwarmError) in
      TaskLookup(id: try swarm.core.tasks.id(of: reference), hasExpired: swarm.core.hasExpired(task: reference))
    }
    return try await connection.run(lookup)
  }

  /// Replaces the numbers and names in a task's `depends_on` with IDs. It leaves what it cannot find for the caller to report.
  ///
  /// - Parameter localNames: the names of the other tasks in the same request, which take precedence.
  package func resolvingDependencies(
    of fields: StateObject, localNames: Set<StateValue> = []
  ) async throws(SwarmError) -> StateObject {
    guard var references = fields["depends_on"]?.arrayValue, references.count <= ListLimit.names else { return fields }
    for (place, reference) in references.enumerated() where !localNames.contains(reference) {
      guard let text = reference.stringValue ?? reference.intValue.map({ "\($0)" }) else { continue }
      if let id = try await id(of: text) { references[place] = StateValue(id.description) }
    }
    return fields.setting("depends_on", to: .array(references))
  }

  /// The same for all tasks of a plan.
  package func resolvingDependencies(ofPlan tasks: [StateValue]) async throws(SwarmError) -> [StateValue] {
    let names = Set(tasks.compactMap { $0["name"] })
    var resolved = tasks
    for (place, task) in tasks.enumerated() {
      guard let fields = task.objectValue else { continue }
      resolved[place] = .object(try await resolvingDependencies(of: fields, localNames: names))
    }
    return resolved
  }

  /// Replaces the task IDs in a message with the tasks' numbers. IDs of unknown tasks and lease tokens stay.
  package func shortening(_ message: String) async -> String {
    var words = message.split(separator: " ", omittingEmptySubsequences: false)
    for (place, word) in words.enumerated().filter({ $0.element.utf8.count >= 18 }).prefix(10) {
      let text = word.last.map(",:;".contains) == true ? word.dropLast() : word
      guard let id = TaskID(String(text)), let number = try? await status(of: id)?.record.number else { continue }
      words[place] = "\(number)" + word[text.endIndex...]
    }
    return words.joined(separator: " ")
  }
}

/// The response of the `lookup` route.
package struct TaskLookup: Sendable {
  package let id: TaskID?
  let hasExpired: Bool

  package static let form = JSONRecord<TaskLookup>(.nullable("id", \.id, .task), .mark("expired", \.hasExpired)) {
    TaskLookup(id: $0, hasExpired: $1)
  }
}

extension TaskTable {
  fileprivate func id(of reference: String) throws(SwarmError) -> TaskID? {
    if let id = TaskID(reference) { return id }
    let digits = reference.first == "#" ? reference.dropFirst() : reference[...]
    if digits.allSatisfy({ $0.isASCII && $0.isNumber }) { return Int(digits).flatMap { index.byNumber[$0] } }
    let parts = reference.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
    let named = (index.byName[parts[parts.count - 1]] ?? []).filter {
      parts.count == 1 || tasks[$0]?.specification.plan == parts[0]
    }
    guard named.count > 1 else { return named.first }
    let unfinished = named.filter { tasks[$0]?.state.isSettled == false }
    guard unfinished.count != 1 else { return unfinished.first }
    let numbers = named.sorted().suffix(5).compactMap { summary(of: $0)?.reference }.joined(separator: ", ")
    throw .invalid(
      field: "", "\(named.count) tasks have the name \(StateValue(reference).line); use a number instead: \(numbers)")
  }
}

extension TaskSpecification {
  package static let nameBytes = 100

  /// A short name that can be used in place of the task's ID. It is unique within the task's ``plan``.
  public var name: String? {
    get { tagged[1]?.stringValue }
    set { tagged[1] = newValue.map { StateValue($0) } }
  }

  /// The name of the plan that the task belongs to.
  public var plan: String? {
    get { tagged[2]?.stringValue }
    set { tagged[2] = newValue.map { StateValue($0) } }
  }

  /// Whether a text can name a plan: letters, digits, `.`, `_` and `-`.
  package static func isValidPlanName(_ text: String) -> Bool {
    1...nameBytes ~= text.utf8.count && text.first != "-" && text.first != "."
      && text.utf8.allSatisfy { $0 >= 0x80 || isNameCharacter(Character(Unicode.Scalar($0))) }
  }

  /// Whether a text can name a task. It must not look like a number, an ID or one of the routes below `tasks/`.
  package static func isValidName(_ text: String) -> Bool {
    isValidPlanName(text) && !text.allSatisfy { $0.isASCII && $0.isNumber } && TaskID(text) == nil
      && !["plan", "claim", "complete"].contains(text)
  }

  private static func isNameCharacter(_ character: Character) -> Bool {
    character.isLetter || character.isNumber || "._-".contains(character)
  }

  func checkNames() throws(SwarmError) {
    guard !tagged.isEmpty else { return }
    let form = "must have 1 to \(Self.nameBytes) bytes of letters, digits, '.', '_' and '-'"
    if let plan, !Self.isValidPlanName(plan) { throw .invalid(field: "/plan", form) }
    if let name, !Self.isValidName(name) {
      throw .invalid(field: "/name", "\(form), and cannot be a number, 'plan', 'claim' or 'complete'")
    }
  }
}
