import MoaiCRDT
import MoaiFlow

/// Objects that stand in the bodies of several routes.
extension JSONSchema {
  static let operation: StateValue = closed(
    [
      .text("op", of: ["increment", "add", "remove", "put", "remove_field", "assign"]).required, .number("by"),
      .anything("element"), .text("field"), .anything("value"),
    ],
    forms: [
      form("op", ["increment"], needs: ["by"]), form("op", ["add", "remove"], needs: ["element"]),
      form("op", ["put"], needs: ["field", "value"]), form("op", ["remove_field"], needs: ["field"]),
      form("op", ["assign"], needs: ["value"]),
    ])

  /// What an object needs where a field of it is one of some words.
  private static func form(_ name: UTF8String, _ words: StateValue, needs names: StateValue) -> StateValue {
    ["properties": .object(StateObject.empty.setting(name, to: ["enum": words])), "required": names]
  }

  /// An operation at a path of a document.
  static let edit: StateValue = closed(
    [
      .text("op", of: DocumentEdit.names).required, .text("path"), .anything("value"), .anything("old"), .text("new"),
      .text("from"), .init(name: "by", schema: ["type": ["number", "string"]]),
    ] + boundFields + sectionFields, forms: editForms)

  private static let boundFields = ["min", "max"].map { Field(name: $0, schema: ["type": ["number", "string"]]) }

  private static let sectionFields: [Field] = [.text("section"), .text("before"), .text("after")]

  private static let editForms = [
    form("op", ["set", "append", "insert"], needs: ["value"]), form("op", ["remove"], needs: ["path"]),
    form("op", ["increment"], needs: ["op"]), form("op", ["move"], needs: ["from", "path"]),
    form("op", ["replace_text"], needs: ["old", "new"]), form("op", ["remove"], needs: ["section"]),
    form("op", ["move"], needs: ["section", "before"]), form("op", ["move"], needs: ["section", "after"]),
  ]

  /// An element of an MCP tool's `ops`, which is an operation or an edit.
  static let operationOrEdit: StateValue = closed(
    [
      .text("op").required, .number("by"), .anything("element"), .text("field"), .anything("value"), .text("path"),
      .anything("old"), .text("new"), .text("from"),
    ] + boundFields + sectionFields, forms: (operation[forms]?.arrayValue ?? []) + editForms)

  /// The fields that only a document write has.
  static let documentFields: [Field] =
    [.anything("merge"), .list("edits", of: edit), .anything("base_value"), .flag("keep")] + DocumentMerge.form.asked

  static let message: StateValue = closed(OutgoingMessage.form.asked)

  static let check: StateValue = closed(DocumentCheck.asked)

  /// An item of a list of writes. It can also be a check.
  static let write: StateValue = closed(
    [
      .text("state_key").required, .list("ops", of: operation), .anything("value"), .flag("delete"), .number("share"),
      .flag("replace"), .reference("base"), .reference("if_revision"), .crdtType, .strategy, .text("path"),
      .reference("check"),
    ] + documentFields,
    forms: [
      ["required": ["ops"]], form("delete", [true], needs: ["delete"]), ["required": ["share"]],
      ["required": ["edits"]], ["required": ["value"]], ["required": ["merge"]], ["required": ["check"]],
    ])

  /// A version of a value, as ``StateVersion`` reads it.
  static let version: StateValue = closed([
    .text("state_key").required, .anything("value").required, .number("version").required, .text("timestamp").required,
    .text("agent_id").required, .number("logical"), .crdtType, .anything("crdt_state"), .anything("siblings"),
    .object("metadata"), .map("vector_clock", of: ["type": "integer"]),
  ])
}
