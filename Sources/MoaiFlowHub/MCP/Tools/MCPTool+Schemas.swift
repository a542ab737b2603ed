import MoaiCRDT
import MoaiFlow

/// Builders for the arguments of tools.
///
/// Describe an argument only if its name and type leave a question open. Each word uses up every model's context.
extension MCPTool {
  /// The arguments of a tool that returns a list in pages.
  static let paging = [number("limit"), text("after", about: "The \"next\" value of the previous page.")]

  /// The `wait_ms` of a tool that returns at once by default.
  static func waitTime(for awaited: String) -> Argument {
    number("wait_ms", about: "How long to wait for \(awaited). Maximum: \(longestWait) ms.")
  }

  static func text(_ name: UTF8String, about: String? = nil) -> Argument { field(name, "string", about) }
  static func number(_ name: UTF8String, about: String? = nil) -> Argument { field(name, "integer", about) }
  static func flag(_ name: UTF8String, about: String) -> Argument { field(name, "boolean", about) }
  static func object(_ name: UTF8String, about: String) -> Argument { field(name, "object", about) }

  static func text(_ name: UTF8String, _ words: [String]) -> Argument {
    Argument(name: name, schema: ["type": "string", "enum": .array(words.map { StateValue($0) })])
  }

  static func texts(_ name: UTF8String, about: String) -> Argument {
    list(name, ["type": "string"]).described(as: about)
  }

  /// A revision. A cursor is accepted too, but the schema omits that, because Gemini clients reject a list of types.
  static func revision(_ name: UTF8String, about: String) -> Argument { field(name, "integer", about) }

  /// A cursor from a response. A revision is accepted too, which the schema also omits.
  static func cursor(_ name: UTF8String) -> Argument {
    Argument(name: name, schema: ["type": "string"], whole: JSONSchema.Field.reference(name.string).schema)
  }

  /// Any JSON value. The types are listed, because some clients send untyped arguments as strings. They are nested,
  /// because Gemini and its schema converters accept `anyOf` only as one schema or null, with no sibling keywords.
  /// A description would be such a keyword, so explain these arguments in the tool's description.
  static func any(_ name: UTF8String) -> Argument {
    func orNull(_ types: [StateValue]) -> StateValue { [["anyOf": .array(types)], ["type": "null"]] }
    let plain: [StateValue] = [["type": "object"], ["type": "string"], ["type": "number"], ["type": "boolean"]]
    let list: StateValue = ["type": "array", "items": ["anyOf": orNull(plain)]]
    return Argument(name: name, schema: ["anyOf": orNull(plain + [list])])
  }

  /// - Parameter whole: the element's full schema. Models see only `element`.
  static func list(_ name: UTF8String, _ element: StateValue, _ whole: StateValue? = nil) -> Argument {
    Argument(
      name: name, schema: ["type": "array", "items": element], whole: whole.map { ["type": "array", "items": $0] })
  }

  /// Writes and checks. Only `state_update` explains their forms, to keep the tool list small.
  static func writes(_ name: UTF8String, about: String) -> Argument {
    list(name, ["type": "object"], JSONSchema.write).described(as: about)
  }

  private static func field(_ name: UTF8String, _ type: StateValue, _ about: String?) -> Argument {
    Argument(name: name, schema: ["type": type]).described(as: about)
  }
}

extension MCPTool.Argument {
  /// The same argument with a description in the schema that models see.
  func described(as text: String?) -> Self {
    guard let text, let fields = schema.objectValue else { return self }
    let schema = StateValue.object(fields.setting("description", to: StateValue(text)))
    return Self(name: name, schema: schema, whole: whole, isRequired: isRequired, keepsEmpty: keepsEmpty)
  }
}
