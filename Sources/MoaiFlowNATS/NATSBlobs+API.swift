import MoaiCRDT
import MoaiFlow
import MoaiFlowCluster

// Requests to the JetStream API.
extension NATSBlobs {
  /// Sends a request, and retries for the duration of a leader election.
  static func api(_ connection: NATSConnection, _ subject: String, _ body: StateValue) async throws(BlobError)
    -> StateValue
  {
    let begun = ContinuousClock.now
    var reason: String?
    while ContinuousClock.now - begun < election {
      var isServed = false
      let answers = await connection.request(
        "$JS.API.\(subject)", Array(JSONWriter.text(body).utf8), milliseconds: patience)
      if let answer = answers?.first, answer.status != "503" {
        guard let json = try? JSONParser().parse(answer.bytes) else {
          throw .refused("a NATS server sent a response that is not JSON")
        }
        // A response does not prove a quorum, because a partitioned server responds too.
        guard let error = json["error"] else { return json }
        let text = error["description"]?.stringValue ?? "error \(error["code"]?.intValue ?? 0)"
        switch error["err_code"]?.intValue {
        // No message, no stream.
        case 10037, 10059: throw .absent
        // No leader, or the server begins.
        case 10008, 10009, 10063:
          reason = "\(text); \(Self.quorumHint)"
        // Too few servers for all replicas: it may not have heard of the others yet.
        case 10005 where ContinuousClock.now - begun < .seconds(5):
          reason = text
          isServed = true
        case 10077, 10047, 10023: throw .full(text)
        default: throw .refused(text)
        }
      } else if answers?.first?.status == "503" {
        reason = "JetStream is not enabled for this account, or has no leader; \(Self.quorumHint)"
      }
      if !isServed { connection.note(isServed: false) }
      guard !Task.isCancelled, !connection.isClosed else { break }
      await pause(milliseconds: 50)
    }
    throw .unreachable(reason ?? connection.silence)
  }

  /// Reads messages from any replica of a stream. Returns nil if no replica responds within 30 s.
  ///
  /// NATS picks the replica at random, and it may be unreachable or behind a slow link. The request is therefore sent
  /// again every 5 s, and a late response from a slow replica still counts.
  static func directGet(
    _ connection: NATSConnection, from stream: String, _ body: StateValue,
    until isLast: @escaping @Sendable (NATSConnection.Message) -> Bool = { _ in true }
  ) async -> [NATSConnection.Message]? {
    await connection.request(
      "$JS.API.DIRECT.GET.\(stream)", Array(JSONWriter.text(body).utf8), milliseconds: 5_000,
      keepsPartialResponse: true, resends: 5, until: isLast)
  }

  /// Creates a stream. An existing stream stays unchanged, because an operator may have set its replicas or limits.
  ///
  /// - Returns: how many servers keep it.
  @discardableResult
  static func create(_ connection: NATSConnection, _ name: String, _ config: StateObject)
    async throws(BlobError) -> Int
  {
    let whole = config.setting("name", to: .string(UTF8String(name))).setting("max_msgs", to: -1).setting(
      "max_bytes", to: -1)
    let made: StateValue
    do throws(BlobError) { made = try await api(connection, "STREAM.CREATE.\(name)", .object(whole)) } catch {
      guard case .refused = error, let found = try? await api(connection, "STREAM.INFO.\(name)", [:]) else {
        throw error
      }
      guard found["config"]?["subjects"] == config["subjects"] else {
        throw .refused("the stream \(name) already exists with different subjects")
      }
      let forgets = ["max_age", "max_bytes", "max_msgs"].filter { found["config"]?[$0]?.intValue ?? 0 > 0 }
      // A size limit is safe if the full stream refuses new messages.
      if let limit = forgets.first(where: { $0 == "max_age" || found["config"]?["discard"] == "old" }) {
        throw .refused(
          "the stream \(name) has '\(limit)' set, which would make NATS delete swarm data; remove that limit")
      }
      made = found
    }
    return Int(made["config"]?["num_replicas"]?.intValue ?? 1)
  }
}
