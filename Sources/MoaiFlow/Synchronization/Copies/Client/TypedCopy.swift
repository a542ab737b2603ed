import MoaiCRDT

#if canImport(FoundationEssentials)
  import FoundationEssentials
#else
  import Foundation
#endif

/// A synchronized copy of a document that you read and edit as a `Codable` type.
///
///     let report = try await alice.state.copy(of: "report", initial: Report())
///     try await report.edit { $0.findings.append("The cache is cold.") }
///     try await report.close()
///
/// An edit sends only what it changed, so fields that the type does not know survive. A `Date` is an RFC 3339 string.
public struct TypedCopy<Value: Codable & Sendable>: Sendable {
  /// The untyped copy, for its changes and callbacks, and for repairing a value that does not fit the type.
  public let document: SynchronizedCopy<StateValue>
  private let initial: Value

  fileprivate init(_ document: SynchronizedCopy<StateValue>, initial: Value) {
    self.document = document
    self.initial = initial
  }

  /// The swarm's last known value with this copy's unsent edits, or the initial value if the key is absent.
  ///
  /// - Throws: `.invalid` with the path, if the document does not fit the type. The copy keeps working.
  public var value: Value {
    get async throws(SwarmError) { try read(try await document.value) }
  }

  /// Changes the value, as ``SynchronizedCopy/edit(_:)`` does.
  ///
  /// - Throws: `.invalid` if the document does not fit the type, or the result is not JSON. Nothing is sent then.
  public func edit(_ body: @Sendable (inout Value) -> Void) async throws(SwarmError) {
    try await document.link.edit(document.id) { (state, _) throws(SwarmError) in
      let stored = state.shown() ?? [:]
      var value = try read(stored)
      let old = try StateValue(encoding: value)
      body(&value)
      let new = try StateValue(encoding: value)
      try state.edit(to: stored == [:] ? new : TypedEdit.carry(from: old, to: new, into: stored) ?? new)
    }
  }

  /// See ``SynchronizedCopy/flush()``.
  public func flush() async throws { try await document.flush() }

  /// See ``SynchronizedCopy/close()``.
  public func close() async throws { try await document.close() }

  private func read(_ stored: StateValue) throws(SwarmError) -> Value {
    do { return try stored.decoded() } catch {
      guard stored == [:] else { throw error }
      return initial
    }
  }
}

extension StateSynchronizer {
  /// Opens a typed copy of a document, and creates the key with the initial value if it is absent.
  ///
  /// If several agents open the key at once, exactly one of them creates it.
  public func copy<Value: Codable & Sendable>(of key: String, initial: Value) async throws(SwarmError)
    -> TypedCopy<Value>
  {
    if try await read(key) == nil {
      let write = WriteRequest(
        try StateKey(checking: key), document: DocumentWrite(.value(try StateValue(encoding: initial))),
        ifRevision: .revision(0))
      do throws(SwarmError) { _ = try await perform([write], id: nil) } catch {
        guard case .refused(.state(.conditionFailed)) = error else { throw error }
      }
    }
    return TypedCopy(try await copy(of: key), initial: initial)
  }
}

extension StateValue {
  fileprivate init(encoding value: some Encodable) throws(SwarmError) {
    let encoder = JSONEncoder()
    encoder.dateEncodingStrategy = .custom { date, encoder in
      var container = encoder.singleValueContainer()
      // The format truncates, which would lose a millisecond in each round trip.
      try container.encode(Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(date + 0.0005))
    }
    do { self = try JSONParser().parse(Array(try encoder.encode(value))) } catch {
      throw .invalid(field: "", "the value cannot be stored as JSON: \(error)")
    }
  }

  fileprivate func decoded<Value: Decodable>() throws(SwarmError) -> Value {
    let decoder = JSONDecoder()
    decoder.dateDecodingStrategy = .custom { decoder in
      let container = try decoder.singleValueContainer()
      let text = try container.decode(String.self)
      // A time without an offset counts as UTC.
      for text in [text, text + "Z"] {
        for hasFraction in [true, false] {
          if let date = try? Date.ISO8601FormatStyle(includingFractionalSeconds: hasFraction).parse(text) {
            return date
          }
        }
      }
      throw DecodingError.dataCorruptedError(in: container, debugDescription: "Expected an RFC 3339 time.")
    }
    do { return try decoder.decode(Value.self, from: Data(description.utf8)) } catch {
      let (keys, problem) = StateValue.explain(error)
      let path = keys.reduce(JSONPointer.root) { $0.appending($1.intValue.map(String.init) ?? $1.stringValue) }
      throw .invalid(field: path.text, "the document does not fit \(Value.self). \(problem)")
    }
  }

  private static func explain(_ error: any Error) -> (keys: [any CodingKey], problem: String) {
    switch error as? DecodingError {
    case .keyNotFound(let key, let context)?: (context.codingPath + [key], "The field is missing.")
    case .typeMismatch(_, let context)?, .valueNotFound(_, let context)?, .dataCorrupted(let context)?:
      (context.codingPath, context.debugDescription)
    default: ([], "\(error)")
    }
  }
}
