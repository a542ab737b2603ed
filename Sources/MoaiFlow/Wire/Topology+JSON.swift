import MoaiCRDT

extension TopologyPlan {
  static let answered: [JSONSchema.Field] = [.text("kind").required, .text("center"), .number("width").required]
  /// The kind alone, or with what it needs.
  static let asked: StateValue = {
    let kind = JSONSchema.Field.text("kind", of: Kind.allCases.map(\.rawValue))
    return ["anyOf": [kind.schema, JSONSchema.closed([kind.required, .text("center"), .number("width")])]]
  }()

  /// `{kind, center?, width}`.
  package var json: StateValue {
    var fields = WireFields()
    fields.add("kind", text: kind.rawValue)
    fields.add("center", center.map { .string($0.name) })
    fields.add("width", integer: width)
    return fields.json
  }

  /// As ``json`` writes it, or the kind alone.
  package init(json: StateValue, at place: JSONPointer) throws(WireError) {
    let names = Kind.allCases.map(\.rawValue).joined(separator: ", ")
    if case .string(let text) = json {
      guard let kind = Kind(rawValue: text.string) else { throw WireError(place, "must be one of \(names)") }
      self.init(kind)
      return
    }
    let fields = try WireObject(json, at: place, allowing: ["kind", "center", "width"])
    guard let kind = try fields.choice("kind", of: Kind.self) else {
      throw WireError(place.appending("kind"), "the field is missing; it must be one of \(names)")
    }
    self.init(kind, center: try fields.optionalAgent("center"))
    let range = Int64(TopologyPlan.widths.lowerBound)...Int64(TopologyPlan.widths.upperBound)
    width = Int(try fields.integer("width", in: range, default: Int64(width)))
  }
}

extension TopologyPage.Member {
  fileprivate static let form = JSONRecord<TopologyPage.Member>(
    .field("agent_id", \.agent, .author), .field("health", \.health, .word), .field("stuck", \.isStuck, .flag),
    .field("links", \.links, .list(.author)), .field("link_count", \.linkCount, .count)
  ) { TopologyPage.Member(agent: $0, health: $1, isStuck: $2, links: $3, linkCount: $4) }
}

extension TopologyPage {
  /// Only the first 100 links of an agent are named.
  package static let form = JSONRecord<TopologyPage>(
    .field("topology", \.plan, .topology), .field("shape", \.shape, .word), .field("link_count", \.linkCount, .count),
    .field("agents", \.members, .list(Member.form.form)), .optional("path", \.path, .list(.author)),
    .nullable("next", \.next, .author), .field("revision", \.revision, .integer)
  ) {
    TopologyPage(plan: $0, shape: $1, members: $3, linkCount: $2, path: $4, next: $5, revision: $6)
  }

  package var json: StateValue { TopologyPage.form.json(of: self) }

  package init(answer fields: WireObject) throws(WireError) { self = try TopologyPage.form.read(fields) }
}

extension JSONForm where Value == TopologyPlan {
  /// A request may name the kind alone.
  fileprivate static var topology: JSONForm {
    JSONForm(schema: JSONSchema.open(TopologyPlan.answered), write: \.json, read: TopologyPlan.init(json:at:))
  }
}
