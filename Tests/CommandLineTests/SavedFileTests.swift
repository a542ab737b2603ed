import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// A file as it comes out of an editor, a shell or a spreadsheet.
private struct SavedForm: CustomTestStringConvertible, Sendable {
  let name: String
  /// What the message says; nil: it is read with the same result.
  var cause: String?
  let save: @Sendable (String) -> [UInt8]

  var testDescription: String { name }

  private static func utf16(_ text: String, isLittle: Bool) -> [UInt8] {
    text.utf16.flatMap { unit in
      let bytes = [UInt8(unit & 0xFF), UInt8(unit >> 8)]
      return isLittle ? bytes : bytes.reversed()
    }
  }

  private static func utf32(_ text: String, isLittle: Bool) -> [UInt8] {
    text.unicodeScalars.flatMap { scalar in
      let bytes = (0..<4).map { UInt8(scalar.value >> ($0 * 8) & 0xFF) }
      return isLittle ? bytes : bytes.reversed()
    }
  }

  static let all: [SavedForm] = [
    SavedForm(name: "as it is") { Array($0.utf8) },
    SavedForm(name: "UTF-8 with a mark") { Array(("\u{FEFF}" + $0).utf8) },
    SavedForm(name: "UTF-16, as PowerShell writes") { utf16("\u{FEFF}" + $0, isLittle: true) },
    SavedForm(name: "UTF-16, big end first") { utf16("\u{FEFF}" + $0, isLittle: false) },
    SavedForm(name: "UTF-16 without a mark") { utf16($0, isLittle: true) },
    SavedForm(name: "UTF-16 without a mark, big end first") { utf16($0, isLittle: false) },
    SavedForm(name: "UTF-32") { utf32("\u{FEFF}" + $0, isLittle: true) },
    SavedForm(name: "UTF-32, big end first") { utf32("\u{FEFF}" + $0, isLittle: false) },
    SavedForm(name: "Windows line ends") { Array($0.replacing("\n", with: "\r\n").utf8) },
    SavedForm(name: "PowerShell, line ends too") {
      utf16("\u{FEFF}" + $0.replacing("\n", with: "\r\n"), isLittle: true)
    },
    SavedForm(name: "blank lines at the end") { Array(($0 + "\n\r\n  \n").utf8) },
    SavedForm(name: "a code page", cause: "cp1252") { text in text.unicodeScalars.map { UInt8($0.value & 0xFF) } },
    SavedForm(name: "a comment", cause: "a comment") { Array(("// mine\n" + $0).utf8) },
    SavedForm(name: "a fence", cause: "a Markdown fence") { Array(("```json\n" + $0 + "```\n").utf8) },
    SavedForm(name: "single quotes", cause: "single quotes") { Array($0.replacing("\"", with: "'").utf8) },
    SavedForm(name: "nothing", cause: "empty|nothing here") { _ in [] },
    SavedForm(name: "gzip", cause: "gzip") { [0x1F, 0x8B, 8, 0, 0, 0, 0, 0, 0, 3] + Array($0.utf8) },
    SavedForm(name: "a spreadsheet", cause: "spreadsheet") {
      Array("PK\u{3}\u{4}\u{14}\0\u{6}\0".utf8) + Array($0.utf8)
    },
  ]
}

