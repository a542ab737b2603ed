import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

@testable import ProcessTestSupport

@Suite("backup and restore", .processes)
struct BackupCommandTests {
  let folder: TemporaryFolder
  let moai: MoaiFlowProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
    try moai("swarms", "create", "research").expectSuccess()
    for _ in 0..<3 { try moai("state", "incr", "n").expectSuccess() }
  }

  @Test(
    "§10.1 what was saved comes back under new epochs, from a file and from a folder", arguments: ["b.sqlite", "b/"])
  func thereAndBack(name: String) throws {
    let place = folder.path + "/" + name
    let saved = try moai("backup", place, "--json").json()
    #expect(saved.fieldNames == ["bytes", "file", "swarms"])
    #expect(
      saved["swarms"] == [["revision": 3, "swarm": "default"], ["revision": 0, "swarm": "research"]])
    let cursor = try #require(try moai("swarms", "show", "default", "--json").json()["cursor"]?.stringValue)
    try moai("state", "incr", "n").expectSuccess("4\n")
    let other = folder.path + "/other"
    let restored = try moai("restore", place, "--data", other, "--json").json()
    #expect(restored["folder"] == .string(UTF8String(other)))
    #expect(restored["swarms"]?.arrayValue?.map { $0["revision"] } == [3, 0])
    #expect(restored["swarms"]?.arrayValue?[0].fieldNames == ["epoch", "revision", "swarm"])
    try moai("state", "get", "n", "--data", other).expectSuccess("3\n")
    try moai("check", "--data", other).expectSuccess()
    #expect(try moai("state", "changes", "--since", cursor, "--data", other, "--json").json()["snapshot"] == true)
    try moai("state", "incr", "n", "--data", other).expectSuccess("4\n")
    try moai("state", "get", "n").expectSuccess("4\n")
  }

  @Test("a backup is made beside the process that holds the folder")
  func besideTheHolder() async throws {
    let store = try await SQLiteStore(folder: moai.folder)
    let answer = try moai("backup", folder.path + "/b.sqlite")
    answer.expectSuccess("default\t3\nresearch\t0\n")
    #expect(answer.errors.contains("saved 2 swarms as "))
    try await store.close()
  }

  @Test("restore and move say that the tokens stayed behind")
  func tokensStayBehind() throws {
    try moai("token", "create", "--role", "admin").expectSuccess()
    let (file, other, moved) = (folder.path + "/b.sqlite", folder.path + "/other", folder.path + "/moved")
    try moai("backup", file).expectSuccess()
    let restored = try moai("restore", file, "--data", other)
    #expect(restored.status == 0 && restored.errors.contains("copy the original tokens.json to \(other)/tokens.json"))
    // Deleting the empty token file turns authentication off.
    try FileManager.default.removeItem(atPath: other + "/tokens.json")
    #expect(try !moai("move", "--from", other, "--to", folder.path + "/open").errors.contains("tokens"))
    #expect(try moai("move", "--from", moai.folder, "--to", moved).errors.contains("\(moved)/tokens.json"))
    // A folder whose swarms are gone may still have them.
    for name in try FileManager.default.contentsOfDirectory(atPath: moai.folder) where name.hasPrefix("swarms.sqlite") {
      try FileManager.default.removeItem(atPath: moai.folder + "/" + name)
    }
    #expect(try !moai("restore", file).errors.contains("tokens"))
  }

  @Test("nothing is replaced, and what cannot be used is named")
  func refusals() throws {
    let file = try folder.file("b.sqlite", Array("hello\n".utf8))
    try moai("backup", file).expectFailure(2, "a backup cannot replace it")
    #expect(try folder.bytes("b.sqlite") == Array("hello\n".utf8))
    try moai("backup", "").expectFailure(2, "FILE cannot be empty")
    try moai("backup", "-").expectFailure(2, "cannot go to standard output")
    try moai("backup", folder.path + "/c.sqlite", "--data", folder.path + "/none").expectFailure(2, "does not exist")
    try moai("backup", folder.path + "/none/c.sqlite").expectFailure(3, "/none/c.sqlite")
    try moai("restore", file, "--data", folder.path + "/new").expectFailure(3, "is not an SQLite database")
    try moai("restore", folder.path + "/none", "--data", folder.path + "/new").expectFailure(2, "does not exist")
    try moai("backup", folder.path + "/good.sqlite").expectSuccess()
    try moai("move", "--from", folder.path + "/good.sqlite", "--to", folder.path + "/new").expectFailure(
      2, "moai-flow restore")
    let before = try content(in: folder)
    try moai("restore", folder.path + "/good.sqlite").expectFailure(2, "already holds swarms")
    #expect(try content(in: folder) == before)
  }
}
