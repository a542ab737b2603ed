import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

@testable import ProcessTestSupport
@testable import moai_flow

@Suite("export and import", .processes)
struct ExportImportTests {
  let folder: TemporaryFolder
  let moai: MoaiFlowProcess
  let lines: [String]

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
    try moai("state", "incr", "n", "3").expectSuccess()
    try moai("state", "add", "n", "1").expectFailure(1, "n: it holds a counter")
    try moai("state", "set", "m", #"{"f": 1, "g": [true]}"#, "--type", "map", "--agent", "bob").expectSuccess()
    try moai("state", "put", "m", "f", "2").expectSuccess()
    try moai("state", "set", "gone", "1").expectSuccess()
    try moai("state", "delete", "gone").expectSuccess()
    lines = try moai("export").lines
  }

  private func importing(_ lines: [String], from shape: String = "e.jsonl") throws -> MoaiFlowProcess.Answer {
    let file = try folder.file(shape, Array(lines.map { $0 + "\n" }.joined().utf8))
    return try moai("import", file, "--swarm", "copy")
  }

  private static func withoutEpochs(_ output: String) -> String {
    output.replacing(/"cursor": "[0-9a-f]{16}-/, with: "\"cursor\": \"-")
  }

  @Test("an imported swarm has equal values, revisions and history, and an epoch of its own")
  func roundTrip() throws {
    let file = folder.path + "/out.jsonl"
    try moai("export", file).expectSuccess("")
    #expect(try folder.bytes("out.jsonl") == Array((lines.joined(separator: "\n") + "\n").utf8))
    let answer = try moai("import", file, "--swarm", "copy", "--json").json()
    #expect(answer.fieldNames == ["epoch", "revision", "swarm"])
    #expect(answer["revision"] == 6)
    for command in [["state", "list", "--values", "--json"], ["log", "--json"]] {
      let (original, copy) = (try moai.run(command), try moai.run(command + ["--swarm", "copy"]))
      #expect(Self.withoutEpochs(original.output) == Self.withoutEpochs(copy.output))
    }
    let original = try moai("swarms", "show", "default", "--json").json()
    #expect(original["epoch"] != answer["epoch"])
    try moai("check").expectSuccess()
    try moai("state", "incr", "n", "--swarm", "copy").expectSuccess("4\n")
    try moai("state", "get", "n").expectSuccess("3\n")
    try moai("state", "get", "n", "--swarm", "copy", "--at", try #require(original["cursor"]?.stringValue))
      .expectFailure(1, "another epoch")
  }

  @Test("an export of default becomes the one of a new folder, where nothing has been written")
  func intoANewFolder() throws {
    let (file, new) = (folder.path + "/e.jsonl", folder.path + "/new")
    try moai("export", file).expectSuccess("")
    try moai("import", file, "--data", new).expectSuccess()
    try moai("state", "get", "n", "--data", new).expectSuccess("3\n")
    try moai("import", file, "--data", new).expectFailure(1, "swarm \"default\" already exists")
    try moai("state", "get", "n", "--data", new).expectSuccess("3\n")
  }

  @Test("- is standard output, as it is standard input of an import; a file of that name is ./-")
  func dash() throws {
    var here = moai
    here.workingFolder = folder.path
    #expect(try here("export", "-").lines == lines)
    #expect(throws: (any Error).self) { try folder.bytes("-") }
    try here("export", "./-").expectSuccess("")
    #expect(try folder.bytes("-") == Array((lines.joined(separator: "\n") + "\n").utf8))
  }

  @Test("swarms are moved only if the target has none of their names, but for an empty default")
  func move() throws {
    var elsewhere = moai
    elsewhere.environment["MOAI_FLOW_DATA"] = folder.path + "/other"
    for name in ["early", "late"] { try moai("swarms", "create", name).expectSuccess() }
    try elsewhere("swarms", "create", "late").expectSuccess()
    let names = try elsewhere("swarms", "list").lines
    try moai("move", "--from", moai.folder, "--to", folder.path + "/other").expectFailure(
      1, "nothing was moved: \(folder.path)/other already has late; delete the swarms that you do not need")
    #expect(try elsewhere("swarms", "list").lines == names)
    try elsewhere("swarms", "delete", "late", "--yes").expectSuccess()
    #expect(try moai("move", "--from", moai.folder, "--to", folder.path + "/other").status == 0)
    try elsewhere("state", "get", "n").expectSuccess("3\n")
  }

  @Test("who moves swarms back from servers is not told to delete by a command that finds those on the servers")
  func moveBack() throws {
    let old = folder.path + "/old"
    try moai("swarms", "create", "late").expectSuccess()
    try moai("swarms", "create", "late", "--data", old).expectSuccess()
    try #"{"servers": "nats://a:4222"}"#.write(toFile: old + "/servers.json", atomically: true, encoding: .utf8)
    let refused = try moai("move", "--from", moai.folder, "--to", old)
    refused.expectFailure(
      1, "nothing was moved: \(old) already has late; these are old copies of swarms that are now on NATS servers")
    #expect(refused.errors.contains("delete the swarms.sqlite* files") && !refused.errors.contains("swarms delete"))
  }

  @Test("of several swarms to which somebody wrote while they were moved, each has to be moved again")
  func writtenMeanwhile() {
    func advice(_ names: String...) -> String { MoveCommand.incomplete(names, at: "b").message }
    #expect(
      advice("lab").hasSuffix(
        "delete the copy with 'moai-flow swarms delete lab --data b', and repeat this command with --swarm lab"))
    let several = advice("lab", "shop")
    #expect(several.hasPrefix("lab, shop changed during the move"))
    #expect(
      several.hasSuffix(
        "delete each copy with 'moai-flow swarms delete NAME --data b', and repeat this command with --swarm NAME"))
  }

  @Test("§5.6 a swarm that was restored thousands of times is imported, with all its epochs")
  func manyEpochs() async throws {
    let count: Revision = 3_000
    let entries = try (1...count).map { revision in
      let entry = Entry(
        author: try AgentID("a"), id: CommandID(high: 1, low: UInt64(revision)), requestHash: 0,
        command: .state(.write([KeyWrite(key: try StateKey("n"), content: .operations([.increment(1)]))])))
      return JournalEntry(revision: revision, appendedAt: 1_000, payload: entry.encoded())
    }
    let past = (1..<count).map { PastEpoch(Epoch(UInt64($0)), last: $0) }
    let store = try await SQLiteStore(folder: moai.folder)
    let old = try await store.restore(SwarmName("old"), checkpoint: nil, entries: Pages(entries), after: past)
    try await store.close()

    let file = folder.path + "/old.jsonl"
    try moai("export", file, "--swarm", "old").expectSuccess()
    try moai("import", file, "--swarm", "new").expectSuccess()
    let reader = try await SQLiteStore(readingFrom: moai.folder)
    #expect(try await reader.open(SwarmName("new")).pastEpochs == past.followed(by: old.epoch, last: count))
    try await reader.close()
  }

  @Test("the export is a header, a line for each entry, a trailer")
  func format() throws {
    let json = try lines.map { try JSONParser().parse($0) }
    #expect(json.count == 8)
    #expect(json[0].fieldNames == ["epoch", "format", "head", "swarm", "version"])
    #expect(json[0]["format"] == "moai-flow-export")
    #expect(json[0]["head"] == 6)
    #expect(json[1].fieldNames == ["appended_at", "hash", "payload", "revision"])
    #expect(json[7].fieldNames == ["chain", "count", "end", "hash"])
    #expect(json[7]["count"] == 6)
  }

  @Test("what is wrong is named with its line and field")
  func errorsNameTheLine() throws {
    let before = try content(in: folder)
    try importing([]).expectFailure(2, "e.jsonl: the file is empty")
    try importing(Array(lines.dropLast())).expectFailure(2, "truncated: it ends after entry 6")
    try importing(["{}"]).expectFailure(2, "line 1: /format: this is not an export")
    try importing(["hello"]).expectFailure(2, "line 1: column 1")
    let newer = lines[0].replacingOccurrences(of: "\"version\": 1", with: "\"version\": 2")
    try importing([newer]).expectFailure(2, "line 1: /version: this export has an unsupported format version")
    let extra = lines[1].replacingOccurrences(of: "\"revision\"", with: "\"revison\"")
    try importing([lines[0], extra]).expectFailure(2, "line 2: /revison: there is no such field")
    try importing([lines[0]] + lines[2...]).expectFailure(
      2, "line 2: /revision: the file is damaged: expected entry 1, but found entry 2")
    try importing(lines + ["{}"]).expectFailure(2, "line 9: unexpected text after the last line")
    try moai("import", "-", "--swarm", "copy").expectFailure(2, "standard input: the file is empty")
    #expect(try content(in: folder) == before)
  }

  @Test("a swarm that is there is not touched, and a bad file makes no folder")
  func existingSwarmStays() throws {
    let file = try folder.file("e.jsonl", Array(lines.map { $0 + "\n" }.joined().utf8))
    let before = try content(in: folder)
    try moai("import", file).expectFailure(1, "swarm \"default\" already exists")
    #expect(try content(in: folder) == before)
    let fresh = folder.path + "/fresh"
    try moai("import", try folder.file("bad", []), "--swarm", "s", "--data", fresh).expectFailure(2, "empty")
    #expect(!FileManager.default.fileExists(atPath: fresh))
    try moai("import", file, "--swarm", "s", "--data", fresh).expectSuccess()
  }
}
