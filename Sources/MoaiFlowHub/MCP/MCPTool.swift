import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// An MCP tool: one of the hub's routes, with a name and a description for a model.
///
/// A tool has the permissions and the errors of its route. Code must not branch on a tool's name. Give the tool a
/// ``handler`` or a property instead.
package struct MCPTool: Sendable {
  struct Argument: Sendable {
    let name: UTF8String
    /// The short schema that models see.
    let schema: StateValue
    /// The full schema, if ``schema`` omits details.
    var whole: StateValue?
    var isRequired = false
    /// Whether an empty string, list or object has a meaning. Otherwise it counts as omitted.
    var keepsEmpty = false

    var required: Argument { Argument(name: name, schema: schema, whole: whole, isRequired: true) }
    var optional: Argument { Argument(name: name, schema: schema, whole: whole) }
    var keepingEmpty: Argument { Argument(name: name, schema: schema, whole: whole, keepsEmpty: true) }
  }

  static let maxBytes = Argument(
    name: "max_bytes", schema: ["type": "integer", "minimum": .int(Int64(MCPTool.byteRange.lowerBound))])

  /// The tool's side effects, for its MCP annotations.
  enum Effect: Sendable {
    case reads, adds
    /// Idempotent.
    case replaces
    /// It may overwrite or delete data.
    case destroys
  }

  /// The list in a response that may be truncated.
  struct List: Sendable {
    let field: UTF8String
    let rest: Rest
    /// The fields that every element has, if elements also have a brief form. Nil uses the route's schema.
    var always: Set<UTF8String>?

    /// What happens to elements that do not fit.
    enum Rest: Sendable {
      /// They are omitted. This field of the last element shown is the continuation token.
      case after(UTF8String)
      /// They are omitted. The array has a continuation token for each element.
      case at([StateValue])
      /// They are omitted, and ``MCPTool/whole`` says how to see them.
      case elsewhere
      /// They are omitted.
      case none
      /// The call has consumed them, so each is shortened and none is omitted. The named argument limits their number.
      case taken(UTF8String?)
    }
  }

  package let name: String
  /// Tells a model when to use the tool, what it changes and what it returns.
  let description: String
  let method: HTTPRequest.Method
  /// Relative to the swarm unless it starts with a slash. Braces mark an argument, the agent or a token's task.
  let path: String
  let effect: Effect
  let arguments: [Argument]
  var list: List?
  /// The values of omitted arguments.
  var defaults = StateObject.empty
  /// Whether a write includes the caller's `agent_id`.
  var isSigned = true
  /// The default for `max_bytes`. A write gets less, because the caller knows what it wrote.
  var defaultBytes: Int { effect == .reads || list != nil ? MCPTool.defaultBytes : MCPTool.echoBytes }
  /// The note in a truncated response. For a write it must say that the write succeeded, or the model may repeat it.
  var whole: String?
  /// Whether every agent needs the tool. Claude Code loads these at once, and their responses do not echo their
  /// arguments.
  var isCore = false
  /// The fields that every result has, if some results lack fields that the route's responses have.
  var alwaysReturned: Set<UTF8String>?
  /// Whether responses count the agent's unread messages and open votes.
  var reportsUnread = true
  /// Whether the next call continues from the response's `cursor`, which results therefore have as a `handle`.
  var continuesFromCursor = false
  /// The argument that says how long the call waits.
  var waitArgument: UTF8String = "wait_ms"
  /// What the stdio server must do for the guard's edit reservations.
  package var editEffect: EditEffect?
  /// Rejects arguments with a better message than the general checks would give.
  var precheck: @Sendable (StateValue) throws(WireError) -> Void = { _ in }
  /// May throw ``MCPFailure``, or a `WireError` for an invalid argument.
  var handler: @Sendable (inout MCPToolCall) async throws -> StateObject = { try await $0.send() }

  package enum EditEffect: Sendable { case reservesFiles, endsTask }

  package static func named(_ name: String?) -> MCPTool? { all.first { $0.name == name } }

  var route: Route? {
    RouteTable.hub.match(path.hasPrefix("/") ? path : "\(Route.swarm)/\(path)")?.resource.route(for: method)
  }

  var note: String { whole ?? (effect == .reads ? MCPTool.askAgain : MCPTool.isDone) }

  static let askAgain = "the same call with a larger max_bytes shows more"
  private static let isDone = "everything is done; only this response is truncated"

  /// The default size limit of a response's JSON, in bytes.
  package static let defaultBytes = CatchUpPage.defaultBytes
  private static let echoBytes = 2_048
  /// Milliseconds. A model may think for minutes between two calls.
  static let defaultLease: StateValue = 600_000
  static let byteRange = CatchUpPage.byteRange

  /// The tool's entry in `tools/list`.
  var json: StateValue {
    var properties = WireFields()
    for argument in arguments + [MCPTool.maxBytes] { properties.add(argument.name, argument.schema) }
    // Only the hints that differ from MCP's defaults.
    var annotations = WireFields()
    annotations.add("openWorldHint", false)
    switch effect {
    case .reads: annotations.add("readOnlyHint", true)
    case .adds: annotations.add("destructiveHint", false)
    case .replaces:
      annotations.add("destructiveHint", false)
      annotations.add("idempotentHint", true)
    case .destroys: break
    }
    var tool = WireFields()
    tool.add("name", text: name)
    tool.add("title", text: MCPTool.title(of: name))
    tool.add("description", text: description)
    tool.add("annotations", annotations.json)
    tool.add(
      "inputSchema",
      [
        "type": "object", "properties": properties.json,
        "required": .array(arguments.filter(\.isRequired).map { .string($0.name) }),
        "additionalProperties": false,
      ])
    tool.add("outputSchema", outputSchema)
    // Claude Code shows only the names of other tools until the model searches for them.
    if isCore { tool.add("_meta", ["anthropic/alwaysLoad": true]) }
    return tool.json
  }

  /// The display name: `task_claim` becomes "Task claim".
  static func title(of name: String) -> String {
    name.prefix(1).uppercased() + name.dropFirst().replacing("_", with: " ")
  }
}

