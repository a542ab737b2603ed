import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Three servers of NATS JetStream on free ports of this machine, which keep each entry together.
final class DemoServers {
  /// By which the hubs sign in, as docs/operate/Cluster.md has it.
  static let environment = ["MOAI_FLOW_NATS_USER": "hub", "MOAI_FLOW_NATS_PASSWORD": "demo"]

  private let program: String
  private let folder: String
  private let ports: [Int]
  private var processes: [ChildProcess] = []

  /// - Throws: with what to install, if there is no server.
  init(folder: String) throws {
    guard let found = ProgramPath(ProcessInfo.processInfo.environment).find("nats-server") else {
      throw DemoFailure(
        "nats-server is not on the PATH; get 2.15.1 or later from https://nats.io/download")
    }
    program = found
    self.folder = folder
    try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
    let free = try DemoServers.freePorts(6)
    ports = Array(free[..<3])
    let routes = free[3...]
    for (index, route) in zip(0..<3, routes) {
      let peers = routes.filter { $0 != route }.map { "\"nats-route://127.0.0.1:\($0)\"" }.joined(separator: ", ")
      try """
      server_name: "server-\(index + 1)"
      listen: "127.0.0.1:\(ports[index])"
      max_payload: 8MB
      jetstream { store_dir: "\(folder)/\(index)", sync_interval: always, max_file_store: 1GB }
      cluster { name: moai, listen: "127.0.0.1:\(route)", routes: [ \(peers) ] }
      accounts {
        SYS { users: [ { user: sys, password: demo } ]
              exports: [ { service: "$SYS.REQ.SERVER.PING.JSZ", response_type: stream, accounts: [ MOAI ] } ] }
        MOAI { jetstream: enabled, users: [ { user: hub, password: demo } ]
               imports: [ { service: { account: SYS, subject: "$SYS.REQ.SERVER.PING.JSZ" }, to: "moai.settings" } ] }
      }
      system_account: SYS
      """.write(toFile: configuration(of: index), atomically: true, encoding: .utf8)
    }
    processes = try (0..<3).map(start)
    // Where they are started for the first time, the system reads them from the disk, and a hub asks once.
    let end = ContinuousClock.now + .seconds(20)
    while let awaited = ports.indices.first(where: { !LocalPort.isServed(ports[$0]) }) {
      guard processes[awaited].isRunning, ContinuousClock.now < end else {
        throw DemoFailure("nats-server did not start: \(lastWords(of: awaited))")
      }
      Thread.sleep(forTimeInterval: 0.02)
    }
  }

  deinit {
    for process in processes { process.send(SIGKILL) }
  }

  /// As `--engine` takes it.
  var engine: String { "nats://" + ports.map { "127.0.0.1:\($0)" }.joined(separator: ",") }

  private func configuration(of index: Int) -> String { "\(folder)/\(index).conf" }

  private func log(of index: Int) -> String { "\(folder)/\(index).log" }

  private func lastWords(of index: Int) -> String {
    let text = String(decoding: FileManager.default.contents(atPath: log(of: index)) ?? Data(), as: UTF8.self)
    return text.split(whereSeparator: \.isNewline).last.map { String($0).harmless } ?? "its log is empty"
  }

  private func start(_ index: Int) throws -> ChildProcess {
    try Data().write(to: URL(fileURLWithPath: log(of: index)))
    return try ChildProcess(
      [program, "-c", configuration(of: index)], .init(errors: .appended(toFile: log(of: index))))
  }

  /// Kills one without warning.
  func killHard(_ index: Int) { processes[index].stop() }

  func restart(_ index: Int) throws { processes[index] = try start(index) }

  /// Ends them as an operator would.
  func terminate() {
    for process in processes { process.send(SIGTERM) }
    for process in processes { process.stop(grace: .seconds(60)) }
  }

  /// Different ones.
  private static func freePorts(_ count: Int) throws -> [Int] {
    var found: [Int] = []
    for port in LocalPort.range.shuffled() where LocalPort.isFree(port) {
      found.append(port)
      if found.count == count { return found }
    }
    throw DemoFailure("cannot find \(count) free ports between 20000 and 32767; free some ports and try again")
  }
}
