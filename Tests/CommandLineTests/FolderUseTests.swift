import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// Goes over all commands that the program has, so that a new one has to be put into one of the lists.
@Suite("what can only find something makes no folder", .processes) struct FolderUseTests {
  private static let (task, message) = ("000000000000000e-1", "000000000000000e-1.0")
  private static let lease = "000000000000000e-1.000000000000000e-2"

  /// Commands that find something that is there, and what they are asked.
  static let finding: [(command: String, arguments: [String])] = [
    ("state get", ["k"]), ("state list", []), ("state watch", []), ("state changes", []), ("state sync", ["k"]),
    ("state history", ["k"]), ("state explain", ["k"]), ("state delete", ["k"]), ("state remove", ["k", "x"]),
    ("state rewind", ["--revision", "1"]), ("memory retrieve", ["n", "k"]), ("memory delete", ["n", "k"]),
    ("memory list", ["n"]), ("memory clear", ["n", "--yes"]), ("memory stats", []), ("swarms list", []),
    ("swarms show", ["default"]), ("swarms settings", ["default", "/dev/null"]), ("swarms trim", ["default", "--yes"]),
    ("swarms delete", ["default", "--yes"]), ("agents list", []), ("agents heartbeat", ["bob"]),
    ("agents remove", ["bob"]), ("catch-up", ["--read", "--format", "prompt"]), ("topology show", []),
    ("topology set", ["star"]), ("topology path", ["a", "b"]), ("tasks claim", []), ("tasks renew", [lease]),
    ("tasks complete", [lease]), ("tasks fail", [lease, "--reason", "x"]), ("tasks release", ["--all"]),
    ("tasks cancel", [task]), ("tasks list", []), ("tasks show", [task]),
    ("inbox", ["--receive"]), ("send", ["bob", "hello"]), ("propose", ["a plan"]), ("vote", [task, "for"]),
    ("proposals list", []),
    ("proposals show", [task]), ("replicas list", []), ("replicas refused", []),
    ("replicas send", ["replica"]),
    ("replicas resolve", ["000000000000000e", "1"]), ("replicas close", ["000000000000000e"]), ("log", []),
    ("check", []), ("skip", ["1"]), ("backup", ["/dev/null/backup"]), ("export", []), ("token list", []),
    ("token revoke", ["000000000000000e"]), ("wait", ["--for", "1s"]), ("release", [lease]),
    ("reservations", []), ("questions", []), ("answer", [task, "yes"]),
    ("tasks change", [task, "--title", "x"]), ("tasks retry", [task]), ("tasks unassign", [task]),
    ("tasks note", [task, "x"]),
    ("status", []), ("search", ["x"]), ("prune", ["--yes"]), ("state conflicts", []),
    ("state settle", ["1", "--discard"]),
  ]

  /// What others of their options make commands that only find something.
  static let findingByOption: [(command: String, arguments: [String])] = [
    ("inbox", []), ("inbox", ["--take"]), ("inbox", ["--ack", message]), ("state put", ["k", "f", "--remove"]),
    ("state set", ["k", "1", "--base", "7"]), ("state set", ["k", "1", "--if-revision", "7"]),
    ("state incr", ["n", "--lease", lease]), ("tasks add", ["x", "--after", task]),
    ("send", ["*", "hello"]), ("send", ["*", "hello", "--reply-to", message]),
    ("state set", ["k", "1", "--swarm", "other"]), ("tasks release", [lease]), ("proposals", []), ("topology", []),
  ]

