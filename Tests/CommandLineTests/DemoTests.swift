import Foundation
import Testing

@testable import ProcessTestSupport

@Suite("demo", .processes)
struct DemoTests {
  let folder: TemporaryFolder
  let moai: MoaiFlowProcess

  init() throws {
    folder = try TemporaryFolder()
    moai = MoaiFlowProcess(folder)
  }

  @Test("§10.1 the demo checks what its agents wrote, all of it, in at most 80 columns")
  func theDemoHolds() throws {
    let answer = try moai("demo", "--agents", "3", "--seconds", "1")
    answer.expectSuccess()
    #expect(answer.lines.last?.hasPrefix("All 43 checks passed") == true, "\(answer.output)")
    let isTooLong = answer.lines.filter { $0.count > 80 && !$0.hasPrefix("folder ") }
    #expect(isTooLong == [])
  }

  @Test("servers that do not start say why")
  func brokenServers() throws {
    let program = try folder.file("nats-server", Array("#!/bin/sh\necho 'no room here' >&2\nexit 1\n".utf8))
    chmod(program, 0o755)
    var moai = moai
    moai.environment["PATH"] = folder.path + ":/usr/bin:/bin"
    let answer = try moai("demo", "--engine", "nats")
    #expect(answer.status == 3 && answer.errors.contains("nats-server did not start: no room here"), "\(answer)")
  }

  @Test func demoOptionsAreChecked() throws {
    try moai("demo", "--agents", "1").expectFailure(2, "--agents must be between 2 and 64")
    try moai("demo", "--engine", "postgres").expectFailure(2, "'postgres'")
    try moai("demo", "--engine", "nats", "--keep").expectFailure(2, "docs/operate/Cluster.md")
  }
}
