import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import MoaiFlowWorkspace
import Testing

@testable import ProcessTestSupport

/// Reservations as users have them: over HTTP, on the command line, and asked for before an edit (rules §9.8 to §9.10).
@Suite("reservations of files", .processes) struct ReservationCommandTests {
  @Test("§9.8 over HTTP: who is refused reads who has it; who waits gets it once it is free")
  func hubInRealTime() async throws {
    let hub = try HubProcess()
    let body = #"{"agent_id": "ann", "files": ["src/*.swift"], "purpose": "the parser", "lease_ms": 600000}"#
    let made = try hub("POST", "reservations", body)
    #expect(made.status == 201)
    let refused = try hub("POST", "reservations", #"{"agent_id": "ben", "files": ["src/a.swift"], "lease_ms": 1000}"#)
    let problem = try refused.json()
    #expect(refused.status == 409 && problem["code"] == "reserved" && problem["agent_id"] == "ann")
    #expect(problem["purpose"] == "the parser" && problem["until"]?.stringValue != nil)
    let address = hub.address
    let waiting = Task.detached {
      try address(
        "POST", "reservations", #"{"agent_id": "ben", "files": ["src/a.swift"], "lease_ms": 1000, "wait_ms": 60000}"#)
    }
    let token = try #require(try made.json()["token"]?.stringValue)
    #expect(try hub("GET", "reservations?file=src/a.swift").json()["reservations"]?.arrayValue?.count == 1)
    #expect(try hub("POST", "reservations/release", #"{"agent_id": "ann", "token": "\#(token)"}"#).status == 200)
    #expect(try await waiting.value.status == 201)
    #expect(try hub("POST", "reservations", #"{"agent_id": "ann", "files": ["../x"]}"#).json()["field"] == "/files/0")
    #expect(try hub("POST", "reservations", #"{"agent_id": "ann"}"#).status == 422)
  }

  @Test("on the command line: reserve, refused with who has it, list, release")
  func commands() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    try moai("state", "set", "a", "1").expectSuccess()
    let token = try #require(try moai("reserve", "src/a.swift", "--for", "the parser").lines.first)
    let refused = #""src" is reserved by alice, who holds "src/a.swift" since "#
    try moai("reserve", "src", "--agent", "ben").expectFailure(1, refused)
    let list = try moai("reservations")
    #expect(list.output.hasPrefix("alice\t\"src/a.swift\"\tthe parser\t"), "\(list)")
    try moai("release", token, "--agent", "ben").expectFailure(1, "reserve again")
    try moai("release", token).expectSuccess("")
    let taken = try #require(try moai("reserve", "src/a.swift", "--agent", "ann").lines.first)
    try moai("release", taken, "--force", "--agent", "kim").expectSuccess("")
    try moai("reserve", "src", "--agent", "ben").expectSuccess()
    try moai("reserve", "!a").expectFailure(2, "cannot begin with !")
  }

  @Test("§9.9 without a hub, too, a reservation whose time is over goes to whoever waits for it")
  func passingTimeInRealTime() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    try moai("agents", "register", "ann").expectSuccess()
    try moai("reserve", "src/a.swift", "--lease", "2s", "--agent", "ann").expectSuccess()
    try moai("reserve", "src", "--wait", "60s", "--agent", "ben").expectSuccess()
  }

  // MARK: Before an edit

  /// A repository with a swarm that a hub serves, in which ann has reserved `src/a.swift`.
  private struct Project {
    let folder: TemporaryFolder
    let git: GitFolder
    let hub: HubProcess
    var moai: MoaiFlowProcess
    /// Without links.
    let root: String

    init() throws {
      folder = try TemporaryFolder()
      git = GitFolder(path: folder.path)
      try git.repository("work")
      let work = folder.path + "/work"
      try FileManager.default.createDirectory(atPath: work + "/src/deep", withIntermediateDirectories: true)
      try Data("a".utf8).write(to: URL(fileURLWithPath: work + "/src/a.swift"))
      var moai = MoaiFlowProcess(folder)
      moai.environment["MOAI_FLOW_DATA"] = work + "/.moai-flow"
      hub = try HubProcess(moai, ["--data", work + "/.moai-flow"])
      moai.environment["MOAI_FLOW_AGENT"] = "ben"
      moai.workingFolder = work
      self.moai = moai
      root = work
      try moai("reserve", "src/a.swift", "--for", "the parser", "--agent", "ann").expectSuccess()
    }

    func edit(_ payload: String) throws -> MoaiFlowProcess.Answer {
      try moai("guard", "--client", "claude", input: Array(payload.utf8))
    }
  }