  /// Commands that write something new.
  static let making: [(command: String, arguments: [String])] = [
    ("state set", ["k", "1"]), ("state incr", ["n"]), ("state add", ["s", "x"]), ("state put", ["m", "f", "1"]),
    ("memory store", ["n", "k", "1"]), ("swarms create", ["work"]), ("agents register", ["bob"]), ("tasks add", ["x"]),
    ("ask", ["why?"]), ("reserve", ["a.swift"]), ("tasks plan", [#"[{"payload": 1}]"#]),
    ("state set", ["k", "1", "--if-revision", "0"]), ("state merge", ["k", "1"]),
    ("state update", ["k", #"{"op": "increment", "path": "/n"}"#]),
  ]

  /// Commands that make a folder, but are tried elsewhere, and those that take none.
  static let others: Set<String> = [
    "serve", "mcp", "import", "restore", "token create", "demo", "demo-agent", "resolve",
    "where", "init", "doctor", "hook", "guard", "open", "move", "run", "land",
    "demo run", "stop", "notify", "revert",
    "runs list", "runs show", "runs log", "runs send", "runs stop", "runs report", "runs saved",
    "runs restore", "runs prune", "merge", "state edit", "token trust",
  ]

  private let folder: TemporaryFolder
  private let moai: MoaiFlowProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
  }

  /// Every command that has no others below it, with its options, as the program lists them for other programs.
  private func commands() throws -> [String: Set<String>] {
    let answer = try moai("--experimental-dump-help")
    let tree = try JSONParser().parse(answer.output)
    var found: [String: Set<String>] = [:]
    func visit(_ command: StateValue, below words: [String]) {
      for inner in command["subcommands"]?.arrayValue ?? [] {
        let name = words + [inner["commandName"]?.stringValue ?? ""]
        let names = (inner["arguments"]?.arrayValue ?? []).flatMap { $0["names"]?.arrayValue ?? [] }
        if inner["subcommands"]?.arrayValue?.isEmpty ?? true {
          found[name.joined(separator: " ")] = Set(names.compactMap { $0["name"]?.stringValue })
        }
        visit(inner, below: name)
      }
    }
    visit(try #require(tree["command"]), below: [])
    return found
  }

  @Test("every command is in one of the lists: who adds one decides whether it makes a folder")
  func everyCommandHasChosen() throws {
    let listed = Set(Self.finding.map(\.command)).union(Self.making.map(\.command)).union(Self.others)
    let commands = Set(try commands().keys.filter { !$0.hasPrefix("help") && !$0.hasSuffix(" help") })
    #expect(commands.count > 60)
    #expect(commands.subtracting(listed) == [])
    #expect(Set(Self.finding.map(\.command)).isDisjoint(with: Self.making.map(\.command)))
  }

  @Test("every command that prints takes --json")
  func everyCommandTakesJSON() throws {
    // These print a log, a page for people, a text for models or another protocol.
    let without: Set<String> = [
      "serve", "mcp", "init", "hook", "guard", "demo", "demo-agent", "demo run",
    ]
    for (command, options) in try commands() where !without.contains(command) && !command.contains("help") {
      #expect(options.contains("json"), "\(command)")
    }
  }

  @Test(
    "in a folder that is not there, or holds none, it says so and where it looked",
    arguments: (finding + findingByOption).indices)
  func findingMakesNoFolder(index: Int) throws {
    let (command, arguments) = (Self.finding + Self.findingByOption)[index]
    let words = command.split(separator: " ").map(String.init) + arguments
    try moai.run(words).expectFailure(2, "there is no swarm here: \(moai.folder) does not exist; ")
    #expect(!FileManager.default.fileExists(atPath: moai.folder))
    // The second answer comes from the same place for all.
    guard index % 8 == 0 else { return }
    try FileManager.default.createDirectory(atPath: moai.folder, withIntermediateDirectories: false)
    try moai.run(words).expectFailure(2, "there is no swarm here: \(moai.folder) holds no swarm; ")
    #expect(try FileManager.default.contentsOfDirectory(atPath: moai.folder).isEmpty)
  }

  @Test("what writes something new makes the folder", arguments: making.indices)
  func writingMakesTheFolder(index: Int) throws {
    let (command, arguments) = Self.making[index]
    try moai.run(command.split(separator: " ").map(String.init) + arguments).expectSuccess()
    #expect(FileManager.default.fileExists(atPath: moai.folder + "/swarms.sqlite"))
  }

  @Test("a command in a subfolder names the swarm of the folder above")
  func theFolderAboveIsNamed() throws {
    try moai("agents", "register", "alice").expectSuccess()
    var below = moai
    below.workingFolder = folder.path + "/src"
    try FileManager.default.createDirectory(atPath: folder.path + "/src", withIntermediateDirectories: false)
    let real = try #require(realpath(folder.path, nil).map { String(cString: $0) })
    for path in ["data", "./data"] {
      below.environment["MOAI_FLOW_DATA"] = path
      try below("catch-up", "--read").expectFailure(
        2, "\(real)/src/data does not exist; found swarms in \(real)/data, so pass that folder with --data")
    }
    #expect(try FileManager.default.contentsOfDirectory(atPath: folder.path + "/src").isEmpty)
  }

  @Test("a swarm that is not in the folder is said to be missing there, and none is made")
  func otherSwarmsAreMissing() throws {
    try moai("state", "incr", "n").expectSuccess()
    for command in [
      ["tasks", "claim"], ["state", "incr", "n"], ["catch-up"], ["state", "get", "n"], ["inbox", "--take"],
    ] {
      try moai.run(command + ["--swarm", "other"]).expectFailure(1, "no swarm \"other\" in \(moai.folder); ")
    }
    try moai("swarms", "delete", "other", "--yes").expectFailure(1, "no swarm \"other\" in \(moai.folder); ")
    #expect(try moai("swarms", "list").lines.count == 1)
    let file = moai.folder + "/swarms.sqlite"
    try moai("tasks", "claim", "--data", file).expectFailure(2, "is a file, not a folder")
  }

  @Test("tokens may be made before the first swarm, also before a folder that is named, and are found then")
  func tokensComeFirst() throws {
    let made = try moai("token", "create", "--role", "admin")
    made.expectSuccess()
    #expect(made.errors.contains("created \(moai.folder);"))
    #expect(!FileManager.default.fileExists(atPath: moai.folder + "/swarms.sqlite"))
    #expect(try moai("token", "list").lines.count == 1)
  }
}
