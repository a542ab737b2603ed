import Foundation
import MoaiFlow
import Testing

@testable import MoaiFlowWorkspace
@testable import ProcessTestSupport

/// Entries that `init` has written in another place, and that came here with a clone or out of one.
extension InitCommandTests {
  @Test("entries that came with a clone name no path, so init leaves them as they are")
  func clones() throws {
    let folder = try project()
    try folder.moai("init", "--yes").expectSuccess()
    for name in try folder.everything().keys where FileKind(at: folder.path + "/" + name) == .file {
      #expect(try !folder.text(name).contains(folder.path), "\(name)")
    }
    let (clone, before) = (try SetupFolder(), try folder.everything())
    try FileManager.default.removeItem(atPath: clone.path)
    try FileManager.default.copyItem(atPath: folder.path, toPath: clone.path)
    try FileManager.default.removeItem(atPath: clone.path + "/.moai-flow")
    try clone.moai("init", "--yes").expectSuccess()
    #expect(try clone.everything() == before)
  }

  @Test("--undo takes out what came with a clone, though its entries name the place where it was written")
  func undoneInClone() throws {
    let (folder, clone) = (try project(), try project())
    /// Without blanks: how an object without fields was written, no record says.
    func files() throws -> [String: String] {
      let names = try clone.everything().keys.filter { FileKind(at: clone.path + "/" + $0) == .file }
      return try Dictionary(
        uniqueKeysWithValues: names.map { ($0, try clone.text($0).filter { !$0.isWhitespace }) })
    }
    let before = try files()
    try folder.moai("init", "--yes", "--wake").expectSuccess()
    for name in try folder.everything().keys.sorted() where name != ".moai-flow" {
      let (source, target) = (folder.path + "/" + name, clone.path + "/" + name)
      if FileKind(at: source) == .folder {
        try FileManager.default.createDirectory(atPath: target, withIntermediateDirectories: true)
      } else {
        try Data(contentsOf: URL(fileURLWithPath: source)).write(to: URL(fileURLWithPath: target))
      }
    }
    #expect(try clone.moai("init", "--dry-run").output.contains("wakes idle sessions, and you pay for each wake"))
    try clone.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try files() == before)
  }

  @Test("an entry that leads to another project here is renewed, which is said, and comes back byte for byte")
  func foreignEntries() throws {
    let folder = try SetupFolder()
    try folder.write("../home/shared/a", "")
    let shared = folder.home + "/shared"
    let arguments = "[\"mcp\", \"--project\", \"\(shared)\"]"
    try folder.write(
      ".mcp.json",
      "{\"mcpServers\": {\n  \"a\": {},\n  \"swarm\": {\"command\": \"moai-flow\", \"args\": \(arguments)}\n}}")
    try folder.write("opencode.json", "{\"mcp\": {}}")
    let before = try folder.everything()
    func named() throws -> StateValue? {
      try folder.json(".mcp.json")["mcpServers"]?["swarm"]?["args"]?.arrayValue?.last
    }
    let done = try folder.moai("init", "--yes")
    #expect(done.status == 0 && done.output.contains("entries for \(shared) in .mcp.json now point to this project"))
    #expect(try named() == "mcp")
    #expect(try folder.moai("init", "--yes").output.contains("Nothing to change"))
    let undone = try folder.moai("init", "--undo", "--yes")
    #expect(undone.status == 0 && undone.output.contains("entries in .mcp.json point to \(shared) again"))
    #expect(try folder.everything() == before)

    try folder.moai("init", "--yes").expectSuccess()
    try folder.write(".mcp.json", try folder.text(".mcp.json").replacing("\"a\": {}", with: "\"b\": {}, \"a\": {}"))
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try named() == StateValue(shared))
    try folder.moai("init", "--yes").expectSuccess()
    let own = try folder.text(".mcp.json").replacing("\"mcp\"", with: "\"mcp\", \"--project\", \"\(shared)\"")
    try folder.write(".mcp.json", own)
    // As it is after another clone was pulled. Who means another project names it with --data.
    #expect(
      try folder.moai("init", "--yes").output.contains("entries for \(shared) in .mcp.json now point to this project"))
    #expect(try named() == "mcp")
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try folder.text(".mcp.json") == own)
  }
}
