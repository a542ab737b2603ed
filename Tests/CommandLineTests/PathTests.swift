import Foundation
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Whatever a file may be called, and wherever somebody stands who names it.
@Suite("Paths as users type them", .processes)
struct PathTests {
  private static let names: [String] = [
    "d", "x/", "./d", "d//", "a/b/c", "🐟", "é", "e\u{301}", "\u{301}", "a b", "a\nb", "100%", "%41",
    "a?mode=ro",
    "a#b", "a&b", "file:x", "file:x?mode=memory", ":memory:", "~", "~/d", "a\\b", "'", "\"", "*",
    String(repeating: "n", count: 255), String(repeating: "é", count: 127),
  ]

  @Test("a data folder, a backup and a restored folder are made under any name", arguments: names)
  func anyName(name: String) throws {
    let folder = try TemporaryFolder()
    let here = folder.path + "/here"
    try FileManager.default.createDirectory(atPath: here, withIntermediateDirectories: true)
    func run(_ arguments: String...) throws -> String {
      let process = Process()
      let output = Pipe.forChild()
      let errors = Pipe.forChild()
      process.executableURL = try MoaiFlowProcess.program()
      process.currentDirectoryURL = URL(filePath: here)
      process.arguments = arguments
      process.environment = ["MOAI_FLOW_AGENT": "ann", "PATH": "/usr/bin:/bin", "SWIFT_BACKTRACE": "enable=no"]
      process.standardOutput = output
      process.standardError = errors
      process.standardInput = FileHandle.nullDevice
      try process.start()
      let text = String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
      let problem = String(decoding: try errors.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
      process.waitForExit()
      #expect(process.terminationReason == .exit && process.terminationStatus == 0, "\(arguments): \(problem)")
      return text
    }
    #expect(try run("state", "incr", "n", "--data", name) == "1\n")
    #expect(try run("state", "incr", "n", "--data", name) == "2\n")
    #expect(try run("state", "get", "n", "--data", name) == "2\n")
    #expect(FileManager.default.fileExists(atPath: "\(here)/\(name)/swarms.sqlite"))
    // The same name for a backup, in a place where it is free.
    _ = try run("swarms", "list", "--data", name)
    try FileManager.default.moveItem(atPath: here, toPath: folder.path + "/before")
    try FileManager.default.createDirectory(atPath: here, withIntermediateDirectories: true)
    for parent in ["a/b", "~"] where name.hasPrefix(parent + "/") {
      try FileManager.default.createDirectory(atPath: "\(here)/\(parent)", withIntermediateDirectories: true)
    }
    _ = try run("backup", name, "--data", "../before/\(name)")
    #expect(FileManager.default.fileExists(atPath: "\(here)/\(name)"))
    _ = try run("restore", name, "--data", "r")
    #expect(try run("state", "get", "n", "--data", "r") == "2\n")
  }

  @Test("the folder that one stands in, and the one above it", arguments: [".", "./", ".."])
  func present(name: String) throws {
    let folder = try TemporaryFolder()
    let here = folder.path + "/here"
    try FileManager.default.createDirectory(atPath: here, withIntermediateDirectories: true)
    let process = Process()
    process.executableURL = try MoaiFlowProcess.program()
    process.currentDirectoryURL = URL(filePath: here)
    process.arguments = ["state", "incr", "n", "--agent", "ann", "--data", name]
    process.standardOutput = FileHandle.nullDevice
    try process.start()
    process.waitForExit()
    #expect(process.terminationReason == .exit && process.terminationStatus == 0)
    #expect(FileManager.default.fileExists(atPath: "\(here)/\(name)/swarms.sqlite"))
  }

  @Test("~ is the home folder, also where no shell puts it there, unless a folder of that name is there")
  func home() throws {
    let folder = try TemporaryFolder()
    var moai = MoaiFlowProcess(folder)
    moai.environment["HOME"] = folder.path + "/home"
    moai.environment["MOAI_FLOW_DATA"] = "~/swarm"
    try moai("state", "incr", "n").expectSuccess("1\n")
    #expect(FileManager.default.fileExists(atPath: folder.path + "/home/swarm/swarms.sqlite"))
    let settings = try folder.file("serve.json", Array(#"{"data": "~/swarm"}"#.utf8))
    moai.environment["MOAI_FLOW_DATA"] = nil
    let hub = try moai.start("serve", "--port", "0", "--config", settings)
    #expect(try hub.nextLine().hasPrefix("listening"))
    try moai("state", "get", "n", "--data=~/swarm").expectSuccess("1\n")
    hub.process.terminate()
    _ = hub.waitForEnd()
  }

  @Test("a backup goes into a folder, and not in the place of a link, from a hub too", arguments: [false, true])
  func backups(hasHub: Bool) throws {
    let folder = try TemporaryFolder()
    let moai = MoaiFlowProcess(folder)
    try moai("state", "incr", "n").expectSuccess()
    let hub = hasHub ? try HubProcess(moai) : nil
    let place = hub.map { ["--hub", $0.url] } ?? []
    let (new, old, link) = (folder.path + "/new/", folder.path + "/old", folder.path + "/latest")
    try FileManager.default.createDirectory(atPath: old, withIntermediateDirectories: true)
    for target in [new, old] {
      try moai.run(["backup", target] + place).expectSuccess()
      try moai("state", "get", "n", "--data", target).expectSuccess("1\n")
      try moai.run(["backup", target] + place).expectFailure(2, "already exists; a backup cannot replace it")
    }
    try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: "disk/that/is/away")
    try moai.run(["backup", link] + place).expectFailure(2, "already exists; a backup cannot replace it")
    withExtendedLifetime(hub) {}
  }
}
