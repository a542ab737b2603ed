import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSetup
import MoaiFlowTesting
import Testing

/// What `init` puts into configurations goes in without a change to the rest, and comes out without a trace.
@Suite("texts that init changes") struct SetupTextTests {
  private static let field = SetupPart(
    place: .field(["mcpServers", "swarm"]), value: ["command": "moai-flow", "args": ["mcp", "--project", "/a \"b\""]])
  private static let element = SetupPart(
    place: .element(["hooks", "SessionStart"], holding: "hook session-start"),
    value: ["hooks": [["type": "command", "command": "moai-flow hook session-start", "timeout": 10]]])

  /// All that a text says, but for one place.
  private func rest(of bytes: [UInt8], without place: SetupPlace, made: Int) throws -> StateValue? {
    let text = try JSONText(try JSONText(bytes).removing(place, made: made))
    return text.root.map { text.plain($0) }
  }

  @Test("JSON in every form gets a part and loses it, byte for byte", arguments: [field, element])
  func roundTrip(part: SetupPart) throws {
    let containers = if case .field = part.place { ["mcpServers"] } else { ["hooks", "SessionStart"] }
    for seed in 0..<1_000 as Range<UInt64> {
      let before = RandomJSONC.text(seed: seed, containers: containers)
      let text = try JSONText(before)
      #expect(try text.value(at: part.place) == nil)
      let insertion = try text.insertion(of: part)
      let after = insertion.applied(to: before)
      let shown = "seed \(seed): \(String(decoding: after, as: UTF8.self))"
      let changed = try JSONText(after)
      #expect(try changed.value(at: part.place) == part.value.plain, "\(shown)")
      #expect(try part.place.removing(insertion, from: after) == before, "\(shown)")
      // Without knowing the words that went in, at least the rest stays what it said.
      #expect(
        try rest(of: after, without: part.place, made: insertion.made) == text.root.map { text.plain($0) }, "\(shown)")
      let strict = String(decoding: before, as: UTF8.self)
      if !strict.contains("/"), !strict.contains(/,\s*[}\]]/), !strict.contains("ud83d"), text.root != nil {
        // What strict parsers could read they can read still.
        let bytes = after.starts(with: TextMark.bytes) ? Array(after.dropFirst(3)) : after
        #expect(throws: Never.self, "\(shown)") { try JSONParser().parse(bytes) }
      }
    }
  }

  @Test("what people add in between stays")
  func edits() throws {
    let other = SetupPart(place: .field(["mcpServers", "theirs"]), value: ["command": "x"])
    for seed in 0..<500 as Range<UInt64> {
      let before = RandomJSONC.text(seed: seed, containers: ["mcpServers"])
      let insertion = try JSONText(before).insertion(of: Self.field)
      let after = insertion.applied(to: before)
      let edited = try JSONText(after).insertion(of: other).applied(to: after)
      let left = try JSONText(try Self.field.place.removing(insertion, from: edited))
      #expect(try left.value(at: Self.field.place) == nil)
      #expect(try left.value(at: other.place) == other.value.plain, "seed \(seed)")
      // What was there before says the same.
      let plain = try #require(left.root.map { left.plain($0) })
      let old = try JSONText(before)
      for item in old.root?.items ?? [] where item.name != "mcpServers" {
        #expect(plain[item.name ?? ""] == old.plain(item.value), "seed \(seed)")
      }
    }
  }

  @Test("what had to make room comes back, byte for byte, or by what it said if the file has changed since")
  func replacements() throws {
    func check(_ part: SetupPart, _ other: SetupPart, in old: [UInt8], _ seed: UInt64) throws {
      let rest = try part.place.text(old).removing(part.place, made: 0)
      let replaced = DisplacedPart(of: part.value.plain, from: old, leaving: rest)
      #expect(String(validating: replaced.text, as: UTF8.self) != nil, "seed \(seed)")
      #expect(try part.place.restoring(replaced, in: rest) == old, "seed \(seed)")
      let changed = try other.place.text(rest).insertion(of: other).applied(to: rest)
      let restored = try part.place.text(try part.place.restoring(replaced, in: changed))
      #expect(try restored.value(at: part.place) == part.value.plain, "seed \(seed)")
      #expect(try restored.value(at: other.place) == other.value.plain, "seed \(seed)")
    }
    for seed in 0..<500 as Range<UInt64> {
      let json = RandomJSONC.text(seed: seed, containers: ["mcpServers"])
      let alone = try JSONText(json).insertion(of: Self.field).applied(to: json)
      let theirs = SetupPart(place: .field(["mcpServers", "swärm"]), value: ["command": "x"])
      let behind = try JSONText(alone).insertion(of: theirs).applied(to: alone)
      let other = SetupPart(place: .field(["mcpServers", "b"]), value: ["command": "ü"])
      for text in [alone, behind] { try check(Self.field, other, in: text, seed) }
      let toml = RandomTOML.text(seed: seed)
      let table = SetupPart(place: .table(["mcp_servers", "b"]), value: ["command": "ü"])
      try check(Self.table, table, in: try TOMLText(toml).insertion(of: Self.table).applied(to: toml), seed)
    }
  }

  @Test("a part goes where people would put it, in their form")
  func form() throws {
    let part = SetupPart(place: .field(["mcpServers", "swarm"]), value: ["command": "m", "args": ["a", "b"]])
    func put(_ text: String) throws -> String {
      let bytes = Array(text.utf8)
      return String(decoding: try JSONText(bytes).insertion(of: part).applied(to: bytes), as: UTF8.self)
    }
    #expect(
      try put("") == """
        {
          "mcpServers": {
            "swarm": {
              "command": "m",
              "args": ["a", "b"]
            }
          }
        }

        """)
    #expect(
      try put("{\r\n\t\"mcpServers\": { // ours\r\n\t\t\"a\": {}\r\n\t}\r\n}")
        == "{\r\n\t\"mcpServers\": { // ours\r\n\t\t\"swarm\": {\r\n\t\t\t\"command\": \"m\",\r\n"
        + "\t\t\t\"args\": [\"a\", \"b\"]\r\n\t\t},\r\n\t\t\"a\": {}\r\n\t}\r\n}")
    #expect(
      try put(#"{"mcpServers":{"a":{}}}"#) == #"{"mcpServers":{"swarm": {"command": "m", "args": ["a", "b"]}, "a":{}}}"#
    )
    #expect(
      try put("{\n  \"$schema\": \"s\",\n  \"x\": 1\n}\n").hasPrefix("{\n  \"$schema\": \"s\",\n  \"mcpServers\": {\n"))
  }

  @Test(
    "what is no JSON is refused with the place",
    arguments: [
      ("{\"a\": 1", "line 1, column 8"), ("{\"a\" 1}", "a colon is missing"), ("{\n  \"a\": 1\n  \"b\": 2}", "line 3"),
      ("{a: 1}", "quotation marks"), ("{\"a\": \"x\n\"}", "a string is not closed"),
      ("{} {}", "unexpected text after the end"),
      ("{\"a\": 'x'}", "value"), ("/* {}", "a comment is not closed"), ("{\"a\": 01x}", "is not a value"),
      ("{\"a\": .5}", "is not a value"), ("{\"a\": 1.}", "is not a value"), ("{\"a\": -}", "is not a value"),
      ("[1e]", "is not a value"),
      ("[NaN]", "is not a value"), ("[\"a\\\n\"]", "a string is not closed"),
      (String(repeating: "[", count: 100_000), "levels"),
    ])
  func noJSON(text: String, reason: String) {
    #expect { _ = try JSONText(Array(text.utf8)) } throws: {
      "\($0)".contains("is not JSON") && "\($0)".contains(reason)
    }
  }

  @Test("something else where an object must be, or the same field twice, is refused")
  func otherKinds() throws {
    for text in [#"{"mcpServers": []}"#, #"{"mcpServers": null}"#, "[]", #"{"mcpServers": {}, "mcpServers": {}}"#] {
      #expect(throws: SetupProblem.self) { try JSONText(Array(text.utf8)).insertion(of: Self.field) }
    }
  }

  // MARK: TOML

  private static let table = SetupPart(
    place: .table(["mcp_servers", "swarm"]), value: ["command": "moai-flow", "args": ["mcp", "--project", "/a \"b\""]])

  @Test(
    "TOML gets a table and loses it, byte for byte",
    arguments: [
      "", "\n", "\u{FEFF}model = \"o3\"\n", "model = \"o3\"",
      "model = \"o3\"\r\n\r\n[mcp_servers.a]\r\ncommand = 'x'\r\n",
      "[[profiles]]\nnotes = \"\"\"\n[mcp_servers.swarm]\n\"\"\"\nlist = [ # all\n  \"a\", 'b',\n]\n",
      "mcp_servers.a.command = \"x\" # dotted\nwhen = 1979-05-27 07:32:00\nt = { a = 1, \"b.c\" = [1, 2] }\n\n\n",
    ])
  func table(text: String) throws {
    let before = Array(text.utf8)
    #expect(try TOMLText(before).value(at: Self.table.place) == nil)
    let insertion = try TOMLText(before).insertion(of: Self.table)
    let after = insertion.applied(to: before)
    #expect(try TOMLText(after).value(at: Self.table.place) == Self.table.value.plain)
    #expect(try Self.table.place.removing(insertion, from: after) == before)
    let edited = after + Array("\n[mcp_servers.swarm.env]\nA = \"1\"\n\n# mine\n[other]\n".utf8)
    let left = try TOMLText(try Self.table.place.removing(insertion, from: edited))
    #expect(try left.value(at: Self.table.place) == nil)
    #expect(String(decoding: left.bytes, as: UTF8.self).hasSuffix("# mine\n[other]\n"))
  }

  @Test("TOML in every form gets a table and loses it, also where people have gone on behind it")
  func randomTables() throws {
    func said(_ bytes: [UInt8]) throws -> [StateValue] {
      try TOMLText(bytes).statements.map { .array($0.path.map { StateValue($0) } + [$0.value ?? .null]) }
    }
    for seed in 0..<1_000 as Range<UInt64> {
      let before = RandomTOML.text(seed: seed)
      let insertion = try TOMLText(before).insertion(of: Self.table)
      let after = insertion.applied(to: before)
      let shown = "seed \(seed): \(String(decoding: after, as: UTF8.self))"
      #expect(try TOMLText(after).value(at: Self.table.place) == Self.table.value.plain, "\(shown)")
      #expect(try Self.table.place.removing(insertion, from: after) == before, "\(shown)")
      #expect(try said(TOMLText(after).removing(Self.table.place, made: 0)) == said(before), "\(shown)")
      // A client notes there that the server is switched off, and adds a table of somebody else's.
      let more = (after.last == UInt8(ascii: "\n") ? "" : "\n") + "enabled = false\n"
      #expect(
        try said(Self.table.place.removing(insertion, from: after + Array(more.utf8))) == said(before), "\(shown)")
      let other = Array((more + "[other]\na = 1\n").utf8)
      #expect(try said(Self.table.place.removing(insertion, from: after + other)).count == said(before).count + 2)
    }
  }

  @Test("a table on one line, and what is no TOML, is refused")
  func noTable() throws {
    for text in ["mcp_servers = { a = {} }\n", "mcp_servers.swarm = 1"] {
      #expect(throws: SetupProblem.self) { try TOMLText(Array(text.utf8)).insertion(of: Self.table) }
    }
    for text in ["a = ", "a = \"x\n", "[a", "a = [1 2]", "a = [1,", "= 1", "a = 1 2 ]\nb", "a = \"\\q\"", "a = 1\r"] {
      #expect(throws: SetupProblem.self, "\(text)") { _ = try TOMLText(Array(text.utf8)) }
    }
  }

  // MARK: Lines

  @Test(
    "lines between marks go in at the end and come out, byte for byte",
    arguments: ["", "\u{FEFF}", "# Rules\n", "# Rules", "\u{FEFF}# Rules\r\n\r\nBe kind.\r\n", "a\n\n\n"])
  func lines(text: String) throws {
    let part = SetupPart(place: .lines, value: "## Others\n\n* one")
    let before = Array(text.utf8)
    let insertion = try MarkedText(before).insertion(of: part)
    let after = insertion.applied(to: before)
    #expect(try MarkedText(after).value(at: .lines) == part.value.plain)
    #expect(try part.place.removing(insertion, from: after) == before)
    let edited =
      Array(String(decoding: after, as: UTF8.self).replacing("* one", with: "* two").utf8) + Array("\nmore\n".utf8)
    let left = String(decoding: try part.place.removing(insertion, from: edited), as: UTF8.self)
    #expect(left.hasSuffix("more\n") && !left.contains("Others") && !left.contains("moai-flow"))
  }

  @Test("a section that occurs twice is removed twice", arguments: ["\u{FEFF}", "# Rules\n"])
  func repeatedSection(text: String) throws {
    let part = SetupPart(place: .lines, value: "## Others")
    let once = try MarkedText(Array(text.utf8)).insertion(of: part).applied(to: Array(text.utf8))
    let second = try MarkedText(once).insertion(of: part)
    #expect(try part.place.removing(second, from: second.applied(to: once)) == Array(text.utf8))
  }
}
