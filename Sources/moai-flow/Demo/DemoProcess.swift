import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// One of the demo's agents: a process that does its part and prints what it knows, as JSON in one line.
final class DemoProcess {
  private let process: ChildProcess
  let name: String

  /// Starts this program as an agent.
  convenience init(_ name: String, _ arguments: [String]) throws {
    try self.init(name, [CurrentProgram.launchPath, "demo-agent", "--as", name] + arguments, [:])
  }

  init(_ name: String, _ command: [String], _ environment: [String: String]) throws {
    self.name = name
    var options = ChildProcess.Options(output: .captured, errors: .inherited)
    options.environment.merge(environment) { $1 }
    process = try ChildProcess(command, options)
  }

  deinit { stop() }

  /// Resumes an agent that has suspended itself.
  func goOn() { process.send(SIGCONT) }

  func stop() { process.send(SIGKILL) }

  /// What it printed, once it has ended.
  func result() async throws -> StateValue {
    try await Task.detached { [name, process] in
      let bytes = try process.readToEnd(timeout: .seconds(3_600))
      let status = process.wait(timeout: .seconds(10)) ?? -1
      guard status == 0, let json = try? JSONParser().parse(bytes) else {
        throw DemoFailure("\(name) exited with code \(status): \(String(decoding: bytes, as: UTF8.self))")
      }
      return json
    }.value
  }
}
