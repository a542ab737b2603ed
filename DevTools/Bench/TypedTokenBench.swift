import MoaiFlow

/// Streams tokens into the last of 1,000 messages of an embedded swarm, through a typed and an untyped copy.
struct TypedTokenBench {
  private struct Message: Codable, Identifiable {
    var id: Int
    @SharedText var text = String(repeating: "word ", count: 10)
  }

  private struct Chat: Codable {
    var messages: [Message]
  }

  private enum Writer: String, CaseIterable {
    case untyped = "an untyped edit"
    case append = "a typed append"
    case edit = "a typed edit"
  }

  private let messages = BenchSize.of(1_000)
  private let tokens = BenchSize.of(1_000, least: 3)

  func run() async throws -> [BenchRow] {
    var rounds: [[BenchRow]] = []
    for _ in 0..<3 {
      var rows: [BenchRow] = []
      for writer in Writer.allCases { rows += try await measure(writer) }
      rounds.append(rows)
    }
    return BenchRounds.medians(of: rounds)
  }

  private func measure(_ writer: Writer) async throws -> [BenchRow] {
    let swarm = try await Swarm.open(in: InMemoryStore())
    // With this policy, the swarm treats the untyped tokens as it treats the typed ones.
    _ = try await swarm.setPolicy(KeyPolicy(pattern: GlobPattern("*"), merge: MergeRules(["/messages/*/text": .text])))
    let state = try await swarm.join(as: "writer").state
    let initial = Chat(messages: (0..<messages).map { Message(id: $0) })
    try await state.merge("chat", StateValue(encoding: initial), base: nil)
    let typed = writer == .untyped ? nil : try await state.shared("chat", initial: initial)
    let copy = if let typed { typed.untyped } else { try await state.copy(of: "chat") }
    let last = messages - 1
    let start = ContinuousClock.now
    for _ in 0..<tokens {
      switch writer {
      case .untyped: try await copy.edit { $0["messages"]?.arrayValue?[last]["text"]?.stringValue? += "token " }
      case .append: try typed?.append("token ", to: \.messages[id: last].text)
      case .edit: try typed?.edit { $0.messages[last].text += "token " }
      }
    }
    let written = start.duration(to: .now)
    try await copy.flush()
    let confirmed = start.duration(to: .now)
    try BenchFailure.check(
      try await state.read("chat")?.value.decoded(as: Chat.self).messages[last].text,
      is: initial.messages[last].text + String(repeating: "token ", count: tokens), writer.rawValue)
    try await swarm.close()
    return [
      BenchRow("token", "\(writer.rawValue), in the call", "µs", written / .microseconds(tokens)),
      BenchRow("token", "\(writer.rawValue), until all are confirmed", "µs", confirmed / .microseconds(tokens)),
    ]
  }
}
