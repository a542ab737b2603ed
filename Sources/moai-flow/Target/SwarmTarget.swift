import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowWorkspace

/// A swarm as commands use it: in a data folder, or behind a hub.
protocol SwarmTarget: SwarmConnection {
  var name: SwarmName { get }
  var state: StateReader { get }
  var memory: MemoryReader { get }
  var agents: HeartbeatMonitor { get }
  var tasks: TaskReader { get }
  var reservations: ReservationReader { get }
  var questions: QuestionReader { get }
  var proposals: ProposalReader { get }
  var topology: TopologyReader { get }
  /// Applies what other processes wrote since.
  func refresh() async throws(SwarmError)
}

extension SwarmTarget {
  func presence(of agent: AgentID) -> AgentPresence { AgentPresence(connection: self, agent: agent) }
  func tasks(of agent: AgentID) -> TaskAllocator { TaskAllocator(connection: self, agent: agent) }
  func reservations(of agent: AgentID) -> ReservationKeeper { ReservationKeeper(connection: self, agent: agent) }
  func questions(of agent: AgentID) -> QuestionDesk { QuestionDesk(connection: self, agent: agent) }
  func consensus(of agent: AgentID) -> ConsensusManager { ConsensusManager(connection: self, agent: agent) }
  func messages(of agent: AgentID) -> MessageQueue { MessageQueue(connection: self, agent: agent) }
}

extension Swarm: SwarmTarget {}

extension HubSwarm: SwarmTarget {
  /// A hub answers with what it has.
  func refresh() async {}
}

/// Where a command's swarms are.
enum TargetPlace {
  case folder(DataFolder)
  case hub(HubClient)
}

extension TargetOptions {
  /// How long a command waits for a hub that does not answer.
  static var patience: HubClientOptions {
    var options = HubClientOptions()
    options.patience = .seconds(5)
    options.patienceDuringElection = .seconds(15)
    return options
  }

  /// A client for a hub's address, or for the first hub that responds if there are several.
  func client(of url: String, _ options: HubClientOptions = TargetOptions.patience) async throws -> HubClient {
    var options = options
    if let name = TargetOptions.value(nil, or: "MOAI_FLOW_CONSISTENCY") {
      guard let consistency = ReadConsistency(rawValue: name) else {
        throw Failure(.usage, "MOAI_FLOW_CONSISTENCY must be session, linearizable or stale, not \(name)")
      }
      // A guard that trusted a stale read would allow an edit of a reserved file.
      options.consistency = consistency == .stale && HookChannel.isInUse ? .session : consistency
      options.whenStale = { Terminal.note("this result is stale, because the hub cannot confirm that it is current") }
    }
    return try await HubClient(
      startingAtResponsive: url, token: TargetOptions.value(token, or: "MOAI_FLOW_TOKEN"), options: options,
      cacheFolder: Project.userCacheFolder(ProcessInfo.processInfo.environment),
      failoverTimeout: HookChannel.isInUse ? HookChannel.failoverTimeout : nil)
  }

  /// The hub that is named, or the live one of the data folder, or the folder itself.
  func place() async throws -> TargetPlace {
    if let attemptRights { HubClient.rights = attemptRights }
    if let url = try hubURL() { return .hub(try await client(of: url)) }
    let folder = DataFolder(path: try namedFolder())
    let token = TargetOptions.value(token, or: "MOAI_FLOW_TOKEN")
    if let hub = await HubClient.live(in: folder.path, token: token) {
      _ = try HubClient.secret(token)
      return .hub(hub)
    }
    return .folder(folder)
  }

  /// Opens the swarm for reading.
  ///
  /// - Parameters:
  ///   - name: nil for the one that the options name.
  ///   - place: where it is, for who knows already.
  func readingSwarm<Result>(
    _ name: SwarmName? = nil, at place: TargetPlace? = nil, _ body: (any SwarmTarget) async throws -> Result
  ) async throws -> Result {
    let name = try name ?? swarmName()
    let known: TargetPlace
    if let place { known = place } else { known = try await self.place() }
    switch known {
    case .hub(let hub): return try await body(hub.swarm(name))
    case .folder(let folder): return try await folder.reading(name, body)
    }
  }

  /// Opens the swarm for writing.
  ///
  /// - Parameter name: nil for the one that the options name.
  func writingSwarm<Result>(
    _ name: SwarmName? = nil, _ body: (any SwarmTarget) async throws -> Result
  ) async throws -> Result {
    let name = try name ?? swarmName()
    switch try await place() {
    case .hub(let hub): return try await body(hub.swarm(name))
    case .folder(let folder):
      do { return try await folder.writing(name, body) } catch let error as JournalError {
        // It may be a hub's since a moment ago: clients start one, and hooks that write, at once.
        guard case .locked = error, case .hub(let hub) = try await place() else { throw error }
        return try await body(hub.swarm(name))
      }
    }
  }
}
