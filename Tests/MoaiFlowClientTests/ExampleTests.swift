import Foundation
import MoaiFlow
import Testing

@testable import ProcessTestSupport

@Suite("the examples run", .processes)
struct ExampleTests {
  @Test("the main job prints its published output")
  func mainJob() throws {
    let program = try MoaiFlowProcess.program().deletingLastPathComponent().appendingPathComponent("example-main-job")
    let expected = try String(
      contentsOf: Self.root.appendingPathComponent("Examples/MainJob/output.txt"), encoding: .utf8)
    let (status, output) = try Self.finish(Self.start([program.path]))
    #expect(status == 0)
    #expect(output == expected)
  }

  @Test("a worker in Swift and one in Python share a counter and a map through a hub")
  func workers() throws {
    let hub = try HubProcess()
    let swift = try MoaiFlowProcess.program().deletingLastPathComponent().appendingPathComponent("example-worker")
    let python = Self.python("worker.py")
    // Without Python the second one is in Swift, too.
    let second = PythonClient.isAvailable ? python : [swift.path]
    let url = "http://127.0.0.1:\(hub.port)"
    let workers = [
      try Self.start([swift.path, url, "ada", "40", "80"]),
      try Self.start(second + [url, "bob", "40", "80"]),
    ]
    for (worker, name) in zip(workers, ["ada", "bob"]) {
      let (status, output) = try Self.finish(worker)
      #expect(status == 0 && output == "\(name): 80 results\n", "\(output)")
    }
    #expect(try hub("GET", "state/done").json()["value"] == 80)
  }

  @Test(
    "§8.1 §8.5 agents that propose different values vote on them, or let the time run out; one that was away takes the delta",
    .enabled(if: PythonClient.isAvailable, "Tools/python.sh has not run, so the example was NOT run"))
  func decision() throws {
    let hub = try HubProcess()
    let (status, output) = try Self.finish(try Self.start(Self.python("decide.py") + [hub.url]))
    #expect(status == 0)
    #expect(
      output == """
        voted: approved large
        not voted: timeout medium
        missed: [{'field': 'model', 'op': 'put', 'value': 'medium'}, {'field': 'tests', 'op': 'put', 'value': False}]

        """)
  }

  private static let root = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
    .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

  private static func python(_ example: String) -> [String] {
    ["/usr/bin/env", PythonClient.interpreter, "-B", root.appendingPathComponent("Examples/Python/\(example)").path]
  }

  private static func start(_ command: [String]) throws -> (Process, Pipe) {
    let process = Process()
    process.executableURL = URL(fileURLWithPath: command[0])
    process.arguments = Array(command.dropFirst())
    process.environment = ProcessInfo.processInfo.environment.merging(PythonClient.environment) { $1 }
    let output = Pipe.forChild()
    process.standardOutput = output
    try process.start()
    DispatchQueue.global().asyncAfter(deadline: .now() + 60) { if process.isRunning { process.terminate() } }
    return (process, output)
  }

  private static func finish(_ running: (Process, Pipe)) throws -> (status: Int32, output: String) {
    let bytes = try running.1.fileHandleForReading.readToEnd() ?? Data()
    running.0.waitForExit()
    return (running.0.terminationStatus, String(decoding: bytes, as: UTF8.self))
  }
}
