import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// What clients send that no strict parser takes, over standard input and over HTTP.
@Suite("MCP: whatever has an id is answered under it", .processes) struct MCPAnswersTests {
  private let moai: MoaiFlowProcess
  private let folder: TemporaryFolder

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
  }

  /// Values that models and clients really send, and what the model is told.
  private static let refused: [(value: [UInt8], advice: String)] = [
    (Array("18446744073709551616".utf8), "/value: an integer must fit in 64 bits; send it as a string"),
    (Array("-1e400".utf8), "send it as a string"), (Array(#""cut: \ud83d""#.utf8), "half of a character"),
    (Array(#"{"a": 1, "a": 2}"#.utf8), "/value/a: the field appears twice"), (nested(200), "nested deeper than"),
    (nested(100_000), "nested deeper than"), ([0x22, 0x07, 0x22], "control character"), ([0x22, 0xFF, 0x22], "UTF-8"),
    ([0x22] + [UInt8](repeating: 0x61, count: 5 << 20) + [0x22], "at most 4194304 bytes"),
  ]

  private static func nested(_ levels: Int) -> [UInt8] {
    [UInt8](repeating: UInt8(ascii: "["), count: levels) + [UInt8](repeating: UInt8(ascii: "]"), count: levels)
  }

  /// A call whose id comes last, as the Python SDK writes it, or first.
  private static func call(_ id: String, _ value: [UInt8], isLast: Bool = true) -> [UInt8] {
    let call = #""method":"tools/call","params":{"name":"state_set","arguments":{"id":99,"state_key":"k","value":"#
    let (first, last) = isLast ? ("", #","id":\#(id)"#) : (#""id":\#(id),"#, "")
    return Array("{\(first)\(call)".utf8) + value + Array(#"}},"jsonrpc":"2.0"\#(last)}"#.utf8)
  }

  private func ask(_ lines: [[UInt8]]) throws -> [String] {
    let answer = try moai.run(
      ["mcp", "--agent", "ann", "--idle-exit", "5s"], input: Array(lines.joined(separator: [0x0A])))
    answer.expectSuccess()
    return answer.lines
  }

  @Test("a call that cannot be read is a tool's error that says what to send instead, and the session goes on")
  func refusals() throws {
    let hub = try HubProcess(moai)
    var lines: [[UInt8]] = []
    for (number, refused) in MCPAnswersTests.refused.enumerated() {
      lines.append(MCPAnswersTests.call("\(number)", refused.value, isLast: number.isMultiple(of: 2)))
    }
    lines.append(Array(#"{"jsonrpc": "2.0", "id": "end", "method": "ping"}"#.utf8))
    let answers = try ask(lines).map { try JSONParser().parse($0) }
    #expect(answers.count == lines.count && answers.contains { $0["id"] == "end" && $0["result"] == [:] })
    for (number, refused) in MCPAnswersTests.refused.enumerated() {
      let result = try #require(answers.first { $0["id"] == StateValue(number) }?["result"], "\(refused.advice)")
      #expect(result["isError"] == true)
      #expect(result["content"]?.arrayValue?.first?["text"]?.stringValue?.contains(refused.advice) == true, "\(result)")
      // A test's request is a text.
      guard let body = String(validating: lines[number], as: UTF8.self) else { continue }
      let answer = try hub("POST", "/mcp?agent_id=ann", body)
      #expect(try answer.status == 200 && answer.json()["id"] == StateValue(number), "\(refused.advice)")
      #expect(try answer.json()["result"] == result)
    }
  }

  @Test("every id that JSON allows comes back as it came")
  func ids() throws {
    let hub = try HubProcess(moai)
    let ids = [
      "0", "-7", "1.5", "1", #""1""#, #""a\"b""#, #""é""#, "18446744073709551615", #""\ud800""#, "1e400", #""""#,
    ]
    let pings = ids.map { #"{"jsonrpc": "2.0", "method": "ping", "id": \#($0)}"# }
    let calls = ids.map { String(decoding: MCPAnswersTests.call($0, Array("1e999".utf8)), as: UTF8.self) }
    let answers = try ask((pings + calls).map { Array($0.utf8) })
    for (index, id) in ids.enumerated() {
      let mine = answers.filter { $0.hasPrefix(#"{"id":\#(id),"#) }
      #expect(
        mine.count == 2 && mine.contains { $0.contains(#""result":{}"#) } && mine.contains { $0.contains("isError") },
        "\(id)")
      // A test's parser is as strict as the product's.
      let answer = try hub.address.send("POST", "/mcp?agent_id=ann", pings[index])
      #expect(answer.status == 200 && answer.body == #"{"id":\#(id),"jsonrpc":"2.0","result":{}}"# + "\n")
    }
  }

  @Test("an error without an id has no field for it, and what wants no answer gets none")
  func noIDs() throws {
    let hub = try HubProcess(moai)
    let silent = [
      #"{"jsonrpc": "2.0", "method": "notifications/progress", "params": {"progress": 1e400}}"#,
      #"{"jsonrpc": "2.0", "id": 7, "result": {"a": 1, "a": 2}}"#, "", "\r",
    ]
    let wrong = [
      "{", "no JSON", "5", #"{"jsonrpc": "2.0", "id": null, "method": "ping"}"#,
      #"{"jsonrpc": "2.0", "id": [1], "method": "ping"}"#, "[]",
    ]
    let answers = try ask((silent + wrong).map { Array($0.utf8) })
    #expect(answers.count == wrong.count)
    for answer in answers {
      let message = try JSONParser().parse(answer)
      #expect(message["id"] == nil && message["error"]?["code"]?.intValue != nil)
    }
    for message in wrong {
      let answer = try hub.address.send("POST", "/mcp?agent_id=ann", message)
      #expect(try answer.status == 400 && answer.json()["id"] == nil, "\(message)")
    }
  }

  @Test("of a batch each message is taken by itself")
  func batch() throws {
    let hub = try HubProcess(moai)
    let bad = String(decoding: MCPAnswersTests.call("2", Array("1e400".utf8)), as: UTF8.self)
    let good = [1, 3].map { #"{"jsonrpc": "2.0", "method": "ping", "id": \#($0)}"# }
    let text = "[\(good[0]), \(bad), \(good[1])]"
    let answers = [
      try #require(try ask([Array(text.utf8)]).first), try hub.address.send("POST", "/mcp?agent_id=ann", text).body,
    ]
    for answer in answers {
      let answers = try #require(try JSONParser().parse(answer).arrayValue)
      #expect(answers.map { $0["id"] } == [1, 2, 3] && answers.map { $0["result"]?["isError"] } == [nil, true, nil])
    }
    let many = (0..<65).map { #"{"jsonrpc": "2.0", "method": "ping", "id": \#($0)}"# }
    let refused = try JSONParser().parse(try #require(try ask([Array("[\(many.joined(separator: ","))]".utf8)]).first))
    #expect(refused.arrayValue?.map { $0["id"] } == (0..<65).map { StateValue($0) })
  }

  @Test("a cancellation is heard although its reason was cut in the middle of an emoji")
  func cancellation() throws {
    let wait =
      #"{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "task_claim", "arguments": {"wait_ms": 30000}}}"#
    let cancel =
      #"{"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": 1, "reason": "\ud83d"}}"#
    #expect(try ask([Array(wait.utf8), Array(cancel.utf8)]).isEmpty)
  }
}