extension MCPTool {
  /// The route's response schema. Nested objects list only their required names, to keep the tool list small.
  private var outputSchema: StateValue {
    let longForms: [UTF8String] = continuesFromCursor ? ["token", "cursor"] : ["token"]
    let schema = MCPTool.requiringNames(in: route?.answers.schema ?? [:]) { name in
      !longForms.contains(name) && alwaysReturned?.contains(name) ?? true
    }
    guard case .object(let properties)? = schema["properties"] else { return .object(schema) }
    var outlines = properties.fields.reduce(properties) { $0.setting($1.name, to: outline(of: $1.value)) }
    for name in longForms where properties[name] != nil {
      outlines = outlines.removing(name).setting("handle", to: ["type": "string"])
    }
    return .object(schema.setting("properties", to: .object(outlines)))
  }

  private func outline(of schema: StateValue) -> StateValue {
    var fields = MCPTool.requiringNames(in: schema) { name in
      // A token becomes a handle, or is hidden if it is another agent's.
      name != "token" && list?.always?.contains(name) ?? true
    }.removing("properties").removing("additionalProperties")
    if let items = fields["items"] { fields = fields.setting("items", to: outline(of: items)) }
    if let either = fields["anyOf"]?.arrayValue {
      fields = fields.setting("anyOf", to: .array(either.map { outline(of: $0) }))
    }
    return .object(fields)
  }

  /// Removes the fields that ``MCPBudget`` may truncate from `required`.
  private static func requiringNames(
    in schema: StateValue, where isThere: (UTF8String) -> Bool = { _ in true }
  ) -> StateObject {
    let fields = schema.objectValue ?? .empty
    guard let required = fields["required"]?.arrayValue else { return fields }
    let names = required.filter { name in
      guard case .string(let name) = name, !MCPBudget.free.contains(name), isThere(name) else { return false }
      let property = fields["properties"]?[name.string]
      let types = [property] + (property?["anyOf"]?.arrayValue ?? [])
      return !types.contains { $0?["type"] == "object" || $0?["type"] == "array" || $0 == JSONSchema.anything }
    }
    return names.isEmpty ? fields.removing("required") : fields.setting("required", to: .array(names))
  }
}
