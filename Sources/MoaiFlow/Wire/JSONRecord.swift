package import MoaiCRDT

/// How a value stands in JSON: what writes it, what reads it, and what describes it to others.
package struct JSONForm<Value: Sendable>: Sendable {
  /// A JSON Schema.
  package let schema: StateValue
  let write: @Sendable (Value) -> StateValue
  let read: @Sendable (StateValue, JSONPointer) throws(WireError) -> Value
  /// Whether null is one of its values; else a field that is null is as good as none.
  var hasNull = false
}

/// An object in JSON whose fields stand in the code once. The writer, the readers, the names that a request may use and the schemas of
/// the hub's OpenAPI document follow from them.
///
/// Readings, changes, operations, writes and their results have writers by hand, because a hub writes a hundred thousand of them a second.
package struct JSONRecord<Value: Sendable>: Sendable {
  /// What an answer has.
  package private(set) var answered: [JSONSchema.Field]
  /// What a request may have.
  package private(set) var asked: [JSONSchema.Field]
  private var writers: [@Sendable (Value, inout WireFields) -> Void]
  /// Reads the members that the initializer was given.
  private let make: @Sendable (WireObject) throws(WireError) -> Value
  /// Reads the members that ``adding(_:_:)`` added.
  private var assignments: [Assignment] = []

  /// Swift 6.3 crashes on an array of bare closures of this type.
  private struct Assignment: Sendable {
    let run: @Sendable (inout Value, WireObject) throws(WireError) -> Void
  }

  /// - Parameter make: makes the value of its members, in their order.
  package init<each Part: Sendable>(
    _ members: repeat JSONMember<Value, each Part>, make: @escaping @Sendable (repeat each Part) -> Value
  ) {
    var answered: [JSONSchema.Field] = []
    var asked: [JSONSchema.Field] = []
    var writers: [@Sendable (Value, inout WireFields) -> Void] = []
    for member in repeat each members {
      answered += member.answered
      asked += member.asked
      writers.append(member.write)
    }
    self.answered = answered
    self.asked = asked
    self.writers = writers
    self.make = { object throws(WireError) in make(repeat try (each members).read(object)) }
  }

  /// Reads an object. It ignores unknown fields, because a request that has any was rejected earlier.
  package func read(_ object: WireObject) throws(WireError) -> Value {
    var value = try make(object)
    for assignment in assignments { try assignment.run(&value, object) }
    return value
  }

  /// Reads a stored document.
  package func read(json: StateValue) throws(WireError) -> Value { try form.read(json, .root) }

  fileprivate func write(_ value: Value, _ fields: inout WireFields) {
    for write in writers { write(value, &fields) }
  }

  package var names: Set<UTF8String> { Set(asked.map { UTF8String($0.name) }) }

  package func json(of value: Value) -> StateValue { fields(of: value).json }

  /// The same, for callers that add fields.
  package func fields(of value: Value) -> WireFields {
    var fields = WireFields(room: answered.count)
    write(value, &fields)
    return fields
  }

  /// The object as a value of a field.
  package var form: JSONForm<Value> {
    JSONForm(
      schema: JSONSchema.open(answered), write: json,
      read: { json, place throws(WireError) in try read(try WireObject(answer: json, at: place)) })
  }
}

extension WireObject {
  package func required<Value>(_ name: String, as form: JSONForm<Value>) throws(WireError) -> Value {
    try form.read(try required(name), place.appending(name))
  }
}

extension JSONRecord {
  /// The record with one more member, which reading assigns to a property. Prefer this to a long positional initializer.
  package func adding<Part>(
    _ part: any WritableKeyPath<Value, Part> & Sendable,
    _ member: (@escaping @Sendable (Value) -> Part) -> JSONMember<Value, Part>
  ) -> JSONRecord {
    let member = member { $0[keyPath: part] }
    var record = self
    record.answered += member.answered
    record.asked += member.asked
    record.writers.append(member.write)
    record.assignments.append(
      Assignment { value, object throws(WireError) in value[keyPath: part] = try member.read(object) })
    return record
  }
}

/// One or several fields of a record, and the part of the value that they hold.
///
/// Pass the part as a key path literal. The compiler turns it into a function, which is much faster than a `KeyPath`.
package struct JSONMember<Record: Sendable, Part: Sendable>: Sendable {
  let answered: [JSONSchema.Field]
  let asked: [JSONSchema.Field]
  let write: @Sendable (Record, inout WireFields) -> Void
  let read: @Sendable (WireObject) throws(WireError) -> Part
}

