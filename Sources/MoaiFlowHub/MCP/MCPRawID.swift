import MoaiCRDT
package import MoaiFlow

/// Preserves request IDs and progress tokens that are valid JSON but do not fit into a ``StateValue``: integers over 64
/// bits and strings with a lone surrogate.
///
/// They are held as a marked array, which cannot be a real ID. Serialize messages with ``line(_:)`` to restore them.
package enum MCPRawID {
  private static let mark: StateValue = "\u{0}as written"

  /// - Returns: nil if the JSON is not a valid ID.
  static func value(of json: [UInt8]) -> StateValue? {
    if let value = try? JSONParser().parse(json) { return isID(value) ? value : nil }
    var text = ""
    for scalar in String(decoding: json, as: UTF8.self).unicodeScalars {
      // Some clients forget to escape control characters.
      if scalar.value < 0x20 {
        text += "\\u00\(scalar.value / 16)" + String(scalar.value % 16, radix: 16)
      } else {
        text.unicodeScalars.append(scalar)
      }
    }
    return isWritten(text) ? [mark, StateValue(text)] : nil
  }

  /// Whether the value is a valid request ID.
  static func isID(_ value: StateValue) -> Bool {
    switch value {
    case .string, .int, .double: true
    default: text(of: value) != nil
    }
  }

  /// The original JSON text. Nil for an ordinary ID.
  private static func text(of value: StateValue) -> String? {
    guard let parts = value.arrayValue, parts.count == 2, parts[0] == mark, let text = parts[1].stringValue,
      isWritten(text)
    else { return nil }
    return text
  }

  /// Whether the text is a valid JSON number or string.
  private static func isWritten(_ text: String) -> Bool {
    guard text.utf8.first == UInt8(ascii: "\"") else {
      return text.wholeMatch(of: /-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?/) != nil
    }
    var rest = text.utf8.dropFirst()
    while let byte = rest.popFirst() {
      switch byte {
      case UInt8(ascii: "\""): return rest.isEmpty
      case UInt8(ascii: "\\"):
        guard let escape = rest.popFirst(), "\"\\/bfnrtu".utf8.contains(escape) else { return false }
        guard escape == UInt8(ascii: "u") else { continue }
        guard rest.prefix(4).count(where: { Character(Unicode.Scalar($0)).isHexDigit }) == 4 else { return false }
        rest = rest.dropFirst(4)
      case 0..<0x20: return false
      default: break
      }
    }
    return false
  }

  /// Serializes a message as JSON that every reader sees as one line.
  package static func line(_ message: StateValue) -> String {
    var line = JSONWriter.text(message)
    for message in message.arrayValue ?? [message] {
      let (params, result) = (message["params"], message["result"])
      let subscription = "io.modelcontextprotocol/subscriptionId"
      for id in [
        message["id"], params?["progressToken"], params?["_meta"]?[subscription], result?["_meta"]?[subscription],
      ] {
        guard let id, let text = text(of: id) else { continue }
        line = line.replacing(JSONWriter.text(id), with: text)
      }
    }
    return line.harmless
  }
}
