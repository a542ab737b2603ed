import MoaiCRDT
import MoaiFlow
import MoaiFlowNATS

/// A bucket of the servers' own key-value store, as their clients make and write it.
struct ClusterBucket: Sendable {
  private let connection: NATSConnection

  init(_ options: NATSOptions) async throws {
    connection = try NATSConnection(options)
    let stream: StateValue = [
      "name": "KV_bench", "subjects": ["$KV.bench.>"], "max_msgs_per_subject": 1, "discard": "new", "storage": "file",
      "num_replicas": .int(Int64(options.replicas ?? 1)), "allow_rollup_hdrs": true, "deny_delete": true,
      "allow_direct": true, "max_msgs": -1,
      "max_bytes": -1,
    ]
    try await ask("$JS.API.STREAM.CREATE.KV_bench", JSONWriter.text(stream))
  }

  func put(_ key: String, _ value: String) async throws { try await ask("$KV.bench.\(key)", value) }

  /// Has the first server lead the bucket and a swarm's log: who writes to another one waits for a message more, each way.
  func leadHere(with epoch: Epoch) async throws {
    for stream in ["KV_bench", "MOAI_J_\(epoch)"] {
      var tries = 0
      while await answer("$JS.API.STREAM.INFO.\(stream)", "")?["cluster"]?["leader"] != "server-1" {
        tries += 1
        guard tries < 100 else {
          throw BenchFailure(reason: "the first server of NATS does not come to lead \(stream)")
        }
        _ = await answer("$JS.API.STREAM.LEADER.STEPDOWN.\(stream)", #"{"placement": {"preferred": "server-1"}}"#)
        try await Task.sleep(for: .milliseconds(200))
      }
    }
  }

  func close() { connection.close() }

  private func answer(_ subject: String, _ text: String) async -> StateValue? {
    let answer = await connection.request(subject, Array(text.utf8), milliseconds: 10_000)?.first
    return answer.flatMap { try? JSONParser().parse($0.bytes) }
  }

  private func ask(_ subject: String, _ text: String) async throws {
    let json = await answer(subject, text)
    guard let json, json["error"] == nil else {
      throw BenchFailure(reason: "the server of NATS refused \(subject): \(json?.description ?? "no answer")")
    }
  }
}
