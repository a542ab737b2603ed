import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

@Suite struct ReservationScopeTests {
  private let bench: SwarmBench
  private let swarm: Swarm
  private let ann: SwarmMember

  init() async throws {
    bench = try await SwarmBench()
    swarm = try await bench.open()
    ann = try await swarm.join(as: "ann")
  }

  private func request(_ file: String, scope: [String] = []) throws -> ReservationRequest {
    var request = ReservationRequest(files: [try FilePattern(file)], milliseconds: 60_000)
    request.scope = scope
    return request
  }

  private func isFree(_ file: String, scope: [String], for member: SwarmMember? = nil) async throws -> Bool {
    let keeper = (member ?? ann).reservations
    do {
      try await keeper.release(try await keeper.reserve(try request(file, scope: scope)).token)
      return true
    } catch SwarmError.refused(.reservation(.taken)) {
      return false
    }
  }

  private func addTasks(_ files: String...) async throws {
    for file in files {
      var task = TaskSpecification(payload: StateValue(file))
      task.files = [try FilePattern(file)]
      try await ann.tasks.add(task)
    }
  }

  @Test(
    "§9.20 two scopes of an agent exclude each other unless one is a prefix, also after a restart",
    arguments: [([], true), (["a"], true), (["a", "b", "c"], true), (["a", "c"], false), (["b"], false)])
  func prefixes(scope: [String], expected: Bool) async throws {
    _ = try await ann.reservations.reserve(try request("src/**", scope: ["a", "b"]))
    try await swarm.close()
    #expect(try await isFree("src/x.py", scope: scope, for: bench.open().join(as: "ann")) == expected)
  }

  @Test("§9.20 a task's files exclude only the handlers of other tasks")
  func taskFiles() async throws {
    try await addTasks("a.py", "b.py")
    let leases = try await ann.tasks.claim(2)
    #expect(try await isFree("a.py", scope: ["\(leases[0].token)", "x"]))
    #expect(try await !isFree("a.py", scope: ["\(leases[1].token)", "x"]))
    #expect(try await isFree("a.py", scope: ["x"]))
  }

  @Test("§9.20 a separating claim waits for the agent's own tasks and scoped reservations")
  func separatingClaim() async throws {
    try await addTasks("src/**", "src/a.py", "b.py", "c.py")
    _ = try await ann.reservations.reserve(try request("b.py"))
    _ = try await ann.reservations.reserve(try request("c.py", scope: ["x"]))
    let first = try await ann.tasks.claim(4, separatingFiles: true)
    #expect(first.map(\.payload) == ["src/**", "b.py"])
    async let second = ann.tasks.claim(4, separatingFiles: true, waiting: .seconds(600))
    try await ann.tasks.complete(first[0].token)
    #expect(try await second.map(\.payload) == ["src/a.py"])
    #expect(try await bench.open().tasks.list() == swarm.tasks.list())
  }

  @Test("§9.20 concurrent locked blocks of one agent lose no update, and can nest")
  func locked() async throws {
    try await withThrowingDiscardingTaskGroup { group in
      for _ in 1...4 {
        group.addTask {
          try await ann.reservations.locked(try request("total.txt")) { _ in
            let seen = try await ann.state.read("total")?.value.intValue ?? 0
            try await ann.reservations.locked(try request("total.txt"), waiting: .zero) { _ in
              _ = try await ann.state.set("total", to: .int(seen + 1))
            }
          }
        }
      }
    }
    #expect(try await swarm.state.read("total")?.value == 4)
    #expect(try await swarm.reservations.list().reservations.isEmpty)
  }

  @Test func aLockedBlockThrowsIfItLostItsReservation() async throws {
    await #expect(throws: SwarmError.self) {
      try await ann.reservations.locked(try request("a.py")) { try await ann.reservations.release($0.token) }
    }
  }
}
