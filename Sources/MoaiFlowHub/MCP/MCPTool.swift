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
    /// As models see it, which is short.
    let schema: StateValue
    /// What it takes, to the last field, where the schema does not say it.
    var whole: StateValue?
    var isRequired = false

    /// The same, and it must be given.
    var required: Argument { Argument(name: name, schema: schema, whole: whole, isRequired: true) }
    var optional: Argument { Argument(name: name, schema: schema, whole: whole) }
  }

  static let maxBytes = Argument(
    name: "max_bytes", schema: ["type": "integer", "minimum": .int(Int64(MCPTool.byteRange.lowerBound))])

  /// What a call may do.
  enum Effect: Sendable {
    case reads, adds
    /// Done twice it is as done once.
    case replaces
    /// What was there may be gone.
    case destroys
  }

  /// The list of an answer.
  struct List: Sendable {
    let field: UTF8String
    let rest: Rest
    /// What each element has, if it has a short form, too; nil: what the request's has.
    var always: Set<UTF8String>?

    /// What becomes of elements for which there is no room.
    enum Rest: Sendable {
      /// They are left out; this field of the last one says where to go on.
      case after(UTF8String)
      /// They are left out; for each one there is the place to go on after it.
      case at([StateValue])
      /// They are left out, and ``MCPTool/whole`` says what shows them.
      case elsewhere
      /// They are left out.
      case none
      /// Whoever calls has taken them, or gone past them, so that he must see each. The argument, if there is one, says how many.
      case taken(UTF8String?)
    }
  }

  package let name: String
  /// When to use it, what it changes, what comes back.
  let description: String
  let method: HTTPRequest.Method
  /// Below the swarm, unless it begins with a slash; segments in braces are arguments, the agent itself, or the task of a token.
  let path: String
  let effect: Effect
  let arguments: [Argument]
  var list: List?
  /// What the request has where the call says nothing.
  var defaults = StateObject.empty
  /// Whether the request says who asks.
  var isSigned = true
  /// Bytes of the answer's JSON, if the call does not say. Who writes knows what; he needs little of it back.
  var defaultBytes: Int { effect == .reads || list != nil ? MCPTool.defaultBytes : MCPTool.echoBytes }
  /// What shows that for which the answer had no room. Of a call that has done something it says so, since a second one would do it again.
  var whole: String?
  /// Whether every agent needs the tool. Claude Code loads these at once, and their responses do not echo their arguments.
  var isCore = false
  /// Whether responses count the agent's unread messages and open votes.
  var reportsUnread = true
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
  private static let isDone = "all of it is done; only this answer is cut"

  /// Bytes of an answer's JSON, if the call does not say.
  package static let defaultBytes = CatchUpPage.defaultBytes
  private static let echoBytes = 2_048
  /// Milliseconds. A model may think for minutes between two calls.
  static let defaultLease: StateValue = 600_000
  static let byteRange = CatchUpPage.byteRange

  /// As `tools/list` has it.
  var json: StateValue {
    var properties = WireFields()
    for argument in arguments + [MCPTool.maxBytes] { properties.add(argument.name, argument.schema) }
    // Only what differs from what a client takes for granted.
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
    // Claude Code shows of the others only their names, until it looks for them.
    if isCore { tool.add("_meta", ["anthropic/alwaysLoad": true]) }
    return tool.json
  }

  /// A name for people: `task_claim` is "Task claim".
  static func title(of name: String) -> String {
    name.prefix(1).uppercased() + name.dropFirst().replacing("_", with: " ")
  }
}

extension MCPTool {
  /// That of the request's answer; of what is nested in it only the names that must be there, for a list of tools is to be short.
  private var outputSchema: StateValue {
    let schema = MCPTool.requiringNames(in: route?.answers.schema ?? [:])
    guard case .object(let properties)? = schema["properties"] else { return .object(schema) }
    let outlines = properties.fields.reduce(properties) { $0.setting($1.name, to: outline(of: $1.value)) }
    return .object(schema.setting("properties", to: .object(outlines)))
  }

  private func outline(of schema: StateValue) -> StateValue {
    var fields = MCPTool.requiringNames(in: schema) { name in
      // Nobody is shown another agent's token.
      name != "token" && list?.always?.contains(name) ?? true
    }.removing("properties").removing("additionalProperties")
    if let items = fields["items"] { fields = fields.setting("items", to: outline(of: items)) }
    if let either = fields["anyOf"]?.arrayValue {
      fields = fields.setting("anyOf", to: .array(either.map { outline(of: $0) }))
    }
    return .object(fields)
  }

  /// Without those fields among the required ones that may be made short (``MCPBudget``).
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
