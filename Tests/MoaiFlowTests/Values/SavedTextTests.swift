import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@Suite("texts as editors and shells save them") struct SavedTextTests {
  /// A text in UTF-16 or UTF-32, by Swift's own views of it.
  private static func save(_ text: String, as encoding: TextEncoding, hasMark: Bool = true) -> [UInt8] {
    func bytes(_ value: UInt32, _ width: Int, _ isLittle: Bool) -> [UInt8] {
      let little = (0..<width).map { UInt8(truncatingIfNeeded: value >> ($0 * 8)) }
      return isLittle ? little : little.reversed()
    }
    let mark = hasMark ? encoding.mark : []
    return switch encoding {
    case .utf8: mark + Array(text.utf8)
    case .utf16LittleEndian: mark + text.utf16.flatMap { bytes(UInt32($0), 2, true) }
    case .utf16BigEndian: mark + text.utf16.flatMap { bytes(UInt32($0), 2, false) }
    case .utf32LittleEndian: mark + text.unicodeScalars.flatMap { bytes($0.value, 4, true) }
    case .utf32BigEndian: mark + text.unicodeScalars.flatMap { bytes($0.value, 4, false) }
    }
  }

  @Test("a text in any encoding, with a mark or without, comes out as UTF-8", arguments: TextEncoding.allCases)
  func everyEncodingIsRead(encoding: TextEncoding) {
    for text in ["{}", "1", "[\"grün 🐝 \u{FEFF}\"]\r\n", "\"漢字\""] {
      for hasMark in [true, false] {
        let saved = Self.save(text, as: encoding, hasMark: hasMark)
        #expect(TextDecoder.text(of: saved) == Array(text.utf8), "\(text), mark: \(hasMark)")
      }
    }
  }

  @Test(
    "a leading line feed is returned at once, and does not decide the encoding",
    arguments: [TextEncoding.utf8, .utf16LittleEndian, .utf32LittleEndian], ["", "{}"])
  func leadingLineFeed(encoding: TextEncoding, rest: String) {
    var decoder = TextDecoder()
    let pieces = Self.save("\n" + rest, as: encoding, hasMark: false).map { decoder.decode([$0]) }
    let end = decoder.finish()
    #expect(pieces.first == [0x0A])
    #expect(Array(pieces.dropFirst().joined()) + end == Array(rest.utf8))
  }

  @Test("the pieces in which a text comes make no difference", arguments: 0..<20)
  func piecesMakeNoDifference(seed: UInt64) {
    var random = SplitMix64(seed: seed)
    for _ in 0..<100 {
      let length = random.below(40)
      let scalars = (0..<length).map { _ in
        Unicode.Scalar(UInt32([0x80, 0x800, 0x10000, 0x110000][random.below(4)] - 1 - random.below(0x70))) ?? "a"
      }
      let text = "\"" + String(String.UnicodeScalarView(scalars))
      let encoding = TextEncoding.allCases[random.below(5)]
      let saved = Self.save(text, as: encoding, hasMark: random.below(2) == 0)
      var decoder = TextDecoder()
      var read: [UInt8] = []
      var rest = saved[...]
      while !rest.isEmpty {
        let count = 1 + random.below(7)
        read += decoder.decode(Array(rest.prefix(count)))
        rest = rest.dropFirst(count)
      }
      #expect(read + decoder.finish() == Array(text.utf8), "\(saved)")
    }
  }

  @Test("what is damaged in UTF-16 is no UTF-8 either")
  func damageStays() {
    let half: [UInt8] = [0xFF, 0xFE, 0x22, 0x00, 0x3D, 0xD8, 0x22, 0x00]
    #expect(UTF8Fault(in: TextDecoder.text(of: half)[...])?.offset == 1)
    let cut = TextDecoder.text(of: [0xFF, 0xFE, 0x22, 0x00, 0x41])
    #expect(UTF8Fault(in: cut[...])?.description.contains("ends in the middle of a character") == true)
  }

  @Test("a text without a mark whose second character is a zero stays what it is, unless it is JSON")
  func textsAreNotGuessed() {
    #expect(TextDecoder.text(of: [0x61, 0], beginsWithASCII: false) == [0x61, 0])
    #expect(TextDecoder.text(of: [0x31, 0]) == [0x31])
  }

  @Test("UTF-8 is what Swift takes for it", arguments: 0..<10)
  func faultsAreThoseOfUTF8(seed: UInt64) {
    var random = SplitMix64(seed: seed)
    let edges: [UInt8] = [
      0, 0x7F, 0x80, 0x8F, 0x90, 0x9F, 0xA0, 0xBF, 0xC0, 0xC2, 0xDF, 0xE0, 0xED, 0xEF, 0xF0, 0xF4, 0xF5,
    ]
    for _ in 0..<2_000 {
      let bytes = (0..<random.below(6)).map { _ in edges[random.below(edges.count)] }
      let fault = UTF8Fault(in: bytes[...])
      #expect((fault == nil) == (String(validating: bytes, as: UTF8.self) != nil), "\(bytes)")
      if let fault { #expect(String(validating: bytes[..<fault.offset], as: UTF8.self) != nil, "\(bytes)") }
    }
  }
}

@Suite("a mistake in JSON is named by its cause") struct JSONMistakeTests {
  @Test(
    "§2.1 what people save in place of JSON",
    arguments: [
      ("", "there is nothing here"), (" \n", "there is nothing here"),
      ("// settings\n{}", "line 1, column 1 (byte 0): a comment"), ("{\"a\": 1 /* one */}", "a comment"),
      ("{\"a\": 1,\n # two\n \"b\": 2}", "line 2, column 2 (byte 10): a comment"),
      ("[1, 2,]", "a comma with nothing after it"), ("{\"a\": 1,\n}", "line 2, column 1"),
      ("{'a': 1}", "single quotes"),
      ("['a']", "at /0: single quotes"), ("```json\n{}\n```", "a Markdown fence"), ("{}\n```", "a Markdown fence"),
      ("{“a”: 1}", "U+201C, left double quotation mark; JSON needs plain double quotes"),
      ("{\"a\":\u{A0}1}", "U+A0, no-break space"), ("[NaN]", "NaN, which is not a number"),
      ("[-Infinity]", "Infinity, which is not a number"), ("{\"a\": True}", "at /a: True, which JSON writes as true"),
      ("[None]", "None, which JSON writes as null"), ("[undefined]", "undefined"),
      ("{\"a\": 1}\n{\"a\": 2}", "JSON Lines"),
      ("1\r2", "save the file with LF line endings"),
      ("{\"p\": \"C:\\Users\"}", "a backslash in a string is written twice"),
      ("{}\u{1A}", "after the end of the value: the control character 0x1a"), ("[01]", "an extra zero"),
      ("{\"a\": 1,5}", "a comma in a number"), ("[+1]", "must begin with a digit or a minus"),
      ("[.5]", "a digit or a minus"),
      ("{a: 1}", "names must have double quotes"),
      ("\"a\nb\"", "write the line end as \\n"),
      ("\"a\tb\"", "write it as \\t"),
      ("<!doctype html>", "HTML or XML"), ("port: 8420\n", "YAML or TOML"), ("port = 8420\n", "YAML or TOML"),
      ("key;value\na;1\n", "a table (CSV)"), ("18446744073709551615", "send it as a string"),
      ("{\"a\": 1", "the text ends where"), ("[1] ]", "unexpected text after"),
      ("nul", "the text has \"n\" where a value should be"),
      ("PK\u{3}\u{4}…", "a ZIP file, not text, as spreadsheets"), ("SQLite format 3\0", "restore"),
    ])
  func causes(text: String, cause: String) {
    let error = #expect(throws: JSONMistake.self) { try JSONParser().parse(saved: Array(text.utf8)) }
    #expect(error?.description.contains(cause) == true, "\(error?.description ?? "")")
  }

  @Test("a text in a code page is said to be one, with the byte and its place")
  func codePages() {
    let saved = Array("{\n  \"a\": \"gr".utf8) + [0xFC] + Array("n\"}".utf8)
    let error = #expect(throws: JSONMistake.self) { try JSONParser().parse(saved: saved) }
    #expect(
      error?.description
        == "line 2, column 11 (byte 12), at /a: invalid UTF-8: this is text in cp1252 or another code page (byte 0xfc, "
        + "there \"ü\"); save it as UTF-8")
    let gzip: [UInt8] = [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3, 0x0A]
    #expect(throws: JSONMistake.self) { try JSONParser().parse(saved: gzip) }
  }

  @Test("the body of a request may begin with a byte-order mark, and is read strictly behind it")
  func bodies() throws {
    func parse(_ text: String) throws -> StateValue {
      try Array(text.utf8).withUnsafeBytes { try JSONParser().parse(body: $0) }
    }
    #expect(try parse("\u{FEFF}[1]") == [1])
    #expect(throws: JSONError.self) { try parse("\u{FEFF}\u{FEFF}[1]") }
    #expect(throws: JSONError.self) { try parse("[1,]") }
  }
}
