import MoaiCRDT

/// An operation at a path of a document (rule §4.16). See ``DocumentPath`` for the syntax of paths.
///
/// Only setting and removing can replace what another agent wrote, so only they need a base or the old
/// value. With a base, an index means the item that you saw at that index.
@nonexhaustive
public enum DocumentEdit: Sendable, Hashable {
  /// Sets a field or an item, and creates missing objects on the way.
  case set(String, to: StateValue, old: StateValue? = nil)
  case remove(String, old: StateValue? = nil)
  /// Adds an item to the end of a list, or a string to the end of a text. An absent value becomes a list.
  case append(StateValue, to: String)
  /// Inserts an item before the item that the path selects.
  case insert(StateValue, at: String)
  /// Removes a part, and then inserts it into a list or adds it as a new field.
  case move(from: String, to: String)
  /// Adds to a number, or to a string with a decimal number or an ISO 8601 duration. An absent value counts as 0.
  case increment(String, by: StateValue = 1)
  /// See ``increment(_:by:min:max:)``.
  case boundedIncrement(String, by: StateValue, IncrementBounds)
  /// Replaces a text that occurs exactly once in the string at the path.
  case replaceText(String, with: String, in: String = "")
  /// Edits a section of the Markdown text at the path. Name it as "Setup", "## Setup" or "Install > Setup".
  case section(String, SectionEdit, in: String = "")

  /// The most edits in one write.
  package static let limit = 1_000
}

extension DocumentEdit {
  /// The path of the part that it changes.
  var path: String {
    switch self {
    case .set(let path, _, _), .remove(let path, _), .append(_, let path), .insert(_, let path), .move(_, let path),
      .increment(let path, _), .boundedIncrement(let path, _, _), .replaceText(_, _, let path),
      .section(_, _, let path):
      path
    }
  }

  /// Set for an increment.
  var amount: StateValue? {
    switch self {
    case .increment(_, let amount), .boundedIncrement(_, let amount, _): amount
    default: .none
    }
  }

  package static let names = ["set", "remove", "append", "insert", "move", "increment", "replace_text"]

  package var json: StateValue {
    let fields: KeyValuePairs<UTF8String, StateValue?> =
      switch self {
      case .set(_, let value, let old): ["op": "set", "value": value, "old": old]
      case .remove(_, let old): ["op": "remove", "old": old]
      case .append(let value, _): ["op": "append", "value": value]
      case .insert(let value, _): ["op": "insert", "value": value]
      case .move(let source, _): ["op": "move", "from": StateValue(source)]
      case .increment(_, let amount): ["op": "increment", "by": amount]
      case .boundedIncrement(_, let amount, let bounds):
        ["op": "increment", "by": amount, "min": bounds.min, "max": bounds.max]
      case .replaceText(let old, let new, _): ["op": "replace_text", "old": StateValue(old), "new": StateValue(new)]
      case .section(_, let edit, _): edit.fields
      }
    var object = WireFields(fields)
    if case .section(let name, _, _) = self { object.add("section", text: name) }
    object.add("path", text: path)
    return object.json
  }

  /// Reads one edit of a request. A missing `path` is the whole value.
  package init(json: StateValue, at place: JSONPointer) throws(WireError) {
    let any = try WireObject(answer: json, at: place)
    func fields(_ names: UTF8String...) throws(WireError) -> WireObject {
      try WireObject(json, at: place, allowing: Set(names + ["op", "path"]))
    }
    let path = any.optional("path") == nil ? "" : try any.text("path").string
    if any.optional("section") != nil {
      self = .section(try any.text("section").string, try SectionEdit(json: json, at: place), in: path)
      return
    }
    switch try any.required("op").stringValue {
    case "set": self = .set(path, to: try fields("value", "old").required("value"), old: any.object["old"])
    case "remove": self = .remove(path, old: try fields("old").object["old"])
    case "append": self = .append(try fields("value").required("value"), to: path)
    case "insert": self = .insert(try fields("value").required("value"), at: path)
    case "move": self = .move(from: try fields("from").text("from").string, to: path)
    case "increment":
      let amount = try fields("by", "min", "max").optional("by") ?? 1
      self = .increment(path, by: amount, min: any.optional("min"), max: any.optional("max"))
    case "replace_text":
      self = .replaceText(try fields("old", "new").text("old").string, with: try any.text("new").string, in: path)
    default:
      throw WireError(place.appending("op"), "must be one of \(DocumentEdit.names.joined(separator: ", "))")
    }
  }

  /// Rejects an edit that no document could accept.
  ///
  /// - Parameter field: where the edit is in the request.
  func check(field: String, valueBytes: Int) throws(SwarmError) {
    let path = try DocumentPath(checking: path, field: "\(field)/path")
    let depth = ValueLimits.default.depth
    guard path.segments.count <= depth else {
      throw .invalid(field: "\(field)/path", "must have at most \(depth) segments")
    }
    switch self {
    case .set(_, let value, let old):
      try value.checkAsDocument(field: "\(field)/value", below: path.segments.count, bytes: valueBytes)
      try old?.checkAsDocument(field: "\(field)/old", bytes: valueBytes)
    case .remove(_, let old):
      guard !path.isRoot else { throw .invalid(field: "\(field)/path", "must not be empty; delete the key instead") }
      try old?.checkAsDocument(field: "\(field)/old", bytes: valueBytes)
    case .append(let value, _):
      try value.checkAsDocument(field: "\(field)/value", below: path.segments.count + 1, bytes: valueBytes)
    case .insert(let value, _):
      guard path.segments.last.flatMap(ListSelector.init) != nil else {
        throw .invalid(
          field: "\(field)/path", "must end with an index, with id=VALUE, or with - for the end of the list")
      }
      try value.checkAsDocument(field: "\(field)/value", below: path.segments.count, bytes: valueBytes)
    case .move(let text, _):
      let source = try DocumentPath(checking: text, field: "\(field)/from")
      let isInside = path.segments.count > source.segments.count && path.segments.starts(with: source.segments)
      guard !path.isRoot, !isInside, source.segments.count <= depth else {
        throw .invalid(field: "\(field)/path", "must be a place in the document that is outside the moved part")
      }
    case .increment(_, let amount), .boundedIncrement(_, let amount, _):
      try bounds?.check(field: field)
      guard amount.isNumeric else { throw .invalid(field: "\(field)/by", "must be a number, not \(amount.kindName)") }
      try amount.checkAsDocument(field: "\(field)/by", bytes: valueBytes)
    case .section(_, .replaceText(let old, _), _), .replaceText(let old, _, _):
      guard !old.isEmpty else { throw .invalid(field: "\(field)/old", "must not be empty; use append to add text") }
    case .section: break
    }
  }
}

extension StateValue {
  /// Checks a value that a write names. The swarm's own size limit applies later, to the merged value.
  ///
  /// - Parameter levels: how many containers will enclose the value.
  package func checkAsDocument(field: String, below levels: Int = 0, bytes: Int = SwarmLimits.maximumValueBytes)
    throws(SwarmError)
  {
    let limits = ValueLimits(encodedBytes: bytes, depth: ValueLimits.default.depth - levels)
    do { try limits.check(self) } catch .depth {
      throw .invalid(field: field, "\(ValueError.depth(limit: ValueLimits.default.depth))")
    } catch {
      throw .invalid(field: field, "\(error)")
    }
  }
}
