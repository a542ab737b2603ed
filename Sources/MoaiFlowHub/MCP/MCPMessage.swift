import MoaiCRDT
package import MoaiFlow

/// A client's message, parsed as far as possible, so that even an invalid request gets a response with its ID.
package enum MCPMessage: Sendable {
  case message(StateValue)
  /// An invalid message: its envelope, and what is wrong with it.
  case refused(StateValue, MCPRefusal)
  case batch([MCPMessage])

  package init(_ json: StateValue) {
    self = json.arrayValue.map { .batch($0.map { .message($0) }) } ?? .message(json)
  }

  /// Never fails. If the strict JSON parser rejects the bytes, a lenient scanner recovers the envelope.
  package init(reading bytes: [UInt8], limits: JSONLimits = .default) {
    // Ignore a byte order mark (RFC 8259, section 8.1).
    let text = bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? Array(bytes.dropFirst(3)) : bytes
    let parser = JSONParser(limits: limits)
    do { self = MCPMessage(try parser.parse(text)) } catch {
      var scanner = MessageScanner()
      scanner.read(text)
      let outlines = scanner.finish().messages(inBatch: scanner.isBatch)
      if scanner.isBatch || outlines.count > 1 {
        self = .batch(outlines.map { MCPMessage(Array(text[$0.range]), $0, parser) })
      } else {
        self = outlines.first.map { MCPMessage(text, $0, parser, from: 0) } ?? .refused(.null, MCPRefusal(error))
      }
    }
  }

  /// Builds the refusal for a message that was too long to buffer.
  package init(tooLong scanner: MessageScanner, limit: Int) {
    var scanner = scanner
    let outlines = scanner.finish().messages(inBatch: scanner.isBatch)
    let messages = outlines.map { MCPMessage.refused($0.envelope, .tooLong(limit)) }
    self = scanner.isBatch || messages.count > 1 ? .batch(messages) : messages.first ?? .refused(.null, .tooLong(limit))
  }

  /// - Parameter from: the offset of `text` in the outline's coordinates.
  private init(_ text: [UInt8], _ outline: MessageOutline, _ parser: JSONParser, from start: Int? = nil) {
    let start = start ?? outline.range.lowerBound
    var text = text
    // IDs and progress tokens come from the client and not the model, so accept any that JSON allows.
    let tokens = [.id, .requestID, .progressToken].compactMap { outline.tokens[$0] }
    for token in tokens.sorted(by: { $0.range.lowerBound > $1.range.lowerBound }) {
      guard (try? parser.parse(token.json)) == nil, let id = MCPRawID.value(of: token.json) else { continue }
      text.replaceSubrange(token.range.lowerBound - start..<token.range.upperBound - start, with: JSONWriter.bytes(id))
    }
    do { self = .message(try parser.parse(text)) } catch { self = .refused(outline.envelope, MCPRefusal(error)) }
  }

  /// The message, or only its envelope if it was refused.
  package var envelope: StateValue {
    switch self {
    case .message(let message), .refused(let message, _): message
    case .batch(let messages): .array(messages.map(\.envelope))
    }
  }
}

/// Why a message was refused, and what to send instead.
package struct MCPRefusal: Error, Sendable {
  let detail: String

  private init(detail: String) { self.detail = detail }

  static func tooLong(_ limit: Int) -> MCPRefusal {
    MCPRefusal(
      detail:
        "a call can have at most \(limit) bytes, but this one has more: send it in parts, or save it as a file and send its path"
    )
  }

  init(_ error: JSONError) {
    // A model knows only its arguments, not the message around them.
    let arguments = "/params/arguments"
    let place = error.pointer.text
    let whole = place.hasPrefix(arguments) ? place.dropFirst(arguments.count) : place[...]
    // The path to a value that is nested too deeply can be very long.
    let name = whole.count > 100 ? whole.prefix(100) + "…" : whole
    detail = (name.isEmpty ? "" : name + ": ") + MCPRefusal.advice(error)
  }

  private static func advice(_ error: JSONError) -> String {
    switch error.reason {
    case .integerOutOfRange: "an integer must fit in 64 bits; send it as a string"
    case .doubleOutOfRange: "the number is out of range; send it as a string"
    case .loneSurrogate:
      "the text has half of a character, such as an emoji that was cut in two; leave it out, or send all of it"
    case .controlCharacter:
      "a control character must be escaped; write it as \\u and four digits, and a newline as \\n"
    case .invalidUTF8: "the text is not UTF-8; send text as UTF-8, and anything else in base 64"
    case .duplicateField: "the field appears twice; send it once"
    case .overLimit(let limit): "\(limit); send it as a string of JSON, or in parts"
    default: "this is not JSON (byte \(error.offset)): \(error.detail)"
    }
  }
}

extension [MessageOutline] {
  /// Two messages on one line count as two. Other text around a message is ignored.
  fileprivate func messages(inBatch isBatch: Bool) -> [MessageOutline] {
    if isBatch { return self }
    let messages = filter { !$0.tokens.isEmpty }
    return messages.isEmpty ? Array(prefix(1)) : messages
  }
}

extension MessageOutline {
  /// A message with only the outline's protocol fields.
  fileprivate var envelope: StateValue {
    func value(_ field: Field) -> StateValue? { tokens[field].flatMap { MCPRawID.value(of: $0.json) } }
    var meta = WireFields()
    meta.add("progressToken", value(.progressToken))
    meta.add("io.modelcontextprotocol/protocolVersion", value(.protocolVersion))
    var params = WireFields()
    params.add("name", value(.name))
    params.add("uri", value(.uri))
    params.add("requestId", value(.requestID))
    params.add("_meta", meta.json)
    var message = WireFields()
    message.add("jsonrpc", "2.0")
    message.add("id", value(.id))
    message.add("method", value(.method))
    message.add("params", params.json)
    if tokens[.result] != nil { message.add("result", [:]) }
    if tokens[.error] != nil { message.add("error", [:]) }
    return message.json
  }
}
