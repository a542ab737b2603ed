import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

@Suite("deleted keys, from the command line", .processes)
struct DeletedKeysTests {
  let folder: TemporaryFolder
  let moai: MoaiFlowProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
  }

  private func holds(_ text: String, _ file: String) throws -> Bool {
    try Data(contentsOf: URL(fileURLWithPath: file)).range(of: Data(text.utf8)) != nil
  }

  @Test("§4.10 §4.11 after trim no backup names a key that was deleted, and a late writer is told so")
  func trimming() throws {
    try moai("state", "set", "kept", "1").expectSuccess()
    try moai("state", "set", "secret-plan", #""word""#).expectSuccess()
    let revision = try #require(try moai("state", "get", "secret-plan", "--json").json()["revision"]?.intValue)
    try moai("state", "delete", "secret-plan").expectSuccess()
    let (before, after) = (folder.path + "/before.sqlite", folder.path + "/after.sqlite")
    try moai("backup", before).expectSuccess()
    try moai("swarms", "trim", "default", "--yes").expectSuccess()
    try moai("backup", after).expectSuccess()
    #expect(try holds("secret-plan", before))
    #expect(try !holds("secret-plan", after))
    try moai("check").expectSuccess()

    try moai("state", "set", "secret-plan", "2", "--base", "\(revision)").expectFailure(
      1, "is too old, because history is trimmed")
    try moai("state", "set", "secret-plan", "2", "--if-revision", "\(revision)").expectFailure(1, "secret-plan")
    try moai("state", "get", "secret-plan").expectFailure(1, "no such key")
    try moai("state", "set", "secret-plan", "2").expectSuccess()
    #expect(try moai("state", "get", "secret-plan", "--json").json()["version"] == 1)
    try moai("check").expectSuccess()
  }
}
