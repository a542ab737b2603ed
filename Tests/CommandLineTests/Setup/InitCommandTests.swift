import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import Testing

@testable import MoaiFlowWorkspace
@testable import ProcessTestSupport

/// `init` on files as clients and people write them.
@Suite("init", .processes) struct InitCommandTests {
  static let files = [
    ".mcp.json":
      "{\n  \"mcpServers\": {\n    \"github\": {\n      \"type\": \"http\",\n      \"url\": \"https://x\"\n    }\n  }\n}",
    ".claude/settings.json":
      "{\r\n\t\"permissions\": {\"allow\": [\"Bash(ls)\"]},\r\n\t\"hooks\": {\r\n\t\t\"SessionStart\": [\r\n"
      + "\t\t\t{\"hooks\": [{\"type\": \"command\", \"command\": \"date\"}]}\r\n\t\t]\r\n\t}\r\n}\r\n",
    ".codex/config.toml":
      "model = \"o3\"   # fast\n\n[mcp_servers.docs]\ncommand = 'npx'\nargs = [\n  \"-y\", # yes\n]",
    ".cursor/mcp.json": "{}",
    ".vscode/mcp.json": "\u{FEFF}{\n    // Servers of the team\n    \"servers\": {\n    },\n    \"inputs\": [],\n}\n",
    ".gemini/settings.json": "{\"theme\":\"Default\"}\n",
    "opencode.jsonc": "{\n  \"$schema\": \"https://opencode.ai/config.json\",\n  \"model\": \"x\", // the best\n}\n",
    "AGENTS.md": "# Rules\n\nBe kind.",
    "CLAUDE.md": "# Claude\n",
  ]

  func project(
    with files: [String: String] = InitCommandTests.files, programs: [String] = []
  ) throws -> SetupFolder {
    let folder = try SetupFolder(programs: programs)
    for (name, text) in files { try folder.write(name, text) }
    return folder
  }

  @Test("every client gets its entry, a second run changes nothing, and --undo leaves every byte as it was")
  func everyClient() throws {
    let folder = try project()
    chmod(folder.path + "/.mcp.json", 0o640)
    let before = try folder.everything()
    let first = try folder.moai("init", "--yes")
    first.expectSuccess()
    for title in ["Claude Code", "Codex", "Cursor", "VS Code", "Gemini CLI", "opencode"] {
      #expect(first.output.contains(title))
    }
    let arguments: StateValue = ["mcp"]
    let entry: StateValue = ["command": "moai-flow", "args": arguments]
    #expect(try folder.json(".mcp.json")["mcpServers"]?["swarm"] == entry)
    #expect(try folder.json(".mcp.json")["mcpServers"]?["github"]?["url"] == "https://x")
    #expect(
      try folder.json(".cursor/mcp.json")["mcpServers"]?["swarm"]?["args"] == [
        "mcp", "--project", "${workspaceFolder}",
      ])
    #expect(try folder.json(".claude/settings.json")["permissions"]?["allow"] == ["mcp__swarm", "Bash(ls)"])
    #expect(try folder.json(".gemini/settings.json")["mcpServers"]?["swarm"]?["args"] == arguments)
    #expect(try folder.json(".claude/settings.json")["hooks"]?["SessionStart"]?.arrayValue?.count == 2)
    #expect(try folder.json(".cursor/hooks.json")["version"] == 1)
    #expect(try folder.text(".vscode/mcp.json").contains("// Servers of the team"))
    #expect(try folder.text("opencode.jsonc").contains("\"model\": \"x\", // the best\n"))
    #expect(try folder.text(".codex/config.toml").hasPrefix(InitCommandTests.files[".codex/config.toml"]! + "\n"))
    #expect(try folder.text("CLAUDE.md").contains("catch_up") && folder.text("AGENTS.md").contains("catch_up"))
    #expect(try folder.text(".moai-flow/.gitignore") == "*\n")

