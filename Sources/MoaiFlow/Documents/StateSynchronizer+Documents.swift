import MoaiCRDT

// Documents: writes that never replace or remove anything that their author had not seen.
extension StateSynchronizer {
  /// Merges a whole value with what other agents have written since its base.
  ///
  ///     guard let plan = try await ann.state.read("plan") else { return }
  ///     let result = try await ann.state.merge("plan", revised(plan.value), base: plan.base)
  ///
  /// An object in a new key becomes a map, and any other value a register.
  ///
  /// - Parameters:
  ///   - key: the document's key.
  ///   - value: the whole document, with your changes.
  ///   - base: the base of your last read or write of the key. Nil if you have not seen the key.
  ///   - prefer: the side that wins each conflict. If nil, a conflict refuses the write.
  ///   - id: makes a retry safe, because a command with the same ID is applied once.
  /// - Throws: `.refused(.document(.conflict))`. Nothing is written then, and you can settle the write with
  ///   ``settle(_:_:withFollowers:id:)``.
  @discardableResult
  public func merge(
    _ key: String, _ value: StateValue, base: DocumentBase?, prefer: MergeConflict.Side? = nil, id: CommandID? = nil
  ) async throws(SwarmError) -> KeyResult {
    try await write(key, DocumentWrite(.value(value), base: base, merge: DocumentMerge(prefer: prefer)), id: id)
  }

  /// Applies operations at paths, all or none.
  ///
  ///     try await ann.state.edit("plan", [.append("started", to: "/log"), .increment("/calls")])
  ///
  /// - Throws: `.refused(.document(.conflict))`, as ``merge(_:_:base:prefer:id:)`` does.
  @discardableResult
  public func edit(
    _ key: String, _ edits: [DocumentEdit], base: DocumentBase? = nil, prefer: MergeConflict.Side? = nil,
    id: CommandID? = nil
  ) async throws(SwarmError) -> KeyResult {
    try await write(key, DocumentWrite(.edits(edits), base: base, merge: DocumentMerge(prefer: prefer)), id: id)
  }

  private func write(_ key: String, _ document: DocumentWrite, id: CommandID?) async throws(SwarmError) -> KeyResult {
    try await perform([WriteRequest(try StateKey(checking: key), document: document)], id: id)[0]
  }
}

/// The part of a document at one path.
public struct DocumentPart: Sendable, Hashable {
  public let value: StateValue
  /// The base for edits at or below the path.
  public let base: DocumentBase
  /// The revision of the key.
  public let revision: Revision

  fileprivate static let form = JSONRecord<DocumentPart>(
    .field("value", \.value, .anything), .field("base", \.base, .base), .field("revision", \.revision, .integer)
  ) { DocumentPart(value: $0, base: $1, revision: $2) }
}

extension StateReading {
  /// Nil if the value has nothing at the path.
  package func part(at path: DocumentPath) -> DocumentPart? {
    value[path: path].map { DocumentPart(value: $0, base: base(of: path), revision: revision) }
  }

  /// The section of the text at a path, with a base that covers only that section.
  package func section(_ name: String, at path: DocumentPath) throws(TextSections.LookupFailure) -> DocumentPart {
    let text = TextSections(value[path: path]?.text ?? "", for: name)
    let section = try text.section(named: name)
    return DocumentPart(
      value: .string(text.text(of: section)), base: base(of: path.scope(of: section)), revision: revision)
  }
}

extension TextSections.LookupFailure {
  /// The problem, and the names to choose from.
  package func problem(with name: String) -> String {
    let list = StateValue.array(names.map { StateValue($0) })
    return isAmbiguous
      ? "several sections are named \(StateValue(name)); use one of \(list)"
      : "there is no section \(StateValue(name)); the text has \(list)"
  }
}

extension StateAccess {
  /// Reads one part of a value. Returns nil if the key or the part is absent.
  public func read(_ key: String, path: String) async throws(SwarmError) -> DocumentPart? {
    let name = try StateKey(checking: key)
    let place = try DocumentPath(checking: path)
    let operation = SwarmOperation<DocumentPart?>(
      runLocally: { swarm throws(SwarmError) in try await swarm.reading(of: name, at: nil)?.part(at: place) },
      request: { .get("state", key, query: [("path", path)]) },
      decode: { .init(value: try DocumentPart.form.read($0)) }, timeout: .zero, isCancellable: false)
    return try await connection.run(operation.nilIfNotFound())
  }

  /// Reads one section of a Markdown text, with its heading and subsections. Returns nil if it is absent.
  ///
  /// - Parameters:
  ///   - key: the document's key.
  ///   - section: a heading, such as "Setup", "## Setup" or "Install > Setup".
  ///   - path: the text's place in the document.
  /// - Throws: `.invalid` if several sections have that name.
  public func read(_ key: String, section: String, path: String = "") async throws(SwarmError) -> DocumentPart? {
    let name = try StateKey(checking: key)
    let place = try DocumentPath(checking: path)
    let operation = SwarmOperation<DocumentPart?>(
      runLocally: { swarm throws(SwarmError) in
        guard let reading = try await swarm.reading(of: name, at: nil) else { return nil }
        do throws(TextSections.LookupFailure) { return try reading.section(section, at: place) } catch {
          guard error.isAmbiguous else { return nil }
          throw .invalid(field: "/section", error.problem(with: section))
        }
      },
      request: { .get("state", key, query: [("path", path), ("section", section)]) },
      decode: { .init(value: try DocumentPart.form.read($0)) }, timeout: .zero, isCancellable: false)
    return try await connection.run(operation.nilIfNotFound())
  }
}
