package import MoaiCRDT

/// What an entry asks for, in the form that applies without history: one case per facet.
///
/// The tags in the binary form never change.
package enum Command: Sendable, Hashable {
  case state(StateCommand)
  // The others are indirect: each entry would be as large as the largest of them.
  indirect case settings(SettingsCommand)
  indirect case journal(JournalCommand)
  indirect case replica(ReplicaCommand)
  indirect case agent(AgentCommand)
  /// The epoch in which it was asked: what it makes is named by it, in restored copies of the journal, too, whose epoch is
  /// another one.
  indirect case task(TaskCommand, Epoch)
  indirect case message(MessageCommand, Epoch)
  indirect case consensus(ConsensusCommand, Epoch)
  indirect case reservation(ReservationCommand, Epoch)
  indirect case question(QuestionCommand, Epoch)
}

extension Command {
  /// What a log and its readers need to know of it.
  var facet: any FacetCommand {
    switch self {
    case .state(let command): command
    case .settings(let command): command
    case .journal(let command): command
    case .replica(let command): command
    case .agent(let command): command
    case .task(let command, _): command
    case .message(let command, _): command
    case .consensus(let command, _): command
    case .reservation(let command, _): command
    case .question(let command, _): command
    }
  }

  /// What was asked, in a few words.
  package var summary: String { facet.summary }
}

// MARK: - Binary form

extension Command {
  package func encode(into writer: inout ByteWriter) {
    switch self {
    case .state(let command):
      writer.byte(1)
      command.encode(into: &writer)
    case .settings(let command):
      writer.byte(2)
      command.encode(into: &writer)
    case .journal(let command):
      writer.byte(3)
      command.encode(into: &writer)
    case .replica(let command):
      writer.byte(4)
      command.encode(into: &writer)
    case .agent(let command):
      writer.byte(5)
      command.encode(into: &writer)
    case .task(let command, let epoch):
      writer.byte(6)
      writer.fixed64(epoch.rawValue)
      command.encode(into: &writer)
    case .message(let command, let epoch):
      writer.byte(7)
      writer.fixed64(epoch.rawValue)
      command.encode(into: &writer)
    case .consensus(let command, let epoch):
      writer.byte(8)
      writer.fixed64(epoch.rawValue)
      command.encode(into: &writer)
    case .reservation(let command, let epoch):
      writer.byte(9)
      writer.fixed64(epoch.rawValue)
      command.encode(into: &writer)
    case .question(let command, let epoch):
      writer.byte(10)
      writer.fixed64(epoch.rawValue)
      command.encode(into: &writer)
    }
  }

  package init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("command") {
    case 1: self = .state(try StateCommand(from: &reader))
    case 2: self = .settings(try SettingsCommand(from: &reader))
    case 3: self = .journal(try JournalCommand(from: &reader))
    case 4: self = .replica(try ReplicaCommand(from: &reader))
    case 5: self = .agent(try AgentCommand(from: &reader))
    case 6:
      let epoch = Epoch(try reader.fixed64("command.epoch"))
      self = .task(try TaskCommand(from: &reader), epoch)
    case 7:
      let epoch = Epoch(try reader.fixed64("command.epoch"))
      self = .message(try MessageCommand(from: &reader), epoch)
    case 8:
      let epoch = Epoch(try reader.fixed64("command.epoch"))
      self = .consensus(try ConsensusCommand(from: &reader), epoch)
    case 9:
      let epoch = Epoch(try reader.fixed64("command.epoch"))
      self = .reservation(try ReservationCommand(from: &reader), epoch)
    case 10:
      let epoch = Epoch(try reader.fixed64("command.epoch"))
      self = .question(try QuestionCommand(from: &reader), epoch)
    case let tag: throw reader.failure(.malformed("\(tag) is not a command"), "command")
    }
  }
}
