import Foundation
import MoaiFlowWorkspace
import Testing

@Suite(.serialized) struct ChildProcessTests {
  @Test("a child gets its input and environment, and its output and exit code are returned")
  func run() throws {
    var options = ChildProcess.Options()
    options.input = Array("in ".utf8)
    options.environment["WORD"] = "out"
    let result = try ChildProcess.run(["sh", "-c", "cat; printf $WORD; exit 7"], options, timeout: .seconds(60))
    #expect(result.status == 7 && result.output == Array("in out".utf8))
  }

  @Test("a missing program, too much input and a timeout are errors")
  func failures() {
    #expect(throws: WorkspaceError.self) { try ChildProcess(["no-such-program"]) }
    var options = ChildProcess.Options()
    options.input = Array(repeating: 0, count: ChildProcess.inputLimit + 1)
    #expect(throws: WorkspaceError.self) { try ChildProcess(["cat"], options) }
    #expect(throws: WorkspaceError.self) { try ChildProcess.run(["sleep", "600"], timeout: .milliseconds(50)) }
  }

  @Test("a child that ignores SIGTERM is killed after the grace period")
  func stop() throws {
    let child = try ChildProcess(["sh", "-c", "trap '' TERM; echo ready; exec sleep 600"], .init(output: .captured))
    #expect(try child.readLine(timeout: .seconds(60)) == "ready")
    #expect(child.stop(grace: .milliseconds(50)) == 128 + SIGKILL)
  }

  @Test("a detached child has its own session, and inherits no open file")
  func isolation() throws {
    let descriptor = fcntl(STDERR_FILENO, F_DUPFD, 700)
    defer { close(descriptor) }
    var options = ChildProcess.Options(output: .captured)
    options.isDetached = true
    let child = try ChildProcess(["sh", "-c", "test -e /dev/fd/\(descriptor); echo $?; exec sleep 600"], options)
    defer { child.stop() }
    #expect(try child.readLine(timeout: .seconds(60)) == "1")
    #expect(getsid(child.id) == child.id)
  }
}
