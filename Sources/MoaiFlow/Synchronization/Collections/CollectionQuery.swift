import MoaiCRDT

/// The rows and fields that a collection shows (`docs/internals/CopyProtocol.md`, "Collections").
package struct CollectionQuery: Sendable, Hashable {
  package enum Source: String, Sendable, CaseIterable {
    case state
    /// The open questions, by their IDs.
    case questions
  }

  private static let fieldLimit = 32
  private static let valueLimit = 100
  private static let byteLimit = 16 << 10

  let source: Source
  let keys: KeyFilter
  /// In ascending order. Nil for whole values.
  private let fields: [UTF8String]?
  /// For each field, an ascending list of the values that it may have.
  private let conditions: StateObject

  /// Reads `source`, `prefix`, `fields` and `where`.
  package init(fields body: WireObject) throws(WireError) {
    source = try body.choice("source", of: Source.self) ?? .state
    keys = KeyFilter(prefix: body.optional("prefix") == nil ? "" : try body.text("prefix").string)
    fields = try body.elements("fields", atMost: Self.fieldLimit).map { elements throws(WireError) in
      Set(try elements.map { element throws(WireError) in try Self.name(element.value, at: element.place) }).sorted()
    }
    let place = body.place.appending("where")
    guard let filter = (body.optional("where") ?? [:]).objectValue, filter.fields.count <= Self.fieldLimit else {
      throw WireError(
        place, "must be an object with at most \(Self.fieldLimit) fields, such as {\"status\": [\"open\"]}")
    }
    conditions = StateObject(
      ascending: try filter.fields.map { field throws(WireError) in
        let place = place.appending(field.name.string)
        guard let values = field.value.arrayValue, values.count <= Self.valueLimit else {
          throw WireError(place, "must be a list of at most \(Self.valueLimit) allowed values, such as [\"open\"]")
        }
        return .init(try Self.name(.string(field.name), at: place), .array(Set(values).sorted()))
      })
    guard wireFields.json.encodedSize <= Self.byteLimit else {
      throw WireError(body.place, "the query must have at most \(Self.byteLimit) bytes")
    }
  }

  init(_ source: Source, prefix: String, fields: [String]?, where conditions: [String: [StateValue]]) throws(SwarmError)
  {
    var json: StateValue = ["source": StateValue(source.rawValue), "prefix": StateValue(prefix)]
    if let fields { json["fields"] = .array(fields.map { StateValue($0) }) }
    json["where"] = .object(conditions.reduce(.empty) { $0.setting(UTF8String($1.key), to: .array($1.value)) })
    do { try self.init(fields: WireObject(answer: json, at: .root)) } catch {
      throw .invalid(field: "\(error.field)", error.problem)
    }
  }

  /// Elsewhere a part is named by a path, which would silently match nothing here.
  private static func name(_ json: StateValue, at place: JSONPointer) throws(WireError) -> UTF8String {
    let name = try WireObject.text(json, place)
    guard name.string.utf8.first != UInt8(ascii: "/") else {
      throw WireError(place, "must name a top-level field, such as \"status\", and not a path")
    }
    return name
  }

  var wireFields: WireFields {
    WireFields([
      "source": StateValue(source.rawValue), "prefix": StateValue(keys.prefix),
      "fields": fields.map { .array($0.map { .string($0) }) }, "where": .object(conditions),
    ])
  }

  /// The row of a value, or null if it does not match. A missing field matches null.
  func row(field: (UTF8String) -> StateValue?, whole: () -> StateValue) -> StateValue {
    let matches = conditions.fields.allSatisfy { $0.value.arrayValue?.contains(field($0.name) ?? .null) == true }
    guard matches else { return .null }
    guard let fields else { return whole() }
    return .object(StateObject(ascending: fields.compactMap { name in field(name).map { .init(name, $0) } }))
  }

  /// What to send after some fields have changed. Nil if the client's row is still right.
  ///
  /// - Parameter changed: nil if any field may have changed.
  func update(after changed: [UTF8String]?, row: () -> StateValue) -> StateValue? {
    guard let changed, !changed.contains(where: { conditions[$0] != nil }) else { return .some(row()) }
    guard changed.contains(where: { fields?.contains($0) ?? true }), case let row = row(), row != .null else {
      return .none
    }
    return row
  }
}

/// A collection that a client opens on its stream.
package struct CollectionOpening: Sendable, Hashable {
  let id: ReplicaID
  let query: CollectionQuery
  /// The position of the client's rows. Nil if it has none.
  let cursor: Cursor?

  package var wireFields: WireFields {
    var fields = query.wireFields
    fields.add("copy_id", JSONForm.copyID.write(id))
    fields.add("cursor", cursor.map(JSONForm.cursor.write))
    return fields
  }
}

extension CollectionOpening {
  package init(fields: WireObject) throws(WireError) {
    id = try JSONForm.copyID.read(try fields.required("copy_id"), fields.place.appending("copy_id"))
    query = try CollectionQuery(fields: fields)
    cursor = try fields.optional("cursor").map { json throws(WireError) in
      try JSONForm.cursor.read(json, fields.place.appending("cursor"))
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let json = try StateValue(from: &reader)
    do { try self.init(fields: WireObject(answer: json, at: .root)) } catch {
      throw reader.failure(.malformed(error.description), "collection")
    }
  }
}

/// Brings collections of one query to a new position.
package struct CollectionUpdate: Sendable {
  var copies: [ReplicaID]
  let cursor: Cursor
  /// Whole rows by their keys. Null removes a row.
  let rows: StateObject
  var isOpening = false
  /// Whether the rows replace all earlier ones.
  var isReset = false

  static let form = JSONRecord<CollectionUpdate>(
    .field("copies", \.copies, .list(.copyID)), .field("cursor", \.cursor, .cursor), .field("rows", \.rows, rowsForm)
  ) { CollectionUpdate(copies: $0, cursor: $1, rows: $2) }
  .adding(\.isOpening) { .mark("opened", $0) }
  .adding(\.isReset) { .mark("reset", $0) }

  private static let rowsForm = JSONForm<StateObject>(schema: ["type": "object"], write: { .object($0) }) {
    json, place throws(WireError) in try WireObject(answer: json, at: place).object
  }
}