    let after = try folder.everything()
    let second = try folder.moai("init", "--yes")
    second.expectSuccess()
    #expect(second.output.contains("Nothing to change"))
    #expect(try folder.everything() == after)

    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try folder.everything() == before)
    #expect(try folder.moai("init", "--undo", "--yes").output.contains("There is nothing to undo"))
  }

  @Test("it shows what it will do, and without a terminal or --yes does nothing")
  func asking() throws {
    let folder = try project(with: [".mcp.json": "{\n  \"mcpServers\": {\n    \"a\": {}\n  }\n}\n"])
    let before = try folder.everything()
    let shown = try folder.moai("init", "--dry-run")
    shown.expectSuccess()
    #expect(shown.output.contains("  +     \"swarm\": {\n"))
    #expect(!shown.output.contains("  - "), "\(shown.output)")
    let asked = try folder.moai("init")
    #expect(asked.status == 2 && asked.errors.contains("--yes"))
    #expect(asked.output.contains(/\.mcp\.json +\+4 +tools\n/), "\(asked.output)")
    #expect(try folder.everything() == before)
  }

  @Test("clients are found by their programs, or named; without any the rest is done")
  func finding() throws {
    let empty = try SetupFolder()
    let answer = try empty.moai("init", "--yes")
    answer.expectSuccess()
    #expect(answer.output.contains("No coding agent was found") && answer.output.contains("not a git repository"))
    #expect(try empty.everything().keys.sorted() == [".moai-flow", "AGENTS.md"])
    try empty.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try empty.everything().isEmpty)

    let found = try SetupFolder(programs: ["codex"])
    try found.moai("init", "--yes").expectSuccess()
    #expect(
      try found.everything().keys.sorted() == [
        ".codex", ".codex/config.toml", ".codex/hooks.json", ".moai-flow", "AGENTS.md",
      ])
    let named = try SetupFolder(programs: ["codex"])
    try named.moai("init", "--yes", "--client", "vscode").expectSuccess()
    #expect(
      try Set(named.everything().keys.map { $0.prefix { $0 != "/" } }) == [
        ".github", ".moai-flow", ".vscode", "AGENTS.md",
      ])
    #expect(try named.moai("init", "--client", "emacs").errors.contains("must be one of claude, codex"))
  }

  @Test("--no-allow-tools leaves out every permission")
  func withoutPermissions() throws {
    let folder = try project()
    let answer = try folder.moai("init", "--yes", "--no-allow-tools")
    #expect(answer.status == 0 && !answer.output.contains("tool permission"))
    #expect(try folder.json(".claude/settings.json")["permissions"]?["allow"] == ["Bash(ls)"])
    #expect(
      try !folder.text(".codex/config.toml").contains("approve")
        && !folder.text(".gemini/settings.json").contains("trust"))
  }

  @Test("the program is named by its whole path if it is not on the PATH")
  func wholePath() throws {
    let folder = try SetupFolder(isOnPath: false)
    try folder.moai("init", "--yes", "--client", "claude").expectSuccess()
    let command = try #require(try folder.json(".mcp.json")["mcpServers"]?["swarm"]?["command"]?.stringValue)
    #expect(command.hasPrefix("/") && FileManager.default.isExecutableFile(atPath: command))
  }

  @Test("what people have changed since stays, and only our lines go")
  func editedSince() throws {
    let folder = try project(with: [".mcp.json": "{}\n", "AGENTS.md": "# Rules\n"])
    try folder.moai("init", "--yes", "--client", "claude").expectSuccess()
    let mine = try folder.text(".mcp.json")
    try folder.write(
      ".mcp.json", mine.replacing("\"mcpServers\": {", with: "\"mcpServers\": {\n    \"a\": {}, // mine"))
    try folder.write("AGENTS.md", "# My rules\n" + (try folder.text("AGENTS.md")) + "\nThe end\n")
    try folder.write(
      ".claude/settings.json",
      (try folder.text(".claude/settings.json")).replacing("{\n", with: "{\n  \"a\": 1,\n", maxReplacements: 1))
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    let left = try folder.text(".mcp.json")
    #expect(left.contains("\"a\": {} // mine") && !left.contains("swarm"), "\(left)")
    #expect(try folder.text("AGENTS.md") == "# My rules\n# Rules\n\nThe end\n")
    #expect(try folder.json(".claude/settings.json") == ["a": 1])
  }

  @Test(
    "a hook that people have put beside ours, into the same list, stays with its matcher",
    arguments: [
      ("claude", ".claude/settings.json", "PreToolUse"), ("codex", ".codex/hooks.json", "PreToolUse"),
      ("gemini", ".gemini/settings.json", "BeforeTool"),
    ] as [(name: String, file: String, event: String)], [true, false])
  func hookBesideOurs(_ client: (name: String, file: String, event: String), isFirst: Bool) throws {
    let folder = try project(with: [:])
    try folder.moai("init", "--yes", "--client", client.name).expectSuccess()
    let text = try folder.text(client.file)
    let group = try #require(text.firstMatch(of: /"matcher": "([^"]+)",\s+"hooks": \[(\s+\{[^}]+\})/))
    let formatter = #"{"type": "command", "command": "prettier"}"#
    let hooks = isFirst ? formatter + "," + group.2 : group.2 + ", " + formatter
    try folder.write(client.file, text.replacingCharacters(in: group.2.startIndex..<group.2.endIndex, with: hooks))
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    let kept: StateValue = ["matcher": StateValue(String(group.1)), "hooks": [try JSONParser().parse(formatter)]]
    #expect(try folder.json(client.file) == ["hooks": [UTF8String(client.event): [kept]]])
  }

  @Test("an entry that people have written stays; one of ours that is out of date is renewed")
  func otherEntries() throws {
    let theirs = "{\"mcpServers\": {\"swarm\": {\"command\": \"sh\"}}}\n"
    let folder = try project(with: [".mcp.json": theirs])
    let answer = try folder.moai("init", "--yes", "--client", "claude")
    answer.expectSuccess()
    #expect(answer.output.contains("already has mcpServers.swarm"))
    #expect(try folder.text(".mcp.json") == theirs)

    let moved = try project(with: [".mcp.json": "{\"a\": 1}\n"])
    var elsewhere = moved.moai
    elsewhere.environment["PATH"] = "/usr/bin:/bin"
    try elsewhere("init", "--yes", "--client", "claude").expectSuccess()
    #expect(try moved.json(".mcp.json")["mcpServers"]?["swarm"]?["command"] != "moai-flow")
    try moved.moai("init", "--yes", "--client", "claude").expectSuccess()
    #expect(try moved.json(".mcp.json")["mcpServers"]?["swarm"]?["command"] == "moai-flow")
    try moved.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try moved.everything().keys.sorted() == [".mcp.json"])
    #expect(try moved.text(".mcp.json") == "{\"a\": 1}\n")
  }

  @Test("a record that is lost: what is word for word ours still goes")
  func lostRecord() throws {
    let folder = try project()
    let before = try folder.everything()
    try folder.moai("init", "--yes").expectSuccess()
    try FileManager.default.removeItem(atPath: folder.path + "/.moai-flow")
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(Set(try folder.everything().keys) == Set(before.keys))
    // Whether an empty object had a line of its own nobody knows any more.
    func words(_ text: String) -> String { text.filter { !$0.isWhitespace && $0 != "\u{FEFF}" } }
    for (name, text) in Self.files { #expect(try words(folder.text(name)) == words(text), "\(name)") }
  }

  // MARK: Faults

  @Test("a file that is not plainly the user's own stays; it says what to put in, and does the others")
  func untouchable() throws {
    let folder = try project(with: [
      ".mcp.json": "{\"mcpServers\": ", ".cursor/mcp.json": "{}", "settings": "{}", ".vscode/mcp.json": "{}",
      "AGENTS.md": "",
    ])
    chmod(folder.path + "/.cursor/mcp.json", 0o444)
    try FileManager.default.createDirectory(atPath: folder.path + "/.gemini", withIntermediateDirectories: true)
    symlink("../settings", folder.path + "/.gemini/settings.json")
    if geteuid() == 0 { chown(folder.path + "/.vscode/mcp.json", 1, 1) }
    let before = try folder.everything()
    let answer = try folder.moai("init", "--yes")
    #expect(answer.status == 1, "\(answer)")
    for problem in [
      ".mcp.json is not JSON: a value is missing, at line 1, column 16", ".cursor/mcp.json is read-only",
      ".gemini/settings.json is a link",
    ] + (geteuid() == 0 ? [".vscode/mcp.json belongs to another user"] : []) {
      #expect(answer.output.contains(problem), "\(answer.output)")
    }
    #expect(answer.output.contains("Add this manually:\n    {\n      \"mcpServers\": {"))
    let after = try folder.everything()
    for name in [".mcp.json", ".cursor/mcp.json", "settings", ".gemini/settings.json"] {
      #expect(after[name] == before[name])
    }
    #expect(
      try folder.text("AGENTS.md").contains("catch_up") && folder.text(".cursor/hooks.json").contains("session-start"))
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try folder.everything() == before)
  }

  @Test("a CLAUDE.md that takes in AGENTS.md, or is a link to it, needs nothing")
  func imports() throws {
    let importing = try project(with: ["CLAUDE.md": "Read @AGENTS.md first.\n"])
    try importing.moai("init", "--yes").expectSuccess()
    #expect(try importing.text("CLAUDE.md") == "Read @AGENTS.md first.\n")
    let linked = try project(with: ["AGENTS.md": "# Rules\n"])
    symlink("AGENTS.md", linked.path + "/CLAUDE.md")
    try linked.moai("init", "--yes").expectSuccess()
    #expect(try linked.text("AGENTS.md").matches(of: /catch_up/).count == 1)
    let reversed = try project(with: ["CLAUDE.md": "# Rules\n"])
    symlink("CLAUDE.md", reversed.path + "/AGENTS.md")
    try reversed.moai("init", "--yes").expectSuccess()
    #expect(try reversed.text("CLAUDE.md").matches(of: /catch_up/).count == 1)
  }

  @Test("of several at once one does it, and the others find nothing to change")
  func atOnce() async throws {
    let folder = try project()
    let before = try folder.everything()
    let moai = folder.moai
    let outputs = try await withThrowingTaskGroup(of: String.self) { group in
      for _ in 0..<4 {
        group.addTask {
          let answer = try moai("init", "--yes")
          answer.expectSuccess()
          return answer.output
        }
      }
      return try await group.reduce(into: []) { $0.append($1) }
    }
    #expect(outputs.count { $0.contains("Nothing to change") } == 3)
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try folder.everything() == before)
  }

  @Test("killed between any two files, and while it writes one: a second run or --undo ends it", arguments: 0..<14)
  func killed(after count: Int) throws {
    for goesOn in [false, true] {
      let folder = try project()
      let before = try folder.everything()
      // The test program must count as the moai-flow on the PATH, or the entries would name its path.
      let programs = try TemporaryFolder()
      symlink(CurrentProgram.path, programs.path + "/moai-flow")
      let environment = ["HOME": folder.home, "PATH": programs.path]
      let site = try SetupSite(ProjectQuery(environment: environment, workingFolder: folder.path)) { _ in }
      let plan = SetupPlan.putting(site.wishes(for: CodingAgent.all), into: site.root, try site.record())
      #expect(plan.changes.count == 14)
      try SQLiteStore.makeFolder(site.folder)
      try plan.record.write()
      for change in plan.changes[..<count] {
        try SetupFile(path: folder.path + "/" + change.name).write(change.new, inPlaceOf: change.old, below: site.root)
      }
      let next = plan.changes[count]
      try folder.write(next.name + ".moai-flow", String(decoding: (next.new ?? []).prefix(20), as: UTF8.self))
      if goesOn {
        try folder.moai("init", "--yes").expectSuccess()
        #expect(try folder.json(".gemini/settings.json")["mcpServers"]?["swarm"]?["command"] == "moai-flow")
      }
      #expect(try folder.moai("init", "--undo", "--yes").status == 0)
      #expect(try folder.everything() == before, "\(next.name)")
    }
  }

  @Test("what people have put into a file of theirs by hand, as they were told, is no fault any more")
  func byHandInRealTime() throws {
    let folder = try project(with: [:])
    try folder.write("../dotfiles/mcp.json", "{}")
    symlink("../dotfiles/mcp.json", folder.path + "/.mcp.json")
    let answer = try folder.moai("init", "--yes", "--client", "claude")
    #expect(answer.status == 1)
    let block = try #require(answer.output.firstMatch(of: /Add this manually:\n((?: {4}.*\n)+)/))
    try folder.write("../dotfiles/mcp.json", String(block.1))
    #expect(try folder.moai("doctor").status == 0)
    let second = try folder.moai("init", "--yes", "--client", "claude")
    second.expectSuccess()
    #expect(second.output.contains("Nothing to change"))
  }

  @Test("a record that came with a clone names no file outside it; one that cannot be read is named")
  func foreignRecord() throws {
    let folder = try project(with: ["a": ""])
    try folder.write("../precious", "mine")
    for name in ["../precious", folder.home + "/../precious", "a/../../precious"] {
      try folder.write(
        ".moai-flow/setup.json",
        #"{"version": 1, "places": [{"folder": ".", "files": [{"name": "\#(name)", "seed": "mine", "folders": [], "pieces": []}]}]}"#
      )
      #expect(!(try folder.moai("init", "--undo", "--yes").output.contains("precious")))
      #expect(try folder.text("../precious") == "mine")
    }
    for text in ["{", #"{"version": 2}"#, "[]"] {
      try folder.write(".moai-flow/setup.json", text)
      let answer = try folder.moai("init", "--yes")
      #expect(answer.status == 1 && answer.errors.contains("setup.json") && answer.errors.contains("delete the file"))
    }
  }

  // MARK: Places

  @Test("a subfolder sets up its project, a worktree of git its own files for the same swarm")
  func places() throws {
    let folder = try SetupFolder()
    func git(_ arguments: String...) throws {
      let process = Process()
      process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
      process.arguments = ["git", "-c", "user.name=a", "-c", "user.email=a@b", "-C", folder.path] + arguments
      process.standardOutput = FileHandle.nullDevice
      process.standardError = FileHandle.nullDevice
      try process.start()
      process.waitForExit()
      #expect(process.terminationStatus == 0)
    }
    try git("init", "--quiet")
    try git("commit", "--quiet", "--allow-empty", "--message", "a")
    try git("worktree", "add", "--quiet", "../tree")
    try folder.write("src/a", "")
    var moai = folder.moai
    moai.workingFolder = folder.path + "/src"
    try moai("init", "--yes", "--client", "claude").expectSuccess()
    let entry = try #require(try folder.json(".mcp.json")["mcpServers"]?["swarm"])
    moai.workingFolder = folder.path + "/../tree"
    try moai("init", "--yes", "--client", "claude").expectSuccess()
    #expect(try folder.json("../tree/.mcp.json")["mcpServers"]?["swarm"] == entry)
    #expect(!FileManager.default.fileExists(atPath: folder.path + "/../tree/.moai-flow"))
    try moai("init", "--undo", "--yes").expectSuccess()
    #expect(!FileManager.default.fileExists(atPath: folder.path + "/../tree/.mcp.json"))
    #expect(try folder.json(".mcp.json")["mcpServers"]?["swarm"] == entry, "the other worktree's stays")
  }

  @Test("--user sets up all projects, and the home folder is no project")
  func user() throws {
    let folder = try SetupFolder(programs: ["claude"])
    var moai = folder.moai
    moai.workingFolder = folder.home
    moai.environment["CODEX_HOME"] = folder.home + "/codex"
    #expect(try moai("init", "--yes").errors.contains("--user"))
    let done = try moai("init", "--user", "--yes", "--client", "claude", "--client", "codex")
    #expect(done.status == 0 && done.output.contains("'moai-flow doctor --user'"), "\(done)")
    let entry = try folder.json("../home/.claude.json")["mcpServers"]?["swarm"]
    #expect(entry == ["command": "moai-flow", "args": ["mcp"]])
    #expect(try folder.text("../home/codex/config.toml").contains("[mcp_servers.swarm]"))
    #expect(try folder.text("../home/codex/AGENTS.md").contains("catch_up"))
    #expect(!FileManager.default.fileExists(atPath: folder.home + "/.codex"))
    try moai("init", "--user", "--undo", "--yes").expectSuccess()
    #expect(try FileManager.default.contentsOfDirectory(atPath: folder.home).filter { $0 != ".local" } == [])
  }

  @Test("a project that is not there is not set up elsewhere")
  func nowhere() throws {
    let folder = try project(with: [:])
    try folder.moai("init", "--yes", "--project", "/nowhere/p").expectFailure(
      2, "--project: /nowhere/p is not on this machine; pass an existing folder")
  }

  @Test("a project in another takes part in its swarm, and says so; it can have its own")
  func nested() throws {
    let folder = try project(with: ["inner/.git/HEAD": "", "inner/src/a": ""])
    try folder.moai("init", "--yes", "--client", "vscode").expectSuccess()
    var moai = folder.moai
    moai.workingFolder = folder.path + "/inner/src"
    let joined = try moai("init", "--yes", "--client", "vscode")
    #expect(joined.output.contains("shares the swarm of \(folder.path)"), "\(joined)")
    func dataFolder() throws -> StateValue? { try moai("where", "--json").json()["folder"] }
    #expect(try dataFolder() == StateValue(folder.path + "/.moai-flow"))
    try moai("init", "--undo", "--yes").expectSuccess()
    mkdir(folder.path + "/inner/.moai-flow", 0o755)
    let own = try moai("init", "--yes", "--client", "vscode")
    #expect(!own.output.contains("shares the swarm"))
    #expect(try dataFolder() == StateValue(folder.path + "/inner/.git/moai-flow"))
  }

  @Test("neither a swarm nor a repository of dotfiles in the home folder makes that the project")
  func homeFolder() throws {
    for name in [".moai-flow/.gitignore", ".git/HEAD"] {
      let folder = try project(with: ["../home/\(name)": "*\n", "../home/work/shop/a": ""])
      var moai = folder.moai
      moai.workingFolder = folder.home + "/work/shop"
      try moai("init", "--yes", "--client", "claude").expectSuccess()
      let entry = try folder.json("../home/work/shop/.mcp.json")["mcpServers"]?["swarm"]
      #expect(entry?["args"]?.arrayValue == ["mcp"])
      #expect(FileManager.default.fileExists(atPath: folder.home + "/work/shop/.moai-flow"))
    }
  }

  @Test("a folder may be called anything")
  func names() throws {
    let folder = try SetupFolder(name: "it's \"my\" $HOME ${HOME} \\ 🦉")
    try folder.moai("init", "--yes", "--client", "codex", "--client", "gemini", "--client", "cursor").expectSuccess()
    let hook = try #require(
      try folder.json(".codex/hooks.json")["hooks"]?["SessionStart"]?.arrayValue?.first?["hooks"]?.arrayValue?.first)
    let shell = Process()
    shell.executableURL = URL(fileURLWithPath: "/bin/sh")
    shell.arguments = [
      "-c", try #require(hook["command"]?.stringValue?.replacing("hook session-start --client codex", with: "where")),
    ]
    shell.environment = folder.moai.environment
    shell.currentDirectoryURL = URL(fileURLWithPath: folder.path)
    let output = Pipe.forChild()
    (shell.standardOutput, shell.standardError) = (output, FileHandle.nullDevice)
    try shell.start()
    let printed = String(decoding: try output.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    shell.waitForExit()
    #expect(printed.contains(folder.path + "/.moai-flow"), "\(printed)")
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(try folder.everything().isEmpty)
  }
}
