import Foundation
import MoaiFlowClient
import MoaiFlowWorkspace

/// The demo's hub: a process of its own on a free port, that can be killed and comes back at the same address.
final class DemoHub {
  private let folder: String
  /// Servers that keep its swarms; nil: the folder does.
  private let engine: String?
  private var process: ChildProcess
  private(set) var port: Int
  /// Whether it outlives the demo.
  private var isKept = false

  init(folder: String, engine: String? = nil) throws {
    (self.folder, self.engine) = (folder, engine)
    (process, port) = try DemoHub.start(folder, engine, port: 0)
  }

  deinit {
    if !isKept { process.send(SIGKILL) }
  }

  var url: String { "http://127.0.0.1:\(port)" }
  var id: Int32 { process.id }

  private static func start(_ folder: String, _ engine: String?, port: Int) throws -> (ChildProcess, Int) {
    var options = ChildProcess.Options(output: .captured, errors: .inherited)
    if engine != nil { options.environment.merge(DemoServers.environment) { $1 } }
    let arguments =
      ["serve", "--data", folder, "--port", "\(port)", "--log-level", "error"]
      + (engine.map { ["--engine", $0] } ?? [])
    let process = try ChildProcess([CurrentProgram.launchPath] + arguments, options)
    let text = (try? process.readLine(timeout: .seconds(120))) ?? ""
    guard let port = text.split(separator: ":").last.flatMap({ Int($0) }) else {
      process.stop()
      throw DemoFailure("the hub did not start; its output was \"\(text)\"")
    }
    return (process, port)
  }

  /// Kills it without warning.
  func killHard() { process.stop() }

  func restart() throws {
    (process, port) = try DemoHub.start(folder, engine, port: port)
  }

  /// Ends it as an operator would; returns its exit code.
  func terminate() -> Int32 { process.stop(grace: .seconds(60)) ?? -1 }

  func keep() { isKept = true }
}

struct DemoFailure: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) {
    self.description = description
  }
}
