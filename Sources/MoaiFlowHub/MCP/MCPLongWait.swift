import Foundation
import MoaiCRDT
import MoaiFlow

/// A wait of up to a day that the client polls, and whose end wakes an idle model. It is a task of the MCP extension
/// `io.modelcontextprotocol/tasks`, revision 2026-07-28.
///
/// The server stores nothing. The task ID encodes the cursor, key and start time, and each poll queries the swarm. So
/// the wait survives a restart, and any hub can serve it.
struct MCPLongWait {
  static let capability = "io.modelcontextprotocol/tasks"
  /// In milliseconds.
  private static let limit: Int64 = 86_400_000
  /// The poll interval in milliseconds. Lowering it wakes models sooner and costs more requests.
  private static let interval: Int64 = 2_000

  let since: String
  let key: String?
  /// Milliseconds since 1970.
  let begunAt: Int64

  init(since: String, key: String?, begunAt: Int64) {
    (self.since, self.key, self.begunAt) = (since, key, begunAt)
  }

  /// - Throws: if no MoaiFlow server can have issued the ID.
  init(id: StateValue?) throws(MCPError) {
    guard let id = id?.stringValue, let data = Data(base64Encoded: id), let json = try? JSONParser().parse(Array(data)),
      let since = json["since"]?.stringValue, let begunAt = json["begun"]?.intValue, begunAt >= 0
    else {
      throw MCPError(
        .invalidParams, "taskId is not the id of an MCP task from this server; call the wait tool to start a new one")
    }
    self.init(since: since, key: json["key"]?.stringValue, begunAt: begunAt)
  }

  private var id: String {
    var fields = WireFields()
    fields.add("since", text: since)
    fields.add("key", key.map { StateValue($0) })
    fields.add("begun", .int(begunAt))
    return Data(JSONWriter.bytes(fields.json)).base64EncodedString()
  }

  func isOver(at now: Int64) -> Bool { now - begunAt >= MCPLongWait.limit }

  /// The arguments of a `wait` call that returns at once.
  var look: StateObject {
    let since = StateObject.empty.setting("since", to: StateValue(since)).setting("wait_ms", to: 0)
    return key.map { since.setting("key", to: StateValue($0)) } ?? since
  }

  /// The MCP task object.
  func state(_ status: String, at now: Int64) -> StateObject {
    func time(_ milliseconds: Int64) -> StateValue {
      StateValue(Date(timeIntervalSince1970: Double(milliseconds) / 1_000).formatted(.iso8601))
    }
    return StateObject.empty.setting("taskId", to: StateValue(id)).setting("status", to: StateValue(status))
      .setting("createdAt", to: time(begunAt)).setting("lastUpdatedAt", to: time(now))
      .setting("ttlMs", to: .int(MCPLongWait.limit)).setting("pollIntervalMs", to: .int(MCPLongWait.interval))
  }
}

extension MCPServer {
  /// Handles a `wait` call without `wait_ms` from a client that supports tasks. It returns a task unless something
  /// already concerns the agent. For any other call it returns nil.
  func waitingLong(_ request: MCPRequest) async throws -> StateObject? {
    let arguments = request.params["arguments"]?.objectValue ?? .empty
    guard request.takesTasks, request.params["name"] == "wait", arguments["wait_ms"] == nil else { return nil }
    let answer = try await call(request.calling("wait", arguments.setting("wait_ms", to: 0)))
    let found = answer["structuredContent"]
    guard found?["kinds"]?.arrayValue?.isEmpty == true, let handle = found?["handle"]?.stringValue else {
      return answer
    }
    let now = time.wallMilliseconds()
    return MCPLongWait(since: handle, key: arguments["key"]?.stringValue, begunAt: now).state("working", at: now)
      .setting("resultType", to: "task")
  }

  /// Handles `tasks/get`, `tasks/update` and `tasks/cancel`.
  func answerAboutTask(_ request: MCPRequest) async throws -> StateObject {
    guard request.takesTasks else { throw MCPError.missing(MCPLongWait.capability) }
    let wait = try MCPLongWait(id: request.params["taskId"])
    // There is no state to cancel or update.
    guard request.method == "tasks/get" else { return .empty }
    let now = time.wallMilliseconds()
    let result = try await call(request.calling("wait", wait.look)).setting("resultType", to: "complete")
    let error = result["isError"] == true ? result["content"]?.arrayValue?.first?["text"]?.stringValue : nil
    // An unreachable hub may come back.
    let code = error.flatMap { try? JSONParser().parse($0) }?["code"]?.stringValue
    let isWaiting =
      result["structuredContent"]?["kinds"] == []
      || MCPBackend.transientCodes.union(["unreachable", "starting"]).contains(code ?? "")
    if isWaiting, !wait.isOver(at: now) { return wait.state("working", at: now) }
    return wait.state("completed", at: now).setting("result", to: .object(result))
  }
}
