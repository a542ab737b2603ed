import MoaiCRDT

/// Where a copy's recent appends have ended (`docs/internals/CopyProtocol.md`, "Appending").
struct AppendEnds: Sendable {
  /// Each end is moved past each change.
  private static let limit = 64
  /// The pause after which an append goes to the end of the text again, in milliseconds.
  private static let pause: Int64 = 10_000

  private var ends: [(step: DocumentChange, time: Int64)] = []

  var isEmpty: Bool { ends.isEmpty }

  func offset(in path: DocumentPath) -> Int? { ends.last { $0.step.path == path }?.step.offset }

  mutating func note(_ append: DocumentChange, at time: Int64) {
    if let end = append.end { ends = ends.suffix(Self.limit - 1) + [(end, time)] }
  }

  mutating func expire(at time: Int64) { ends.removeAll { time - $0.time >= Self.pause } }

  /// Follows a change of the shown value. The copy's own steps end the runs in their texts.
  mutating func follow(_ steps: [DocumentChange], isOwn: Bool) {
    ends = ends.compactMap { end, time in
      guard let moved = end.following(steps), !isOwn || !steps.contains(where: { $0.path == moved.path }) else {
        return nil
      }
      return (moved, time)
    }
  }
}

extension CopyValue {
  /// Appends to the text at a path, which has an index for each item.
  mutating func append(_ text: UTF8String, to path: DocumentPath, rules: EditRules, startsRun: Bool) throws(SwarmError)
  {
    let old = shown() ?? [:]
    guard text.count > 0, let target = try? EditTarget(path, in: old) else { return }
    let end = startsRun ? nil : appendEnds.offset(in: path)
    let splice = TextSplice(offset: end ?? target.value?.text?.count ?? 0, old: "", new: text)
    guard let longer = [splice].applied(to: target.value?.text ?? "") else {
      // The text has changed without steps, because a preview did not fit.
      return try append(text, to: path, rules: rules, startsRun: true)
    }
    let new = target.replacing(with: .string(longer), in: old) ?? old
    let step = DocumentChange(splice, at: path)
    try addPatch(to: new, exact: target.value?.text == nil ? nil : step, continues: end != nil, rules: rules)
    if pending.last?.followsRejected == false { appendEnds.note(step, at: now) }
  }
}

extension SynchronizedCopy where Value == StateValue {
  /// Appends to the text at a path, such as the next token of a model's response.
  ///
  ///     try await chat.append("Hello", to: "/messages/id=m1/text")
  ///
  /// The edit merges by characters. It continues this copy's previous append to that text, unless 10 seconds have
  /// passed, so agents that stream at once each stay in one piece. An absent or null field counts as empty.
  ///
  /// - Parameters:
  ///   - text: the characters to add.
  ///   - path: a JSON Pointer, in which a segment can select a list's item by its ID.
  ///   - startsRun: whether the text goes to the very end, after what other agents have appended.
  /// - Throws: `.invalid` if the path does not lead to a string, and otherwise as ``edit(_:)`` does.
  @discardableResult
  public func append(_ text: String, to path: String, startsRun: Bool = false) async throws(SwarmError) -> EditHandle {
    let ticket = try await link.submit(id) { (state, _) throws(SwarmError) in
      try state.append(text, to: path, startsRun: startsRun)
    }
    return EditHandle(owner: self, link: link, copy: id, ticket: ticket)
  }
}

extension CopyState {
  mutating func append(_ text: String, to pointer: String, startsRun: Bool) throws(SwarmError) {
    guard value.type == nil else { throw .invalid(field: "", "only a document can append; open it with copy(of:)") }
    guard let named = DocumentPath(pointer) else { throw .invalid(field: "/path", DocumentPath.syntax) }
    let document = shown() ?? [:]
    guard let target = try? EditTarget(named, in: document), target.value != nil || target.parent?.objectValue != nil
    else { throw .invalid(field: "/path", "\(pointer) is not in \(key); another agent may have removed its item") }
    guard target.value?.isNull != false || target.value?.text != nil else {
      throw .invalid(field: "/path", "\(pointer) in \(key) is not a string")
    }
    let segments = zip(named.segments, target.steps).map { segment, step in
      if case .index(let index) = step { UTF8String("\(index)") } else { segment }
    }
    let path = DocumentPath(segments: segments)
    let rules = EditRules([path.withWildcardItems(in: document): .standard(.text)])
    try append(UTF8String(text), to: path, rules: rules, startsRun: startsRun)
  }
}
