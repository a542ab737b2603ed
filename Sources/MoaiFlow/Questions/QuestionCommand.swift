import MoaiCRDT

/// What may be asked about questions to people (rules §9.11, §9.12). Author: the agent that asks, or the person who answers.
package enum QuestionCommand: Sendable, Hashable {
  /// `writes`: what is written with an answer, in the order of the choices.
  case ask(Question, writes: [[KeyWrite]])
  case answer(QuestionID, String)
  /// The asker wants no answer any more.
  case withdraw(QuestionID)
  /// Its time is over. Author: `journal`.
  case settle(QuestionID)
}

extension QuestionCommand {
  func check() throws(SwarmError) {
    switch self {
    case .ask(let question, let writes):
      try question.checkForm()
      guard writes.isEmpty || writes.count == question.choices.count else {
        throw .invalid(field: "/on_answer", "must have a list of writes for each choice, or none at all")
      }
    case .answer(_, let answer):
      guard 1...Question.textBytes ~= answer.utf8.count else {
        throw .invalid(field: "/answer", "must have 1 to \(Question.textBytes) bytes, not \(answer.utf8.count)")
      }
    case .withdraw, .settle: return
    }
  }

  func encode(into writer: inout ByteWriter) {
    switch self {
    case .ask(let question, let writes):
      writer.byte(1)
      question.encode(into: &writer)
      writer.count(writes.count)
      for one in writes { writer.keyWrites(one) }
    case .answer(let id, let answer):
      writer.byte(2)
      writer.question(id)
      writer.string(answer)
    case .withdraw(let id):
      writer.byte(3)
      writer.question(id)
    case .settle(let id):
      writer.byte(4)
      writer.question(id)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    switch try reader.byte("question") {
    case 1:
      let question = try Question(from: &reader)
      self = .ask(question, writes: try reader.writesByChoice())
    case 2:
      let id = try reader.question("answer.question")
      self = .answer(id, try reader.string("answer.answer", limit: Question.textBytes))
    case 3: self = .withdraw(try reader.question("withdraw.question"))
    case 4: self = .settle(try reader.question("settle.question"))
    case let tag: throw reader.failure(.malformed("\(tag) is not a command about questions"), "question")
    }
    do { try check() } catch { throw reader.failure(.malformed("\(error)"), "question") }
  }
}

extension ByteReader {
  mutating func writesByChoice() throws(DecodingFailure) -> [[KeyWrite]] {
    var writes: [[KeyWrite]] = []
    for _ in 0..<(try count("question.on_answer", bytesPerElement: 1, limit: Question.choiceLimit)) {
      writes.append(try keyWrites("question.writes"))
    }
    return writes
  }
}

/// The answer to such a command that was applied.
package enum QuestionOutcome: Sendable, Hashable {
  case asked(QuestionID)
  /// It is open no more.
  case ended(QuestionID)

  var question: QuestionID {
    switch self {
    case .asked(let id), .ended(let id): id
    }
  }
}

extension QuestionOutcome: FacetOutcome {
  static let tag: UInt8 = 20

  var result: Outcome.Result { .question(self) }
  var name: UTF8String { "question" }

  /// `{asked: id}` or `{ended: id}`.
  package var json: StateValue {
    switch self {
    case .asked(let id): ["asked": StateValue(id.description)]
    case .ended(let id): ["ended": StateValue(id.description)]
    }
  }

  func encode(into writer: inout ByteWriter) {
    switch self {
    case .asked: writer.byte(1)
    case .ended: writer.byte(2)
    }
    writer.question(question)
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let tag = try reader.byte("outcome.question")
    let id = try reader.question("outcome.question.id")
    switch tag {
    case 1: self = .asked(id)
    case 2: self = .ended(id)
    default: throw reader.failure(.malformed("\(tag) is not an outcome"), "outcome.question")
    }
  }
}
