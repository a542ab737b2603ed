import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

/// A worker of the demo: what it does with tasks, in a process of its own.
struct DemoWorker {
  let member: HubMember
  /// As long as a small job takes.
  var pause = Duration.milliseconds(20)

  /// Takes tasks until all have ended. Each ends in one entry: done, counted, named, and told to the boss.
  func work() async throws -> StateValue {
    var done: [StateValue] = []
    try await member.presence.whileAlive(.init(heartbeatInterval: DemoWork.interval)) {
      while true {
        guard let lease = try await member.tasks.claim(lease: .seconds(5), waiting: .seconds(1)).first else {
          if try await isAllDone() { break }
          continue
        }
        let writes = [
          WriteRequest(try StateKey("demo/done"), .operations([.increment(1)]), type: .counter),
          WriteRequest(try StateKey("demo/results"), .operations([.add(lease.payload)]), type: .set),
        ]
        try await member.tasks.complete(
          lease.token, result: StateValue("by \(member.agent)"), writes: writes,
          messages: [OutgoingMessage(to: .agent(try AgentID(DemoWork.boss)), lease.payload)])
        done.append(lease.payload)
        try await Task.sleep(for: pause)
      }
    }
    return ["agent": .string(member.agent.name), "done": .array(done)]
  }

  private func isAllDone() async throws -> Bool {
    for state in TaskState.allCases where !state.isFinal {
      if try await !member.swarm.tasks.list(in: state, limit: 1).tasks.isEmpty { return false }
    }
    return true
  }

  /// Takes a task under a long lease, and is killed before it has done anything.
  func hold() async throws -> StateValue {
    try await member.presence.whileAlive(.init(heartbeatInterval: DemoWork.interval)) {
      _ = try await member.tasks.claim(lease: .seconds(600), waiting: .seconds(10))
      try await Task.sleep(for: .seconds(60))
    }
    return .null
  }

  /// Takes a task, and stops dead for longer than its lease, as a process does whose machine sleeps; then it goes on as if
  /// nothing had happened.
  func stall() async throws -> StateValue {
    guard let lease = try await member.tasks.claim(lease: DemoWork.shortLease, waiting: .seconds(10)).first else {
      throw Failure(.no, "no task became available")
    }
    raise(SIGSTOP)
    let write = WriteRequest(try StateKey("demo/late"), .operations([.assign("by one who had lost the task")]))
    return [
      "agent": .string(member.agent.name), "payload": lease.payload,
      "write": await code { _ = try await member.tasks.write([write], under: lease.token) },
      "complete": await code { _ = try await member.tasks.complete(lease.token, result: "late") },
    ]
  }

  /// The word for what was refused.
  private func code(_ body: () async throws -> Void) async -> StateValue {
    do {
      try await body()
      return "accepted"
    } catch SwarmError.refused(let refusal) {
      return StateValue(refusal.code)
    } catch {
      return StateValue("\(error)")
    }
  }
}