extension JSONMember {
  /// Always there.
  package static func field(
    _ name: String, _ part: @escaping @Sendable (Record) -> Part, _ form: JSONForm<Part>
  ) -> JSONMember {
    let described = JSONSchema.Field(name: name, schema: form.schema, isRequired: true)
    let key = UTF8String(name)
    return JSONMember(
      answered: [described], asked: [described],
      write: { record, fields in fields.add(key, form.write(part(record))) },
      read: { object throws(WireError) in try form.read(try object.required(name), object.place.appending(name)) })
  }

  /// Always in an answer; a request may leave it out.
  package static func field(
    _ name: String, _ part: @escaping @Sendable (Record) -> Part, _ form: JSONForm<Part>, else usual: Part
  ) -> JSONMember {
    let needed = field(name, part, form)
    return JSONMember(
      answered: needed.answered, asked: [JSONSchema.Field(name: name, schema: form.schema)], write: needed.write,
      read: { object throws(WireError) in object.optional(name) == nil ? usual : try needed.read(object) })
  }

  /// Left out where there is none.
  package static func optional<Given>(
    _ name: String, _ part: @escaping @Sendable (Record) -> Given?, _ form: JSONForm<Given>
  ) -> JSONMember where Part == Given? {
    let described = JSONSchema.Field(name: name, schema: form.schema)
    let key = UTF8String(name)
    return JSONMember(
      answered: [described], asked: [described],
      write: { record, fields in fields.add(key, part(record).map { form.write($0) }) },
      read: { object throws(WireError) in
        guard let value = object.object[name], form.hasNull || !value.isNull else { return nil }
        return try form.read(value, object.place.appending(name))
      })
  }

  /// Left out unless it is true.
  static func mark(_ name: String, _ part: @escaping @Sendable (Record) -> Bool) -> JSONMember where Part == Bool {
    let described = JSONSchema.Field.flag(name)
    let key = UTF8String(name)
    return JSONMember(
      answered: [described], asked: [described],
      write: { record, fields in if part(record) { fields.add(key, true) } },
      read: { object throws(WireError) in try object.flag(name) })
  }

  /// Null where there is none.
  package static func nullable<Given>(
    _ name: String, _ part: @escaping @Sendable (Record) -> Given?, _ form: JSONForm<Given>
  ) -> JSONMember where Part == Given? {
    let given = optional(name, part, form)
    let described = JSONSchema.Field(name: name, schema: form.schema).orNull
    let key = UTF8String(name)
    return JSONMember(
      answered: [described.required], asked: [described],
      write: { record, fields in fields.add(key, part(record).map { form.write($0) } ?? .null) },
      read: given.read)
  }

  /// Left out where it is empty.
  package static func some<Element>(
    _ name: String, _ part: @escaping @Sendable (Record) -> [Element], _ form: JSONForm<Element>
  ) -> JSONMember where Part == [Element] {
    some(name, part, list: .list(form))
  }

  package static func some<Element>(
    _ name: String, _ part: @escaping @Sendable (Record) -> [Element], list: JSONForm<[Element]>
  ) -> JSONMember where Part == [Element] {
    let whole = field(name, part, list, else: [])
    return JSONMember(
      answered: whole.asked, asked: whole.asked,
      write: { record, fields in if !part(record).isEmpty { whole.write(record, &fields) } }, read: whole.read)
  }

  /// `timestamp`, and `logical` where it is not 0 (rule §1.5).
  static func timestamp(_ part: @escaping @Sendable (Record) -> Timestamp) -> JSONMember where Part == Timestamp {
    let fields: [JSONSchema.Field] = [.timestamp, .logical]
    return JSONMember(
      answered: fields, asked: fields, write: { $1.add(part($0)) },
      read: { object throws(WireError) in try object.timestamp() })
  }

  /// `deleted`, or the `delta` that turns the value before into the value after.
  static func content(
    _ part: @escaping @Sendable (Record) -> StateChange.Content
  ) -> JSONMember where Part == StateChange.Content {
    let fields = StateChange.Content.answered
    return JSONMember(
      answered: fields, asked: fields, write: { $1.add(part($0)) },
      read: { object throws(WireError) in try object.changeContent() })
  }

