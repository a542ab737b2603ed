import ArgumentParser
import MoaiCRDT
import MoaiFlow

struct ReplicasClose: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "close",
    abstract: "Close an offline replica, and release what it reserved.",
    discussion: """
      Use this when a device is lost or no longer used. Closing a replica releases its reservations on bounded \
      counters. You can still upload its writes with 'moai-flow replicas send'. Without --agent, the \
      command runs as the operator.

      Example:
        moai-flow replicas close 5f1c9a0042d7be11
      """)

  var folderUse: FolderUse { .finds }

  @OptionGroup var argument: ReplicaArgument
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let replica = try argument.id()
    try await target.writingSwarm { swarm in
      let status = try await swarm.status(ofReplica: replica)
      try await swarm.closeReplica(replica, as: try target.author(forReplicaOf: status.owner))
    }
    if output.json { return try output.write(["closed": .bool(true)]) }
    try Terminal.write("replica \(replica) is closed")
  }
}

extension SwarmTarget {
  func status(ofReplica replica: ReplicaID) async throws -> ReplicaStatus {
    guard let status = try await replicas().first(where: { $0.replica == replica }) else {
      throw Failure(.no, "replica \(replica) is unknown; 'moai-flow replicas list' shows the known ones")
    }
    return status
  }
}

extension TargetOptions {
  /// Who settles something of a replica: whoever `--agent` names, else its owner if `MOAI_FLOW_AGENT` is that, else the operator.
  func author(forReplicaOf owner: AgentID) throws(Failure) -> AgentID {
    guard let name = try agentName(), agent != nil || name == owner else { return .operator }
    return name
  }
}
