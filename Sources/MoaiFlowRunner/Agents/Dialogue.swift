import MoaiCRDT
package import MoaiFlow

/// The runner's side of a client's protocol, in which each line is a JSON message. It performs no I/O.
///
/// Clients add messages and fields in every release, so a dialogue ignores what it does not know.
package protocol Dialogue: Sendable {
  /// The program and its arguments.
  var command: [String] { get }
  var state: DialogueState { get set }
  mutating func receive(_ message: StateValue)
  /// Passes a person's message to the agent during its turn.
  mutating func steer(_ text: String)
  /// Asks the agent to end its turn.
  mutating func cancel()
}

/// The results of a dialogue so far, and its unsent messages.
package struct DialogueState: Sendable {
  /// Messages for the client. The caller removes them.
  package var outgoing: [StateValue] = []
  /// New entries of the transcript. The caller removes them.
  package var entries: [TranscriptEntry] = []
  package var conversation: Conversation?
  /// The usage of this turn.
  package var usage = Usage()
  /// Nil while the turn is running.
  package var ending: TurnEnding?
  package var reply = ""
  /// The IDs of the tool calls that are running.
  package var runningTools: Set<String> = []
  /// Increases with each sign of progress. A retry of a failing request does not count.
  package var progress = 0
  /// The last error after which the client retried, and ``progress`` at that time.
  var retry: (error: String, progress: Int)?
  /// Whether the model has begun to respond in this turn. No earlier failure is the task's fault.
  package var hasResponse = false
  /// Whether a usage report or a response may still arrive, although the turn has ended. The input stays open briefly.
  package var expectsMore = false

  mutating func add(_ kind: TranscriptEntry.Kind, _ text: String) {
    if !text.isEmpty { entries.append(TranscriptEntry(kind, text)) }
  }

  // MARK: JSON-RPC

  /// The methods of the requests that have no response yet, by their IDs.
  private var openRequests: [String: String] = [:]

  /// The method of the request that a message responds to. Nil for any other message.
  mutating func answeredMethod(of message: StateValue) -> String? {
    message.at("method").isNull ? openRequests.removeValue(forKey: message.at("id").string) : nil
  }

  /// - Parameter number: keeps requests of the same method apart.
  mutating func request(_ method: String, _ parameters: StateValue, number: Int = 0) {
    openRequests["\(method) \(number)"] = method
    outgoing.append([
      "jsonrpc": "2.0", "id": StateValue("\(method) \(number)"), "method": StateValue(method), "params": parameters,
    ])
  }

  mutating func notify(_ method: String, _ parameters: StateValue = [:]) {
    outgoing.append(["jsonrpc": "2.0", "method": StateValue(method), "params": parameters])
  }

  /// - Parameter result: nil if the runner does not implement the method.
  mutating func respond(to id: StateValue, with result: StateValue?) {
    let error: StateValue = ["code": .int(-32_601), "message": "Method not found"]
    outgoing.append(
      result.map { ["jsonrpc": "2.0", "id": id, "result": $0] } ?? ["jsonrpc": "2.0", "id": id, "error": error])
  }
}

extension StateValue {
  /// The field at a path. Null if it is missing.
  func at(_ path: String...) -> StateValue { path.reduce(self) { $0.objectValue?[$1] ?? .null } }

  var string: String { stringValue ?? "" }
  var elements: [StateValue] { arrayValue ?? [] }
  var number: Double? { doubleValue ?? intValue.map(Double.init) }
  /// A count from a client. The bound keeps sums from overflowing.
  var quantity: Int64 { Swift.min(Swift.max(intValue ?? 0, 0), Amount.largest) }
  /// A time in seconds since 1970, as milliseconds.
  var milliseconds: Int64? { quantity > 0 ? quantity * 1_000 : nil }

  /// The text of a string, of a content block, or of a list of blocks.
  var contentText: String {
    if let stringValue { return stringValue }
    if let arrayValue { return arrayValue.map(\.contentText).filter { !$0.isEmpty }.joined(separator: "\n") }
    return (objectValue?["text"] ?? objectValue?["content"])?.contentText ?? ""
  }

  /// The arguments of a tool call, as a person wants to read them.
  var argumentText: String {
    at("command").stringValue ?? at("file_path").stringValue ?? (isNull ? "" : JSONWriter.text(self, style: .spaced))
  }

  init(strings: some Sequence<String>) { self = .array(strings.map { StateValue($0) }) }
}
