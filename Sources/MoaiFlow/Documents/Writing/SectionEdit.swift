import MoaiCRDT

/// An edit of one section of a Markdown text (rule §4.16). See ``DocumentEdit/section(_:_:in:)``.
///
/// A section is a heading with everything below it, including its subsections.
@nonexhaustive
public enum SectionEdit: Sendable, Hashable {
  /// Adds text before the section's subsections, or after them if the text starts with a heading.
  case append(String)
  /// Replaces the section. It keeps its heading, unless the text starts with one of the same or a higher level.
  case set(String, old: String? = nil)
  case remove(old: String? = nil)
  /// Replaces a text that occurs exactly once in the section.
  case replaceText(String, with: String)
  /// Moves the section before the one with this heading.
  case moveBefore(String)
  /// Moves the section after the section with this heading and its subsections.
  case moveAfter(String)
}

extension SectionEdit {
  /// Whether it can remove what another agent wrote.
  var isDestructive: Bool {
    switch self {
    case .set, .remove: true
    case .append, .replaceText, .moveBefore, .moveAfter: false
    }
  }

  /// The section as its author had seen it.
  var old: String? {
    switch self {
    case .set(_, let old), .remove(let old): old
    case .append, .replaceText, .moveBefore, .moveAfter: nil
    }
  }

  /// The whole text after the edit.
  ///
  /// - Parameter target: the text's place, for errors.
  func applied(to section: TextSections.Section, of text: TextSections, at target: EditTarget) throws(EditFailure)
    -> UTF8String
  {
    let edited: UTF8String?
    var neighbour = section.heading
    switch self {
    case .append(let addition): edited = text.appending(UTF8String(addition), to: section)
    case .set(let new, _): edited = text.replacing(section, with: UTF8String(new))
    case .remove: edited = text.removing(section)
    case .replaceText(let old, let new):
      let changed = try target.replacing(UTF8String(old), with: UTF8String(new), in: text.text(of: section))
      edited = text.substituting(changed, for: section)
    case .moveBefore(let name), .moveAfter(let name):
      neighbour = name
      edited = text.moving(section, to: try target.section(named: name, of: text), after: self == .moveAfter(name))
    }
    guard let edited else { throw target.failure(changingHeadingsNear: neighbour) }
    return edited
  }
}

extension EditTarget {
  func failure(changingHeadingsNear name: String) -> EditFailure {
    var failure = failure(.wrongType)
    failure.section = (name, [])
    return failure
  }

  func section(named name: String, of text: TextSections) throws(EditFailure) -> TextSections.Section {
    do { return try text.section(named: name) } catch {
      var failure = failure(error.isAmbiguous ? .notUnique : .notFound)
      failure.section = (name, error.names)
      throw failure
    }
  }
}

extension DocumentPath {
  /// The scope of a section's base. It is inside the scopes of the enclosing sections and of the text.
  func scope(of section: TextSections.Section) -> DocumentPath {
    section.titles.reduce(self) { $0.appending(UTF8String("#" + $1)) }
  }
}

// MARK: - JSON

extension SectionEdit {
  var fields: KeyValuePairs<UTF8String, StateValue?> {
    switch self {
    case .append(let text): ["op": "append", "value": StateValue(text)]
    case .set(let text, let old): ["op": "set", "value": StateValue(text), "old": old.map { StateValue($0) }]
    case .remove(let old): ["op": "remove", "old": old.map { StateValue($0) }]
    case .replaceText(let old, let new): ["op": "replace_text", "old": StateValue(old), "new": StateValue(new)]
    case .moveBefore(let name): ["op": "move", "before": StateValue(name)]
    case .moveAfter(let name): ["op": "move", "after": StateValue(name)]
    }
  }

  /// Reads an edit that has the field `section`.
  init(json: StateValue, at place: JSONPointer) throws(WireError) {
    let any = try WireObject(answer: json, at: place)
    func fields(_ names: UTF8String...) throws(WireError) -> WireObject {
      try WireObject(json, at: place, allowing: Set(names + ["op", "path", "section"]))
    }
    let old = any.optional("old") == nil ? nil : try any.text("old").string
    switch try any.required("op").stringValue {
    case "append": self = .append(try fields("value").text("value").string)
    case "set": self = .set(try fields("value", "old").text("value").string, old: old)
    case "remove":
      _ = try fields("old")
      self = .remove(old: old)
    case "replace_text":
      self = .replaceText(try fields("old", "new").text("old").string, with: try any.text("new").string)
    case "move" where any.optional("before") != nil: self = .moveBefore(try fields("before").text("before").string)
    case "move" where any.optional("after") != nil: self = .moveAfter(try fields("after").text("after").string)
    case "move": throw WireError(place, "must have before or after, with the heading of another section")
    default: throw WireError(place.appending("op"), "must be append, set, remove, replace_text or move for a section")
    }
  }
}
