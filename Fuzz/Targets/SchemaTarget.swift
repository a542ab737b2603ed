import MoaiCRDT
import MoaiFlow

/// A JSON array of a schema and a value.
///
/// Neither compiling nor validating traps. A value meets either the schema or its negation, and never both.
package enum SchemaTarget: FuzzTarget {
  package static let name = "schema"
  package static let words = [
    "\"pattern\":", "\"anyOf\":", "\"oneOf\":", "\"items\":", "\"multipleOf\":", "\"$ref\":\"#", "(?=", "(?!", "{2,",
    "[^", "\\\\p{L}", "\\\\u", "\\\\b", "1e308", "-9223372036854775808",
  ]

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    guard let values = (try? JSONParser().parse(input))?.arrayValue, values.count == 2,
      let schema = try? KeySchema(values[0])
    else { return false }
    let violations = schema.violations(of: values[1])
    try Finding.unless(violations.count <= 10, "more than ten violations")
    // A reference would point elsewhere in the negation.
    guard !values[0].description.contains("$ref"), let negation = try? KeySchema(["not": values[0]]) else {
      return true
    }
    let opposite = negation.violations(of: values[1])
    guard !(violations + opposite).contains(where: { $0.rule == "cost" }) else { return true }
    try Finding.unless(violations.isEmpty != opposite.isEmpty, "the schema and its negation agree")
    return true
  }

  package static func seeds() -> [[UInt8]] {
    [
      #"[{"type": "string", "pattern": "^(?!\\.)(?<n>[a-c\\d]{1,3}|\\p{Lu}+?)\\b\\u00e9?$", "maxLength": 4}, "ab1"]"#,
      #"[{"prefixItems": [{"multipleOf": 0.5}, {"const": 1}], "items": false, "uniqueItems": true}, [1.0, 1]]"#,
      #"[{"oneOf": [{"format": "date"}, {"enum": [null, "x"]}], "not": {"exclusiveMaximum": 3}}, "2024-02-29"]"#,
      ##"""
      [{"$defs": {"n": {"anyOf": [{"$ref": "#"}, {"type": "null"}]}}, "properties": {"next": {"$ref": "#/$defs/n"}},
        "patternProperties": {"^x": true}, "additionalProperties": false, "required": ["next"],
        "propertyNames": {"minLength": 2}}, {"next": {"next": null, "y": 1}}]
      """##,
    ].map { Array($0.utf8) }
  }
}
