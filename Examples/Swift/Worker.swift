// A worker that shares a counter and a map with others, in whatever language they are written:
//
//   moai-flow serve --data swarm-data &
//   swift run example-worker http://127.0.0.1:8420 ada 5 10
//
// It adds 5 tasks and works until the queue is empty. Then it waits until all workers together have done 10.
import Foundation
import MoaiFlowClient

struct Piece: Codable {
  var owner: String
  var number: Int
}

@main
struct Worker {
  static func main() async throws {
    let arguments = CommandLine.arguments
    guard arguments.count == 5, let pieces = Int(arguments[3]), let total = Int64(arguments[4]) else {
      print("usage: example-worker HUB NAME PIECES TOTAL")
      exit(2)
    }
    let name = arguments[2]
    let token = ProcessInfo.processInfo.environment["MOAI_FLOW_TOKEN"]
    let swarm = try HubClient(arguments[1], token: token).swarm()
    let me = try swarm.join(as: name)
    for number in 0..<pieces { try await me.tasks.add(payload: Piece(owner: name, number: number)) }
    try await me.tasks.work(on: Piece.self, concurrency: 4, untilEmpty: true) { piece, lease -> Void in
      let field = UTF8String("\(piece.owner)-\(piece.number)")
      let writes = [
        try WriteRequest("results", .operations([.put(field: field, StateValue(piece.number * piece.number))])),
        try WriteRequest("done", .operations([.increment(1)])),
      ]
      // The writes are atomic with the completion, so a retried task counts only once.
      try await me.tasks.complete(lease.token, writes: writes)
    }
    for try await _ in swarm.state.follow(since: .beginning, prefix: "done") {
      let done = try await swarm.state.read("done")?.value
      if case .int(let count)? = done, count >= total { break }
    }
    let results = try await swarm.state.read("results")?.value.objectValue?.fields.count ?? 0
    print("\(name): \(results) results")
  }
}
