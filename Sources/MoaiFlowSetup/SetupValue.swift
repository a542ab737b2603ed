import MoaiCRDT
package import MoaiFlow

/// A value that `init` writes into a configuration. Fields keep the order in which people expect them.
package indirect enum SetupValue: Sendable {
  case text(String)
  case number(Int)
  case flag(Bool)
  case list([SetupValue])
  case fields([(name: String, value: SetupValue)])

  /// The same for comparing, in which the order of fields does not count.
  package var plain: StateValue {
    switch self {
    case .text(let text): StateValue(text)
    case .number(let number): .int(Int64(number))
    case .flag(let flag): .bool(flag)
    case .list(let values): .array(values.map(\.plain))
    case .fields(let fields):
      .object(fields.reduce(StateObject.empty) { $0.setting(UTF8String($1.name), to: $1.value.plain) })
    }
  }

  /// Nil: there is something in it that `init` never writes.
  package init?(_ plain: StateValue) {
    switch plain {
    case .string(let text): self = .text(text.string)
    case .int(let number): self = .number(Int(number))
    case .bool(let flag): self = .flag(flag)
    case .array(let elements):
      let values = elements.compactMap { SetupValue($0) }
      guard values.count == elements.count else { return nil }
      self = .list(values)
    case .object(let object):
      let fields = object.fields.compactMap { field in SetupValue(field.value).map { (field.name.string, $0) } }
      guard fields.count == object.fields.count else { return nil }
      self = .fields(fields.map { (name: $0.0, value: $0.1) })
    case .null, .double: return nil
    }
  }

  /// The same fields in the same order, with what `plain` has in them; nil: it is of another shape.
  package func holding(_ plain: StateValue) -> SetupValue? {
    switch (self, plain) {
    case (.list(let values), .array(let elements)) where values.count == elements.count:
      let held = zip(values, elements).compactMap { $0.holding($1) }
      return held.count == values.count ? .list(held) : nil
    case (.fields(let fields), .object(let object)) where fields.count == object.fields.count:
      let held = fields.compactMap { field in
        plain[field.name].flatMap { field.value.holding($0) }.map { (name: field.name, value: $0) }
      }
      return held.count == fields.count ? .fields(held) : nil
    case (.text, .string), (.number, .int), (.flag, .bool): return SetupValue(plain)
    default: return nil
    }
  }

  /// A text in quotation marks, as both JSON and TOML have it.
  static func quoted(_ text: String) -> String {
    var quoted = "\""
    for scalar in text.unicodeScalars {
      switch scalar {
      case "\"": quoted += "\\\""
      case "\\": quoted += "\\\\"
      case _ where scalar.value < 0x20 || scalar.value == 0x7F:
        let digits = String(scalar.value, radix: 16)
        quoted += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
      default: quoted.unicodeScalars.append(scalar)
      }
    }
    return quoted + "\""
  }
}

extension SetupValue: ExpressibleByStringLiteral, ExpressibleByIntegerLiteral, ExpressibleByBooleanLiteral,
  ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
  package init(stringLiteral text: String) { self = .text(text) }
  package init(integerLiteral number: Int) { self = .number(number) }
  package init(booleanLiteral flag: Bool) { self = .flag(flag) }
  package init(arrayLiteral values: SetupValue...) { self = .list(values) }
  package init(dictionaryLiteral fields: (String, SetupValue)...) {
    self = .fields(fields.map { (name: $0.0, value: $0.1) })
  }
}

/// How a file is formatted: what is put in looks like the rest.
package struct TextStyle: Sendable {
  /// The end of a line.
  var newline = "\n"
  /// One step of indentation.
  var unit = "  "
  /// Without ends of lines.
  var isInline = false

  package init() {}

  /// The value as JSON, whose first line is indented already.
  package func json(_ value: SetupValue, indentation: String) -> String {
    let inner = indentation + unit
    let isShort: Bool
    let items: [String]
    let brackets: (String, String)
    switch value {
    case .text(let text): return SetupValue.quoted(text)
    case .number(let number): return "\(number)"
    case .flag(let flag): return "\(flag)"
    case .list(let values):
      isShort = values.allSatisfy(\.isScalar)
      items = values.map { json($0, indentation: inner) }
      brackets = ("[", "]")
    case .fields(let fields):
      isShort = false
      items = fields.map { SetupValue.quoted($0.name) + ": " + json($0.value, indentation: inner) }
      brackets = ("{", "}")
    }
    if items.isEmpty || isShort || isInline { return brackets.0 + items.joined(separator: ", ") + brackets.1 }
    let lines = items.map { newline + inner + $0 }
    return brackets.0 + lines.joined(separator: ",") + newline + indentation + brackets.1
  }
}

extension SetupValue {
  fileprivate var isScalar: Bool {
    switch self {
    case .text, .number, .flag: true
    case .list, .fields: false
    }
  }
}
