import Foundation
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

/// An idle session that is woken (rule §5.8).
@Suite("waking an idle agent", .processes) struct WakeTests {
  @Test("§5.8 one wake for mail until it is read, in fixed words; the hook is there only for who asks for it")
  func wakes() throws {
    let folder = try SetupFolder(programs: ["claude"])
    try folder.moai("init", "--yes").expectSuccess()
    #expect(!(try folder.text(".claude/settings.json").contains("hook idle")))
    try folder.moai("init", "--wake", "--yes").expectSuccess()
    let settings = try folder.text(".claude/settings.json")
    #expect(settings.contains("moai-flow hook idle --client claude") && settings.contains("asyncRewake"))
    let moai = folder.moai
    for agent in ["ann", "ben"] { try moai("agents", "register", agent).expectSuccess() }
    let hook = ["hook", "idle", "--client", "claude", "--project", folder.path, "--agent", "ann"]
    try moai("send", "ann", "secret", "--agent", "ben").expectSuccess()
    let woken = try moai.run(hook, input: Array("{}".utf8))
    #expect(woken.status == 2 && woken.errors.contains("a message. Call catch_up"), "\(woken)")
    #expect(!woken.errors.contains("secret"))
    // What has come before the mail was read wakes nobody; a vote does.
    try moai("send", "ann", "again", "--agent", "ben").expectSuccess()
    try moai("propose", "a plan", "--elector", "ann", "--timeout", "10m", "--agent", "ben").expectSuccess()
    let voted = try moai.run(hook, input: Array("{}".utf8))
    #expect(voted.status == 2 && voted.errors.contains("vote") && !voted.errors.contains("a message"), "\(voted)")
    try moai("inbox", "--take", "--agent", "ann").expectSuccess()
    try moai("send", "ann", "new", "--agent", "ben").expectSuccess()
    var here = moai
    here.workingFolder = folder.path
    let shared = try here.run(hook.map { $0 == folder.path ? "/home/cid/shop" : $0 }, input: Array("{}".utf8))
    #expect(shared.errors.contains("a message") && !shared.errors.contains("cid"), "the entry of a colleague")
    #expect(try moai("init", "--yes").output.contains(".claude/settings.json wakes idle sessions"))
    try folder.moai("init", "--undo", "--yes").expectSuccess()
    #expect(!FileManager.default.fileExists(atPath: folder.path + "/.claude/settings.json"))
  }

  @Test(
    "§5.8 an idle session of Codex is woken by its own command, from a process beside it, with the same fixed words")
  func wakesCodex() async throws {
    let folder = try SetupFolder(programs: [])
    let (program, log) = (folder.path + "/../bin/codex", folder.path + "/../queued")
    try Data("#!/bin/sh\nprintf '%s\\n' \"$@\" > '\(log).new' && mv '\(log).new' '\(log)'\n".utf8)
      .write(to: URL(fileURLWithPath: program))
    try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: program)
    let help = try folder.moai("init", "--help").output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
    #expect(help.contains("Wake idle Claude Code and Codex sessions"))
    try folder.moai("init", "--wake", "--yes").expectSuccess()
    #expect(try folder.text(".codex/hooks.json").contains("moai-flow hook idle --client codex"))
    let moai = folder.moai
    for agent in ["ann", "ben"] { try moai("agents", "register", agent).expectSuccess() }
    try moai("send", "ann", "secret", "--agent", "ben").expectSuccess()
    let hook = ["hook", "idle", "--client", "codex", "--project", folder.path, "--agent", "ann"]
    let answer = try moai.run(hook, input: Array(#"{"session_id": "s-1", "last_assistant_message": "done"}"#.utf8))
    #expect(answer.status == 0 && answer.output.isEmpty && answer.errors.isEmpty, "\(answer)")
    var queued: String?
    try await eventually {
      queued = try? String(contentsOfFile: log, encoding: .utf8)
      return queued != nil
    }
    let words = try #require(queued).split(separator: "\n").map(String.init)
    #expect(words.prefix(3) == ["queue", "--thread", "s-1"])
    #expect(words.last?.hasPrefix("--message=Something concerns you in the swarm: a message") == true)
    #expect(!words.joined().contains("secret"))
  }
}
