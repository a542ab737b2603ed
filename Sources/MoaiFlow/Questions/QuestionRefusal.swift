import MoaiCRDT

/// Why a command about questions changed nothing.
@nonexhaustive
public enum QuestionRefusal: Error, Sendable, Hashable {
  case unknown(QuestionID)
  /// It was answered or withdrawn, or its time is over.
  case over(QuestionID)
  /// It is asked of a person, or of another one.
  case notAsked(QuestionID, AgentID)
  /// Only who asked may withdraw.
  case notAsker(QuestionID, AgentID)
  case noSuchChoice(QuestionID)
  case tooMany(limit: Int)
  /// Its time is not over yet.
  case notDue(QuestionID)
}

extension QuestionRefusal: FacetRefusal, CustomStringConvertible {
  static let tag: UInt8 = 21
  static let codes: [String: RefusalStatus] = [
    "unknown_question": .notFound, "question_over": .conflict, "not_asked": .notAllowed, "not_asker": .notAllowed,
    "no_such_choice": .invalid, "too_many_questions": .conflict, "question_open": .conflict,
  ]

  var refusal: Refusal { .question(self) }

  public var description: String {
    switch self {
    case .unknown(let id):
      "question \(id) does not exist, or was closed and is no longer kept; list the open questions to find the right one"
    case .over(let id): "question \(id) is already closed; read the question to see whether it was answered"
    case .notAsked(let id, let agent):
      """
      \(agent) cannot answer question \(id): only a person other than the asker can answer, and if the question is \
      addressed to someone, only that person
      """
    case .notAsker(let id, let agent): "\(agent) cannot withdraw question \(id), which another agent has asked"
    case .noSuchChoice(let id): "the answer to question \(id) must be one of its choices"
    case .tooMany(let limit):
      """
      the limit on open questions has been reached (\(limit) questions, or their total size); wait for answers, or \
      withdraw some questions
      """
    case .notDue(let id): "question \(id) can still be answered"
    }
  }

  var code: String {
    switch self {
    case .unknown: "unknown_question"
    case .over: "question_over"
    case .notAsked: "not_asked"
    case .notAsker: "not_asker"
    case .noSuchChoice: "no_such_choice"
    case .tooMany: "too_many_questions"
    case .notDue: "question_open"
    }
  }
}

// MARK: - Binary form

extension QuestionRefusal {
  func encode(into writer: inout ByteWriter) {
    func name(_ tag: UInt8, _ id: QuestionID, _ agent: AgentID? = nil) {
      writer.byte(tag)
      writer.question(id)
      if let agent { writer.string(agent.name.string) }
    }
    switch self {
    case .unknown(let id): name(1, id)
    case .over(let id): name(2, id)
    case .notAsked(let id, let agent): name(3, id, agent)
    case .notAsker(let id, let agent): name(4, id, agent)
    case .noSuchChoice(let id): name(5, id)
    case .tooMany(let limit):
      writer.byte(6)
      writer.count(limit)
    case .notDue(let id): name(7, id)
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    let tag = try reader.byte("refusal.question")
    if tag == 6 {
      self = .tooMany(limit: Int(clamping: try reader.varint("refusal.limit")))
      return
    }
    let id = try reader.question("refusal.question.id")
    switch tag {
    case 1: self = .unknown(id)
    case 2: self = .over(id)
    case 3: self = .notAsked(id, try reader.agent("refusal.agent"))
    case 4: self = .notAsker(id, try reader.agent("refusal.agent"))
    case 5: self = .noSuchChoice(id)
    case 7: self = .notDue(id)
    default: throw reader.failure(.malformed("\(tag) is not a refusal"), "refusal.question")
    }
  }
}

// MARK: - JSON

extension QuestionRefusal {
  init?(code: String, _ fields: WireObject) throws(WireError) {
    guard QuestionRefusal.codes[code] != nil else { return nil }
    if code == "too_many_questions" {
      self = .tooMany(limit: try fields.count("limit"))
      return
    }
    let id = try JSONForm.question.read(try fields.required("question_id"), fields.place)
    switch code {
    case "unknown_question": self = .unknown(id)
    case "question_over": self = .over(id)
    case "not_asked": self = .notAsked(id, try fields.agent())
    case "not_asker": self = .notAsker(id, try fields.agent())
    case "no_such_choice": self = .noSuchChoice(id)
    default: self = .notDue(id)
    }
  }

  var members: WireFields {
    var members = WireFields()
    switch self {
    case .tooMany(let limit): members.add("limit", integer: limit)
    case .unknown(let id), .over(let id), .noSuchChoice(let id), .notDue(let id):
      members.add("question_id", text: id.description)
    case .notAsked(let id, let agent), .notAsker(let id, let agent):
      members.add("question_id", text: id.description)
      members.add("agent_id", .string(agent.name))
    }
    return members
  }
}