  /// The fields of another record, among those of this one.
  package static func all(of part: @escaping @Sendable (Record) -> Part, _ record: JSONRecord<Part>) -> JSONMember {
    JSONMember(
      answered: record.answered, asked: record.asked,
      write: { value, fields in record.write(part(value), &fields) }, read: record.read)
  }
}

extension JSONMember where Part == Record {
  /// All fields of a shorter record of the same value.
  static func all(_ record: JSONRecord<Record>) -> JSONMember {
    JSONMember(answered: record.answered, asked: record.asked, write: record.write, read: record.read)
  }
}

// MARK: - Forms

extension JSONForm where Value == StateValue {
  static var anything: JSONForm {
    JSONForm(schema: JSONSchema.anything, write: { $0 }, read: { json, _ throws(WireError) in json }, hasNull: true)
  }

  static var anythingButNull: JSONForm {
    JSONForm(schema: JSONSchema.anything, write: { $0 }, read: { json, _ throws(WireError) in json })
  }
}

extension JSONForm where Value == StateObject {
  package static var object: JSONForm {
    JSONForm(schema: ["type": "object"], write: { .object($0) }) { json, place throws(WireError) in
      guard case .object(let object) = json else { throw WireError(place, "must be an object, not \(json.kindName)") }
      return object
    }
  }
}

extension JSONForm where Value == Bool {
  package static var flag: JSONForm {
    JSONForm(schema: ["type": "boolean"], write: { .bool($0) }) { json, place throws(WireError) in
      guard case .bool(let flag) = json else { throw WireError(place, "must be true or false, not \(json.kindName)") }
      return flag
    }
  }
}

extension JSONForm where Value == Double {
  package static var number: JSONForm {
    JSONForm(schema: ["type": "number"], write: { .double($0) }) { json, place throws(WireError) in
      switch json {
      case .double(let number): return number
      case .int(let number): return Double(number)
      default: throw WireError(place, "must be a number, not \(json.kindName)")
      }
    }
  }
}

extension JSONForm where Value == [UInt8] {
  static var base64: JSONForm {
    JSONForm(schema: ["type": "string"], write: { StateValue(Base64.text($0)) }) { json, place throws(WireError) in
      guard let bytes = Base64.bytes(try WireObject.text(json, place).string) else {
        throw WireError(place, "must be Base64")
      }
      return bytes
    }
  }
}

extension JSONForm where Value == Int {
  package static var count: JSONForm {
    let integer = JSONForm<Int64>.integer
    return JSONForm(schema: integer.schema, write: { .int(Int64($0)) }) { json, place throws(WireError) in
      Int(clamping: try integer.read(json, place))
    }
  }
}

extension JSONForm where Value == Int64 {
  package static var integer: JSONForm { integer(in: .min ... .max) }

  package static func integer(in range: ClosedRange<Int64>) -> JSONForm {
    JSONForm(schema: ["type": "integer"], write: { .int($0) }) { json, place throws(WireError) in
      guard case .int(let number) = json else { throw WireError(place, "must be an integer, not \(json.kindName)") }
      guard range.contains(number) else {
        throw WireError(place, "must be between \(range.lowerBound) and \(range.upperBound), not \(number)")
      }
      return number
    }
  }

  /// Milliseconds since 1970, as a time.
  package static var instant: JSONForm {
    JSONForm(
      schema: ["type": "string"], write: { StateValue(Timestamp(milliseconds: $0).rfc3339) },
      read: { json, place throws(WireError) in
        guard case .string(let text) = json else {
          throw WireError(place, "must be a time such as \"\(TimestampError.example)\", not \(json.kindName)")
        }
        do { return try Timestamp(rfc3339: text.string).milliseconds } catch {
          throw WireError(place, "must be a time: \(error)")
        }
      })
  }
}

extension JSONForm where Value == UTF8String {
  static var text: JSONForm {
    JSONForm(schema: ["type": "string"], write: { .string($0) }, read: WireObject.text)
  }
}

extension JSONForm where Value == String {
  package static var string: JSONForm {
    JSONForm(
      schema: ["type": "string"], write: { StateValue($0) },
      read: { json, place throws(WireError) in try WireObject.text(json, place).string })
  }
}

