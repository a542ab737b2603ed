/// Reaches the agents that take part in a full sync or a vote.
///
/// Use ``SwarmCoordinator`` for agents in this process. Conform your own type to use another transport. It must deliver
/// each agent's messages in order, but need not store them.
public protocol Coordinator: Sendable {
  /// The agents with an open session, in the order of their names.
  func agents() async -> [AgentID]

  /// Hands a message to an agent's session and returns when it is queued there.
  func send(_ message: AgentMessage, to agent: AgentID) async throws(CoordinatorError)

  /// Sends to every agent but `excluded`; returns who could not be reached and why.
  func broadcast(_ message: AgentMessage, excluding excluded: Set<AgentID>) async -> [AgentID: CoordinatorError]

  /// Asks agents and waits until the last one answered or `timeout` has passed, whichever is first.
  ///
  /// `late`: called for each answer that comes after that, at most ``SwarmCoordinator/lateWindow`` later; says whether it
  /// was of any use.
  func request(
    _ message: AgentMessage, to agents: [AgentID], timeout: Duration,
    late: @escaping @Sendable (AgentID, AgentReply) async -> Bool
  ) async -> GatheredAnswers
}

/// A coordinator that can also tell an agent that nobody knows yet what became of its late answer.
protocol SettlingCoordinator: Coordinator {
  /// The coordinator of the agents that are connected to this process.
  var here: SwarmCoordinator { get }

  func request(
    _ message: AgentMessage, to agents: [AgentID], timeout: Duration,
    settling late: @escaping @Sendable (AgentID, AgentReply) async -> SwarmCoordinator.AnswerFate
  ) async -> GatheredAnswers
}

extension SettlingCoordinator {
  func request(
    _ message: AgentMessage, to agents: [AgentID], timeout: Duration,
    late: @escaping @Sendable (AgentID, AgentReply) async -> Bool
  ) async -> GatheredAnswers {
    await request(message, to: agents, timeout: timeout, settling: { await late($0, $1) ? .joined : .discarded })
  }
}

/// What an agent's session is told.
@nonexhaustive
public enum AgentMessage: Sendable, Hashable {
  /// Full sync asks for what the agent has of a key; answered with ``AgentReply/state(_:)``.
  case stateRequest(SyncRequest)
  /// The value of a key after a full sync; nil: the key is absent.
  case stateUpdate(StateKey, StateReading?)
  /// Whatever agents tell each other.
  case data(StateValue, from: AgentID)
  /// What was done to an agent; in sessions with a hub only, as ``health(_:)``.
  case agent(AgentEvent)
  /// What has become of the health of some.
  case health([HealthReport])
  /// Mail has come. It stays in the mailbox until it is acknowledged, and is told again to a session that begins anew.
  case message(Message)
  /// A proposal waits for this agent's vote, or was decided. Over a hub it does not say who voted how.
  case voteWanted(ProposalStatus)
  case decision(ProposalStatus)
  /// The agent has lost a task without giving it back, and why.
  case leaseLost(TaskID, reason: String)
}

/// What an agent answers.
@nonexhaustive
public enum AgentReply: Sendable, Hashable {
  case state(SyncResponse)
  case data(StateValue)
  /// The agent's vote, in reply to ``AgentMessage/voteWanted(_:)``.
  case vote(Choice)
}

/// The answers to one request, in the order in which they came, and why the others are missing.
public struct GatheredAnswers: Sendable {
  public let answers: [(agent: AgentID, reply: AgentReply)]
  public let missing: [AgentID: MissingReason]

  public init(answers: [(agent: AgentID, reply: AgentReply)], missing: [AgentID: MissingReason] = [:]) {
    self.answers = answers
    self.missing = missing
  }
}

/// Why an agent that was asked is not among those who answered.
@nonexhaustive
public enum MissingReason: Error, Sendable, Hashable {
  /// No answer by the deadline.
  case deadline
  /// It could not be asked.
  case unreachable(CoordinatorError)
  /// It answered that it has nothing to say, its handler failed, or its session ended; the text says which.
  case declined(String)
}

@nonexhaustive
public enum CoordinatorError: Error, Sendable, Hashable {
  case unknownAgent(AgentID)
  /// The agent has `limit` messages that it did not take yet.
  case sessionFull(AgentID, limit: Int)
}

extension MissingReason: CustomStringConvertible {
  public var description: String {
    switch self {
    case .deadline: "no answer by the deadline"
    case .unreachable(let error): "\(error)"
    case .declined(let why): why
    }
  }
}

extension CoordinatorError: CustomStringConvertible {
  public var description: String {
    switch self {
    case .unknownAgent(let agent): "agent \(agent) is not registered"
    case .sessionFull(let agent, let limit): "agent \(agent) has \(limit) messages waiting"
    }
  }
}
