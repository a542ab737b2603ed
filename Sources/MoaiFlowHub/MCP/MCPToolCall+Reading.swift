import MoaiCRDT
import MoaiFlow

// The handler of `state_get`.
extension MCPToolCall {
  /// The bytes of a response that are not its value.
  private static let frameBytes = 700
  /// The most fields in the outline of an object that is too large to show.
  private static let outlineLimit = 40

  mutating func getState() async throws -> StateObject {
    if take("schema") == true { return try await getSchema() }
    // Some models fill in every argument, so an empty one gives way to the other.
    if arguments["field"] == "", arguments["path"] != nil { _ = take("field") }
    if arguments["field"] != nil, arguments["path"] == "" { _ = take("path") }
    if let name = take("field")?.stringValue { return try await getField(name) }
    let start = try fields.optionalInteger("start", in: 0...Int64(Int32.max)).map(Int.init)
    _ = take("start")
    let isSection = arguments["section"] != nil
    // Without these arguments, the response is one JSON block with the value in it.
    let isPart = arguments["path"] != nil || isSection || start != nil
    var reading = try await send()
    let value = reading["value"] ?? .null
    let room = budget.bytes - MCPToolCall.frameBytes
    let fits = value.visible.encodedSize <= room
    if start == nil, fits {
      if reading["path"] ?? "" == "", arguments["at"] == nil, !isSection, await noteShown(reading, on: .read) != nil {
        // The field `strategy` describes only writes without a base.
        reading = reading.setting("merges", to: true)
      }
      if isPart, value.stringValue?.utf8.contains(UInt8(ascii: "\n")) == true { plainText = "value" }
      return reading
    }
    // The model does not see the whole value, so it gets at most a base for edits.
    let base = reading["base"]?.stringValue.flatMap { DocumentBase($0) }
    reading = reading.removing("base")
    if let object = value.objectValue {
      guard start == nil else { throw WireError(argument: "start", "applies to a text or a list; give its path") }
      reading = reading.setting("outline", to: MCPToolCall.outline(of: object))
      budget.whole = "too large to show. Pass path to read one part; outline has the bytes of each field"
    } else if isPart {
      return try page(of: value, from: start, in: reading, room: room)
    } else {
      let headings = value.text.map { TextSections($0).headings } ?? []
      if !headings.isEmpty { reading = reading.setting("sections", to: .array(headings.map { StateValue($0) })) }
      budget.whole = #"too large to show. Pass path "" to read it in parts, or a larger max_bytes"#
    }
    if let text = base?.truncated?.text { reading = reading.setting("base", to: StateValue(text)) }
    return reading
  }

  /// The schema and the merge rules of the key's policy. The key need not exist.
  private mutating func getSchema() async throws -> StateObject {
    try allowOnly(["state_key"], because: "cannot be combined with schema")
    let key = try StateKey(try fields.text("state_key").string)
    let policy = try await backend.swarm.settings().settings.policy(for: key)
    budget.whole = "too large to show. Pass a larger max_bytes"
    let response = StateObject.empty.setting("state_key", to: .string(key.name))
      .setting("schema", to: policy?.schema?.json ?? .null)
    guard let rules = policy?.merge, !rules.isEmpty else { return response }
    return response.setting("merge", to: rules.json)
  }

  private mutating func getField(_ name: String) async throws -> StateObject {
    try allowOnly(["state_key", "at"], because: "cannot be combined with field")
    let reading = try await send().removing("base")
    guard let value = reading["value"]?.objectValue else {
      throw MCPFailure(
        code: "type_mismatch", detail: "the value has no fields; omit the field argument", hasNextStep: true)
    }
    if let field = value[UTF8String(name)] { return reading.setting("value", to: field) }
    let names = value.fields.prefix(50).map(\.name.string).joined(separator: ", ")
    throw MCPFailure(
      code: "unknown_key", detail: "the value has no field \(name); its fields are \(names)", hasNextStep: true)
  }

  /// As many lines or items as fit. A part gives no base, because its reader has not seen the rest.
  private mutating func page(of value: StateValue, from start: Int?, in reading: StateObject, room: Int)
    throws(WireError) -> StateObject
  {
    let lines = value.stringValue.map { UTF8String($0).lines.map(StateValue.string) }
    guard let elements = lines ?? value.arrayValue else {
      throw WireError(argument: "start", "applies to a text or a list, not to \(value.kindName)")
    }
    // Lines count from 1, as in an editor, and items from 0, as in a path.
    let offset = lines == nil ? 0 : 1
    let first = min(max(0, (start ?? 0) - offset), elements.count)
    var end = first
    var bytes = 0
    while end < elements.count {
      bytes += elements[end].visible.encodedSize + (lines == nil ? 1 : -2)
      guard bytes <= room || end == first else { break }
      end += 1
    }
    let shown = elements[first..<end]
    var page = reading.removing("value").setting("start", to: StateValue(first + offset))
    page = page.setting(lines == nil ? "item_count" : "line_count", to: StateValue(elements.count))
    if end < elements.count { page = page.setting("next_start", to: StateValue(end + offset)) }
    if lines == nil { return page.setting("part", to: .array(Array(shown))) }
    plainText = "part"
    return page.setting("part", to: StateValue(shown.compactMap(\.stringValue).joined()))
  }

  private static func outline(of object: StateObject) -> StateValue {
    let sizes = object.fields.map { StateObject.Field($0.name, StateValue($0.value.encodedSize)) }
    let largest = sizes.filter { $0.name.count <= 100 }.sorted { $0.value > $1.value }.prefix(outlineLimit)
    return .object(StateObject(ascending: largest.sorted { $0.name < $1.name }))
  }
}