extension JSONForm where Value == AgentID {
  /// An agent, or one of the names that the system writes as.
  package static var author: JSONForm {
    JSONForm(schema: ["type": "string"], write: { .string($0.name) }) { json, place throws(WireError) in
      let name = try WireObject.text(json, place).string
      do throws(NameError) { return try AgentID(author: name) } catch { throw WireError(place, error.problem) }
    }
  }
}

extension JSONForm where Value == AgentID {
  /// The name of an agent that is none of the reserved ones.
  static var member: JSONForm {
    JSONForm(schema: ["type": "string"], write: { .string($0.name) }) { json, place throws(WireError) in
      let name = try WireObject.text(json, place).string
      do throws(NameError) { return try AgentID(name) } catch { throw WireError(place, error.problem) }
    }
  }
}

extension JSONForm where Value == RevisionReference {
  /// A number, or a cursor.
  static var reference: JSONForm {
    JSONForm(
      schema: ["type": ["integer", "string"]],
      write: {
        switch $0 {
        case .revision(let revision): .int(revision)
        case .cursor(let cursor): StateValue(cursor.description)
        }
      }, read: WireObject.reference)
  }
}

extension JSONForm where Value == StateKey {
  static var key: JSONForm {
    JSONForm(schema: ["type": "string"], write: { .string($0.name) }) { json, place throws(WireError) in
      let name = try WireObject.text(json, place).string
      do throws(NameError) { return try StateKey(name) } catch { throw WireError(place, error.problem) }
    }
  }
}

extension JSONForm where Value == UInt64 {
  static var number: JSONForm {
    let integer = JSONForm<Int64>.integer(in: Int64(0)...Int64.max)
    return JSONForm(schema: integer.schema, write: { .int(Int64(clamping: $0)) }) { json, place throws(WireError) in
      UInt64(try integer.read(json, place))
    }
  }

  /// Sixteen hexadecimal digits.
  static var hash: JSONForm {
    JSONForm(schema: ["type": "string"], write: { StateValue(Epoch($0).description) }) {
      json, place throws(WireError) in
      guard let epoch = Epoch(digits: try WireObject.text(json, place).string.utf8[...]) else {
        throw WireError(place, "must be 16 hexadecimal digits")
      }
      return epoch.rawValue
    }
  }
}

extension JSONForm where Value: CustomStringConvertible {
  /// A value by its description, which `read` takes back.
  ///
  /// - Parameter problem: the error for every other text.
  package static func name(_ problem: String, _ read: @escaping @Sendable (String) -> Value?) -> JSONForm {
    JSONForm(schema: ["type": "string"], write: { StateValue($0.description) }) { json, place throws(WireError) in
      guard let value = read(try WireObject.text(json, place).string) else { throw WireError(place, problem) }
      return value
    }
  }
}

extension JSONForm where Value: RawRepresentable<String> & CaseIterable {
  /// One of a closed list.
  package static var word: JSONForm {
    let words = Value.allCases.map(\.rawValue)
    return JSONForm(
      schema: ["type": "string", "enum": .array(words.map { StateValue($0) })], write: { StateValue($0.rawValue) },
      read: { json, place throws(WireError) in
        guard case .string(let word) = json, let value = Value(rawValue: word.string) else {
          throw WireError(place, "must be one of \(words.joined(separator: ", "))")
        }
        return value
      })
  }
}

extension JSONForm {
  /// Null is a value here, and means that there is none.
  static func orNull<Given>(_ form: JSONForm<Given>) -> JSONForm where Value == Given? {
    JSONForm(
      schema: JSONSchema.orNull(form.schema),
      write: { $0.map { form.write($0) } ?? .null },
      read: { json, place throws(WireError) in json.isNull ? nil : try form.read(json, place) }, hasNull: true)
  }

  package static func list<Element>(_ element: JSONForm<Element>, atMost limit: Int = .max) -> JSONForm
  where Value == [Element] {
    JSONForm(
      schema: ["type": "array", "items": element.schema], write: { .array($0.map { element.write($0) }) },
      read: { json, place throws(WireError) in
        guard case .array(let elements) = json else {
          throw WireError(place, "must be an array, not \(json.kindName)")
        }
        try ListLimit.check(elements, atMost: limit, at: place)
        var values: [Element] = []
        values.reserveCapacity(elements.count)
        for (index, json) in elements.enumerated() { values.append(try element.read(json, place.appending(index))) }
        return values
      })
  }
}
