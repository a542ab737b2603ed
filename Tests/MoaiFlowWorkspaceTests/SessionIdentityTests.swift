import Foundation
import MoaiFlow
import Testing

@testable import MoaiFlowWorkspace

/// This process acts as every MCP server, so all of them count as running.
@Suite struct SessionIdentityTests {
  private let folder: TestFolder
  private let registry: SessionRegistry

  init() throws {
    folder = try TestFolder()
    registry = SessionRegistry(of: .default, in: folder.path)
  }

  private func lock(
    _ name: String, client: String = "claude-code", isNamed: Bool = false, session: ClientSession? = nil,
    sharing: Bool = false
  ) throws -> AgentNameLock? {
    let record = ServerRecord(
      agent: try AgentID(name), isNamed: isNamed, clientName: client, hasSession: session != nil, root: nil)
    let lock = try AgentNameLock(record, sharing: sharing, in: registry)
    if let session, lock != nil { registry.bind(record, to: session) }
    return lock
  }

  private func identity(_ session: ClientSession, inherited: String? = nil) throws -> (
    agents: [String], writers: Set<String>
  ) {
    let identity = SessionIdentity(
      of: session, inheritedName: try inherited.map { try AgentID($0) }, root: nil, in: registry)
    return (identity.agents.map(\.description), Set(identity.writers.map(\.description)))
  }

  @Test("Codex windows whose ids begin with the same timestamp get different names")
  func derivedNames() {
    let names = ["019a0000-0000-7000-8000-1", "019a0000-0000-7000-8000-2"].map {
      ClientSession(.codex, id: $0).derivedAgent
    }
    #expect(names[0] != nil && names[0] != names[1])
    #expect(ClientSession(.claude, id: "8F14e45f-ceea").derivedAgent?.description == "claude-8f14e45f")
  }

  @Test("a nested client does not get its parent's agent, even if it inherits the parent's name")
  func nestedClient() throws {
    let parent = ClientSession(.claude, id: "aaaaaaaa", process: ProcessIdentity(getpid()))
    let server = try lock("ann", isNamed: true, session: parent)
    #expect(try identity(parent, inherited: "ann").agents == ["ann"])
    let child = try identity(
      ClientSession(.claude, id: "bbbbbbbb", process: ProcessIdentity(getppid())), inherited: "ann")
    #expect(child.agents.isEmpty && !child.writers.contains("ann"))
    withExtendedLifetime(server) {}
  }

  @Test("a session keeps its agent after /clear, and when the cleared session is resumed")
  func clearAndResume() throws {
    let process = ProcessIdentity(getpid())
    let first = ClientSession(.claude, id: "aaaaaaaa", process: process)
    let cleared = ClientSession(.claude, id: "bbbbbbbb", process: process)
    let agent = try #require(first.derivedAgent)
    let server = try lock("\(agent)", session: first)
    #expect(registry.end(first, agents: [agent]) == [agent])
    #expect(try identity(cleared).agents == ["\(agent)"])
    registry.bind([agent], to: cleared)
    _ = registry.end(cleared, agents: [agent])
    server?.removeFiles()
    #expect(registry.permanentAgent(of: ClientSession(.claude, id: "bbbbbbbb")) == agent)
  }

  @Test("an unidentified session may edit its client's files, but owns no agent until a response proves it")
  func unidentifiedSessions() throws {
    let servers = try [lock("cursor-1", client: "cursor"), lock("gemini-1", client: "gemini")]
    let (chat, other) = (ClientSession(.cursor, id: "c1"), ClientSession(.cursor, id: "c2"))
    let unproven = try identity(chat)
    #expect(unproven.agents.isEmpty && unproven.writers.contains("cursor-1") && !unproven.writers.contains("gemini-1"))
    #expect(!registry.bind(chat, toAgentInResponse: try AgentID("gemini-1")))
    #expect(registry.bind(chat, toAgentInResponse: try AgentID("cursor-1")))
    #expect(try identity(chat).agents == ["cursor-1"])
    #expect(try !identity(other).writers.contains("cursor-1"))
    #expect(try identity(ClientSession(.cursor, id: nil)).writers == ["cursor-1"], "a commit hook in Cursor's shell")
    withExtendedLifetime(servers) {}
  }

  @Test("a Codex session may not edit the files of a server that has not heard its ID")
  func otherCodexSession() throws {
    let server = try lock("codex-1", client: "codex-mcp-client")
    #expect(try !identity(ClientSession(.codex, id: "other")).writers.contains("codex-1"))
    #expect(try identity(ClientSession(.codex, id: nil)).writers.contains("codex-1"))
    withExtendedLifetime(server) {}
  }

  @Test("the servers of one session share a name, and only the last one may unregister it")
  func sharedLock() throws {
    let parent = try #require(try lock("codex-a", sharing: true))
    var subagent = try lock("codex-a", sharing: true)
    #expect(!parent.isShared && subagent?.isShared == true)
    #expect(try lock("codex-a") == nil)
    #expect(subagent?.becomeLastHolder() == false)
    subagent = nil
    #expect(parent.becomeLastHolder())
  }

  @Test("released locks are free although a starting child process still has their descriptors")
  func copiedDescriptors() throws {
    var name = try lock("ann")
    var setup: SetupLock? = SetupLock(on: folder.path)
    let copies = try [#require(name).descriptor, #require(setup).descriptor].map { dup($0) }
    defer { for copy in copies { close(copy) } }
    (name, setup) = (nil, nil)
    #expect(try lock("ann") != nil)
    let other = open(folder.path, O_RDONLY | O_CLOEXEC)
    defer { close(other) }
    #expect(flock(other, LOCK_EX | LOCK_NB) == 0)
  }

  @Test("the files of killed servers are removed, except for chosen names, recent numbered names and held locks")
  func staleFiles() throws {
    for name in ["claude-dead", "claude-hidden", "ann", "cursor-1", "cursor-2"] {
      let fields =
        #""named": \#(name == "ann"), "has_session": \#(name.hasPrefix("claude")), "server": "0.0", "client": "0.0""#
      let record = #"{"agent": "\#(name)", "client_name": "client", "version": "1", \#(fields)}"#
      try folder.write("sessions/default/\(name).lock", text: record)
    }
    let old = [FileAttributeKey.modificationDate: Date(timeIntervalSinceNow: -500_000)]
    try FileManager.default.setAttributes(old, ofItemAtPath: registry.folder + "/cursor-2.lock")
    // A server in a container is visible only by its lock.
    let hidden = open(registry.folder + "/claude-hidden.lock", O_RDWR | O_CLOEXEC)
    defer { close(hidden) }
    flock(hidden, LOCK_SH)
    registry.removeStaleFiles()
    #expect(registry.servers.map(\.agent.description) == ["ann", "claude-hidden", "cursor-1"])
  }
}