@Suite("every file is read as people save it, or the message names the cause", .processes) struct SavedFileTests {
  private let folder: TemporaryFolder
  private let moai: MoaiFlowProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
  }

  /// Saves the text in that form, and expects what the form says of the command that reads it.
  private func expect(
    _ form: SavedForm, of text: String, sameAs expected: String, _ location: SourceLocation = #_sourceLocation,
    read: (_ path: String, _ bytes: [UInt8]) throws -> MoaiFlowProcess.Answer
  ) throws {
    let bytes = form.save(text)
    let answer = try read(try folder.file("saved", bytes), bytes)
    if let cause = form.cause {
      let isNamed = cause.split(separator: "|").contains { answer.errors.contains($0) }
      #expect(answer.status == 2 && isNamed, "\(answer)", sourceLocation: location)
      #expect(answer.errors.filter(\.isNewline).count == 1, "\(answer)", sourceLocation: location)
    } else {
      let printed = answer.output + answer.errors
      #expect(printed.contains(expected), "\(answer)", sourceLocation: location)
    }
  }

  @Test("resolve", arguments: SavedForm.all)
  fileprivate func resolve(form: SavedForm) throws {
    let text = """
      [{"state_key": "n", "value": "süß", "version": 1, "timestamp": "2025-11-29 10:00:00+00:00", "agent_id": "a"},
       {"state_key": "n", "value": "grün", "version": 2, "timestamp": "2025-11-29T11:00:00+0000", "agent_id": "b"}]

      """
    try expect(form, of: text, sameAs: #""value": "grün""#) { path, _ in
      try moai("resolve", "--strategy", "lww", path)
    }
    try expect(form, of: text, sameAs: #""value": "grün""#) { _, bytes in
      try moai("resolve", "--strategy", "lww", input: bytes)
    }
  }

  @Test("values, settings and the configuration of a hub", arguments: SavedForm.all)
  fileprivate func documents(form: SavedForm) throws {
    try moai("swarms", "create", "work").expectSuccess()
    try expect(form, of: "{\"a\": \"grün\",\n \"b\": 1}\n", sameAs: #"{"a": "grün", "b": 1}"#) { _, bytes in
      try moai("state", "set", "k", "-", input: bytes)
    }
    let settings = "{\"policies\":\n [{\"pattern\": \"grün/*\", \"crdt_type\": \"counter\"}]}\n"
    try expect(form, of: settings, sameAs: "the settings of work apply from revision") { path, _ in
      try moai("swarms", "settings", "work", path)
    }
    // No hub starts with this engine, and its name says what was read.
    let problem = "the engine must be sqlite, or nats://HOST:PORT for several hubs, not grün"
    try expect(form, of: "{\"engine\":\n \"grün\"}\n", sameAs: problem) { path, _ in
      try moai("serve", "--config", path)
    }
  }

  @Test("tokens", arguments: SavedForm.all)
  fileprivate func tokens(form: SavedForm) throws {
    try moai("state", "incr", "n").expectSuccess()
    try moai("token", "create", "--role", "observer", "--note", "grün").expectSuccess()
    let text = String(decoding: try folder.bytes("data/tokens.json"), as: UTF8.self)
    let saved = form.save(text)
    try Data(saved).write(to: URL(fileURLWithPath: moai.folder + "/tokens.json"))
    let answer = try moai("token", "list")
    if let cause = form.cause {
      #expect(answer.status != 0 && cause.split(separator: "|").contains { answer.errors.contains($0) }, "\(answer)")
    } else {
      #expect(answer.output.hasSuffix("\tgrün\n"), "\(answer)")
    }
  }

  @Test("exports", arguments: SavedForm.all)
  fileprivate func exports(form: SavedForm) throws {
    try moai("state", "set", "k", "grün").expectSuccess()
    let text = try moai("export").output
    // An export has no letter that a code page changes.
    guard form.cause != "cp1252" else { return }
    try expect(form, of: text, sameAs: "imported 1 entries as copy") { path, _ in
      try moai("import", path, "--swarm", "copy")
    }
  }

  @Test("keys that sign votes")
  func votingKeys() throws {
    let key = folder.path + "/bob.key"
    try moai("agents", "register", "bob", "--key", key).expectSuccess()
    let before = try moai("agents", "list", "--json").json()["agents"]?.arrayValue?.first?["public_key"]
    let text = String(decoding: try folder.bytes("bob.key"), as: UTF8.self)
    for form in SavedForm.all where form.cause == nil && !form.name.contains("without") {
      let saved = try folder.file("saved.key", form.save(text))
      try moai("agents", "register", "bob", "--key", saved).expectSuccess()
      let after = try moai("agents", "list", "--json").json()["agents"]?.arrayValue?.first?["public_key"]
      #expect(after == before && before != nil, "\(form.name)")
    }
  }

  @Test("a text from standard input loses its mark and nothing else")
  func texts() throws {
    let text = "  grün\r\n```json\n"
    for form in SavedForm.all.prefix(4) {
      let answer = try moai("state", "set", "k", "-", "--string", "--json", input: form.save(text))
      #expect(try answer.json()["value"] == StateValue(text), "\(form.name)")
    }
    try moai("state", "set", "k", "-", "--string", input: [0x61, 0x0A, 0xFC]).expectFailure(2, "cp1252")
  }

  @Test("with --lines a file of PowerShell has an answer for each line")
  func lines() throws {
    let line = #"[{"state_key":"n","value":"ü","version":1,"timestamp":"2025-11-29 10:00:00Z","agent_id":"a"}]"#
    for form in SavedForm.all where form.cause == nil && !form.name.hasPrefix("blank") {
      let answer = try moai("resolve", "--strategy", "lww", "--lines", input: form.save("\(line)\n\(line)\n"))
      answer.expectSuccess()
      #expect(answer.lines.count == 2, "\(form.name)")
    }
  }
}
