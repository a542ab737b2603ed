import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowTesting
import Testing

@testable import ProcessTestSupport

#if canImport(Glibc)
  import Glibc
#elseif canImport(Darwin)
  import Darwin
#endif

/// Workers in two languages race for tasks, and die; so does their hub.
@Suite("a race for tasks", .processes, .serialized)
struct WorkRaceTests {
  private static let count = 200

  @Test(
    "§10.1 §9.3 §9.4 200 tasks, 8 workers, the hub killed three times, two workers killed: each done once, each result written once",
    .enabled(if: PythonClient.isAvailable, "Tools/python.sh has not run, so the race was NOT run"),
    .timeLimit(.minutes(30)))
  func race() async throws {
    let hub = try HubProcess()
    let swarm = try HubClient(hub.url).swarm()
    let boss = try swarm.join(as: "boss")
    try await boss.presence.register(.init(heartbeatInterval: 600_000))
    for number in 0..<WorkRaceTests.count { try await boss.tasks.add(TaskSpecification(payload: .int(Int64(number)))) }
    var workers = try (1...4).map { number in
      try WorkRaceTests.start(
        try MoaiFlowProcess.program(),
        ["demo-agent", "--part", "work", "--hub", hub.url, "--as", "swift-\(number)", "--seconds", "0.1"])
    }
    for number in 1...4 {
      workers.append(
        try WorkRaceTests.start(
          URL(fileURLWithPath: "/usr/bin/env"),
          [PythonClient.interpreter, "-B", "-c", WorkRaceTests.script, hub.url, "python-\(number)"],
          PythonClient.environment))
    }
    defer { for worker in workers where worker.isRunning { kill(worker.processIdentifier, SIGKILL) } }
    // Each blow falls when that much is done.
    let port = hub.port
    for (done, blow) in [(30, -1), (60, 0), (90, -1), (120, workers.count - 1), (150, -1)] {
      try await WorkRaceTests.wait(for: done, in: swarm)
      if blow < 0 {
        hub.stopAtOnce()
        try hub.start(port: port)
      } else {
        kill(workers[blow].processIdentifier, SIGKILL)
      }
    }
    for (number, worker) in workers.enumerated() {
      worker.waitForExit()
      if number > 0, number < workers.count - 1 { #expect(worker.terminationStatus == 0, "worker \(number)") }
    }
    try await check(in: swarm, boss)
  }

  private static func wait(for done: Int, in swarm: HubSwarm) async throws {
    try await eventually("\(done) tasks are done", timeout: .seconds(600)) {
      guard case .int(let count)? = try await swarm.state.read("demo/done")?.value else { return false }
      return count >= done
    }
  }

  private func check(in swarm: HubSwarm, _ boss: HubMember) async throws {
    let count = WorkRaceTests.count
    #expect(try await swarm.state.read("demo/done")?.value == .int(Int64(count)), "each counted once")
    let results = try await swarm.state.read("demo/results")?.value.arrayValue ?? []
    #expect(Set(results) == Set((0..<count).map { .int(Int64($0)) }))
    var after: TaskID?
    var completed = 0
    repeat {
      let page = try await swarm.tasks.list(after: after, limit: 1_000)
      completed += page.tasks.count { $0.record.state == .completed }
      after = page.next
    } while after != nil
    #expect(completed == count)
    var told: [StateValue] = []
    while true {
      let messages = try await boss.messages.receive(100)
      if messages.isEmpty { break }
      told += messages.map(\.body)
      try await boss.messages.acknowledge(messages.map(\.id))
    }
    #expect(told.count == count && Set(told).count == count, "each told once")
  }

  private static func start(
    _ program: URL, _ arguments: [String], _ environment: [String: String] = [:]
  ) throws -> Process {
    let process = Process()
    process.executableURL = program
    process.arguments = arguments
    process.environment = ProcessInfo.processInfo.environment.merging(environment) { $1 }
    process.standardOutput = FileHandle.nullDevice
    try process.start()
    return process
  }

  private static let script = """
    import sys
    from moaiflow import Hub

    swarm = Hub(sys.argv[1]).swarm()
    me = swarm.join(sys.argv[2])
    with me.alive(heartbeat_interval_ms=500):
        while True:
            leases = me.claim(lease_ms=5000, wait_ms=1000)
            for lease in leases:
                me.complete(
                    lease.token, "by " + me.agent,
                    writes=[
                        {"state_key": "demo/done", "ops": [{"op": "increment", "by": 1}]},
                        {"state_key": "demo/results", "ops": [{"op": "add", "element": lease.payload}]},
                    ],
                    messages=[{"to": "boss", "body": lease.payload}])
            if not leases and not any(
                list(swarm.tasks(state)) for state in ("waiting", "ready", "leased", "blocked", "dead")
            ):
                break
    """
}
