import MoaiCRDT

/// A remark on a task, such as progress so far or a hint. The task's next holder receives it with its claim.
public struct TaskNote: Sendable, Hashable {
  public let agent: AgentID
  public let text: String
  /// Journal time, in milliseconds since 1970.
  public let time: Int64

  /// A task keeps this many notes, the newest.
  static let limit = 10
  static let textBytes = 2_000

  static let form = JSONRecord<TaskNote>(
    .field("agent_id", \.agent, .author), .field("text", \.text, .string), .field("time", \.time, .instant)
  ) { TaskNote(agent: $0, text: $1, time: $2) }
}

extension TaskNote {
  func encode(into writer: inout ByteWriter) {
    writer.string(agent.name.string)
    writer.string(text)
    writer.signed(time)
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    agent = try reader.agent("note.agent")
    text = try reader.string("note.text", limit: TaskNote.textBytes)
    time = try reader.signed("note.time")
  }
}
