import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport
@testable import moai_flow

extension MoaiFlowProcess {
  /// The lines that the program shows on a terminal of 80 columns, without colours.
  func screen(_ arguments: String...) throws -> [String] { try screen(arguments) }

  func screen(_ arguments: [String]) throws -> [String] {
    var (terminal, program): (Int32, Int32) = (-1, -1)
    try #require(openpty(&terminal, &program, nil, nil, nil) == 0)
    defer { for end in [terminal, program] { close(end) } }
    let output = FileHandle(fileDescriptor: program)
    var plain = self
    plain.environment["NO_COLOR"] = "1"
    #expect(try plain.run(arguments, output: output).status == 0)
    // It comes behind everything that the program wrote.
    try output.write(contentsOf: Data([0]))
    var (shown, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
    while shown.last != 0 {
      let count = read(terminal, &buffer, buffer.count)
      try #require(count > 0)
      shown += buffer.prefix(count)
    }
    return String(decoding: shown.dropLast(), as: UTF8.self).split(whereSeparator: \.isNewline).map(String.init)
  }
}

@Suite("what a terminal shows", .processes)
struct TerminalTests {
  @Test("a table is aligned under its heading and cut to the width; in a pipe it is fields and tabs")
  func table() {
    var table = TextTable("KEY", "VALUE")
    table.add(["long-key", "1234567890"])
    table.add(["k", ""])
    #expect(table.lines(isInteractive: true, width: 16) == ["KEY       VALUE", "long-key  12345…", "k         "])
    #expect(table.lines(isInteractive: false, width: 16) == ["long-key\t1234567890", "k\t"])
  }

  @Test(
    "wide characters and emoji take two columns, marks on others none",
    arguments: [
      ("日本", 4), ("한글", 4), ("ｆｕ", 4), ("🦆", 2), ("❤️", 2), ("e\u{301}é", 2), ("…●", 2), ("\u{1B}[1mbold\u{1B}[0m", 4),
    ])
  func columns(text: String, columns: Int) {
    #expect(text.columns == columns)
  }

  @Test("a line with wide characters is no wider than the terminal: a watched table is drawn again in its place")
  func wideTable() {
    var table = TextTable("KEY", "VALUE")
    table.add(["日本", "1234567日本"])
    table.add(["k", "1"])
    #expect(table.lines(isInteractive: true, width: 15) == ["KEY   VALUE", "日本  1234567…", "k     1"])
  }

  @Test("watched in a pipe, a line is new when something else in it has changed than what time alone changes")
  func watched() {
    var screen = LiveTable()
    func news(_ rows: [String]...) -> [String] {
      var table = TextTable("AGENT", "SILENT", "DOES")
      for row in rows { table.add(row) }
      return screen.news(of: table, clock: 1)
    }
    #expect(news(["ann", "0", "tests"], ["ben", "7", ""]) == ["ann\t0\ttests", "ben\t7\t"])
    #expect(news(["ann", "1", "tests"], ["ben", "8", "builds"]) == ["ben\t8\tbuilds"])
    #expect(news(["ann", "2", "tests"], ["ben", "0", "builds"]).isEmpty)
  }

  @Test("two that write to one file at the same time leave the whole of one, and nothing beside it")
  func outputFiles() throws {
    let folder = try TemporaryFolder()
    let path = folder.path + "/export.jsonl"
    let files = [try OutputFile(path: path), try OutputFile(path: path)]
    for line in 0..<3 {
      for (number, file) in files.enumerated() { try file.write([.int(Int64(number)), .int(Int64(line))]) }
    }
    for file in files { try file.finish() }
    #expect(String(decoding: try folder.bytes("export.jsonl"), as: UTF8.self) == "[1, 0]\n[1, 1]\n[1, 2]\n")
    #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == ["export.jsonl"])
  }

  @Test("what an interrupted export has left gives way to the next one")
  func interruptedOutput() throws {
    let folder = try TemporaryFolder()
    let path = folder.path + "/export.jsonl"
    try Data("half a line".utf8).write(to: URL(fileURLWithPath: path + ".part"))
    let file = try OutputFile(path: path)
    try file.write([1])
    try file.finish()
    #expect(String(decoding: try folder.bytes("export.jsonl"), as: UTF8.self) == "[1]\n")
    #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path) == ["export.jsonl"])
  }

  @Test("JSON that fits stays on one line, the rest is indented, and both read back as the same value")
  func prettyJSON() throws {
    let value: StateValue = ["list": [1, 2, 3], "text": "0123456789", "deep": ["a": ["b": [true, false]]]]
    #expect(PrettyJSON.text(value, width: 200) == JSONWriter.text(value, style: .spaced))
    let narrow = PrettyJSON.text(value, width: 24)
    #expect(
      narrow == """
        {
          "deep": {
            "a": {
              "b": [
                true,
                false
              ]
            }
          },
          "list": [1, 2, 3],
          "text": "0123456789"
        }
        """)
    #expect(try JSONParser().parse(narrow) == value)
  }
}