  @Test("a file that another agent has reserved is refused in each agent's own form, whatever way leads to it")
  func guards() throws {
    let project = try Project()
    let root = project.root
    try FileManager.default.createSymbolicLink(atPath: root + "/src/link.swift", withDestinationPath: "a.swift")
    try FileManager.default.createSymbolicLink(atPath: project.folder.path + "/elsewhere", withDestinationPath: root)
    for path in [
      "\(root)/src/a.swift", "\(root)/src/deep/../a.swift", "\(root)/src/link.swift",
      "\(project.folder.path)/elsewhere/src/a.swift",
    ] {
      let answer = try project.edit(
        #"{"hook_event_name": "PreToolUse", "cwd": "/", "tool_name": "Edit", "tool_input": {"file_path": "\#(path)"}}"#)
      let decision = try answer.json()["hookSpecificOutput"]
      #expect(answer.status == 0 && decision?["permissionDecision"] == "deny", "\(path): \(answer)")
      #expect(decision?["permissionDecisionReason"]?.stringValue?.contains("reserved by ann") == true)
    }
    let patch = #"*** Begin Patch\n*** Update File: src/a.swift\n@@\n-a\n+b\n*** End Patch"#
    let codex =
      #"{"cwd": "\#(root)", "hook_event_name": "PreToolUse", "tool_name": "apply_patch", "tool_input": {"command": "\#(patch)"}}"#
    #expect(try project.edit(codex).json()["hookSpecificOutput"]?["permissionDecision"] == "deny")
    let cursor =
      #"{"cursor_version": "3", "workspace_roots": ["\#(root)"], "cwd": "", "tool_name": "Write", "tool_input": {"file_path": "src/\#("%")"}}"#
    #expect(try project.edit(cursor.replacing("%", with: "a.swift")).json()["permission"] == "deny")
    #expect(try project.edit(cursor.replacing("%", with: "b.swift")).json() == ["permission": "allow"])
    let copilot = #"{"cwd": "\#(root)", "toolName": "edit", "toolArgs": "{\"path\": \"src/a.swift\"}"}"#
    #expect(try project.edit(copilot).json()["permissionDecision"] == "deny")
    let gemini =
      #"{"cwd": "\#(root)", "hook_event_name": "BeforeTool", "tool_name": "replace", "tool_input": {"file_path": "src/a.swift"}}"#
    #expect(try project.edit(gemini).json()["decision"] == "deny")
    // To read is free, and so is what is no edit.
    try project.edit(gemini.replacing("replace", with: "read_file")).expectSuccess("")
    try project.edit("no JSON").expectSuccess("")
    try project.edit("{}").expectSuccess("")
  }

  @Test("files count from the folder that holds the swarm, also in a submodule; one outside is free")
  func places() throws {
    let project = try Project()
    let (moai, git) = (project.moai, project.git)
    try git.repository("library")
    try git("submodule", "add", "-q", project.folder.path + "/library", "lib", in: "work")
    try git("worktree", "add", "-q", "../other", in: "work")
    try moai("reserve", "README.md", "lib/foo.c", "--agent", "ann").expectSuccess()
    try moai("guard", "lib/foo.c").expectFailure(1, #""lib/foo.c" is reserved by ann"#)
    try moai("guard", "lib/README.md", "../library/README.md").expectSuccess("")
    for path in ["README.md", "../other/README.md"] {
      try moai("guard", path).expectFailure(1, #""README.md" is reserved by ann"#)
    }
    var inside = moai
    inside.workingFolder = project.root + "/lib"
    inside.environment["MOAI_FLOW_DATA"] = nil
    try inside("guard", "foo.c").expectFailure(1, #""lib/foo.c" is reserved by ann"#)
    // As a shell completes it there.
    #expect(FileManager.default.createFile(atPath: project.root + "/lib/near.c", contents: nil))
    try inside("reserve", "near.c", "--agent", "ann").expectSuccess()
    try moai("guard", "lib/near.c").expectFailure(1, #""lib/near.c" is reserved by ann"#)
  }

  @Test("of a file in no project nobody can say whether it is reserved, so that --strict refuses")
  func noProject() throws {
    let folder = try TemporaryFolder()
    var moai = MoaiFlowProcess(folder)
    moai.workingFolder = folder.path
    try moai("guard", "a.txt").expectSuccess("")
    try moai("guard", "a.txt", "--strict").expectFailure(1, #""a.txt" is not in a project"#)
  }

  @Test("a path with brackets protects the file that is called so, and so does an edit that holds it")
  func brackets() throws {
    let project = try Project()
    let moai = project.moai
    try moai("reserve", "app/[id]/page.tsx", "--agent", "ann").expectSuccess()
    try moai("guard", "app/[id]/page.tsx").expectFailure(1, "reserved by ann")
    try moai("guard", "app/[slug]/page.tsx", "--hold", "1m").expectSuccess("")
    try moai("reserve", "app/[slug]/page.tsx", "--agent", "ann").expectFailure(1, "is reserved by ben")
  }

  @Test("a whole path protects that file, as a path from the top of the project does; one outside is refused")
  func wholePaths() throws {
    let project = try Project()
    let (moai, root) = (project.moai, project.root)
    try moai(
      "reserve", "\(root)/src/new.swift", "\(root)/docs/*.md", "\(root)/app/[id].tsx", "/src/c.swift", "--agent", "ann"
    ).expectSuccess()
    for path in ["src/new.swift", "docs/a.md", "app/[id].tsx", "src/c.swift"] {
      try moai("guard", path).expectFailure(1, "reserved by ann")
    }
    #expect(try moai("reservations", "--file", "\(root)/src/new.swift").lines.count == 1)
    let other = project.folder.path + "/other/src/a.swift"
    try moai("reserve", other).expectFailure(2, "/other/src/a.swift is outside the project ")
    try moai("tasks", "add", "1", "--file", other).expectFailure(2, "is outside the project ")
  }

  @Test("git asks for both names of a file that is renamed")
  func renamed() throws {
    let project = try Project()
    try project.git("add", "src", in: "work")
    try project.git("commit", "-q", "-m", "a", in: "work")
    try project.git("mv", "src/a.swift", "src/b.swift", in: "work")
    try project.moai("guard", "--staged").expectFailure(1, #""src/a.swift" is reserved by ann"#)
  }

  @Test("a hub elsewhere that does not answer keeps nobody from committing, unless it is asked to")
  func hubAway() throws {
    let project = try Project()
    try project.git("add", "src", in: "work")
    let away = try PlayedServer { _, _ in .hangUp }
    var moai = project.moai
    moai.environment["MOAI_FLOW_HUB"] = away.url
    let commit = try moai("guard", "--staged")
    #expect(commit.status == 0 && commit.errors.contains("was not checked"), "\(commit)")
    try moai("guard", "src/a.swift", "--strict").expectFailure(1, "cannot check whether")
    #expect(!away.received.isEmpty)
  }

  @Test(
    "an edit of a free file reserves it if asked to; worktrees have the same reservations; git asks before a commit")
  func holds() throws {
    let project = try Project()
    let moai = project.moai
    try moai("guard", "src/b.swift", "--hold", "1m").expectSuccess("")
    try moai("guard", "src/b.swift", "--agent", "ann").expectFailure(1, #""src/b.swift" is reserved by ben"#)
    try project.git("worktree", "add", "-q", "../other", in: "work")
    var other = moai
    other.environment["MOAI_FLOW_DATA"] = nil
    other.workingFolder = project.folder.path + "/other"
    try FileManager.default.createDirectory(atPath: other.workingFolder! + "/src", withIntermediateDirectories: true)
    try other("guard", "src/a.swift").expectFailure(1, "reserved by ann")
    try project.git("add", "src", in: "work")
    try moai("guard", "--staged").expectFailure(1, "reserved by ann")
    try moai("guard", "--staged", "--agent", "ann").expectSuccess("")
  }

  @Test("without a hub the folder says what is reserved, and what is over by now is free")
  func noHub() async throws {
    let project = try Project()
    let moai = project.moai
    try moai("reserve", "src/late.swift", "--lease", "100ms", "--agent", "ann").expectSuccess()
    project.hub.stopAtOnce()
    try moai("guard", "src/a.swift").expectFailure(1, "reserved by ann")
    try moai("guard", "src/a.swift", "--agent", "ann").expectSuccess("")
    try await eventually { try moai("guard", "src/late.swift").status == 0 }
    try moai("guard", "src/b.swift", "--hold", "1m").expectSuccess("")
    try moai("guard", "src/b.swift", "--strict", "--agent", "ann").expectFailure(1, "reserved by ben")
    // Where there is no swarm either, nobody can say.
    let nowhere = project.folder.path + "/nowhere"
    let free = try moai("guard", "src/a.swift", "--data", nowhere)
    #expect(free.status == 0 && free.errors.contains("was not checked"), "\(free)")
    try moai("guard", "src/a.swift", "--data", nowhere, "--strict").expectFailure(1, "no hub is reachable")
    #expect(FileKind(at: nowhere) == .none)
  }
}
