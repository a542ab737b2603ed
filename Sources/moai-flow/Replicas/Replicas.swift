import ArgumentParser
import MoaiCRDT
import MoaiFlow

/// `moai-flow replicas`: what a swarm knows of the offline replicas of its agents.
struct Replicas: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "replicas", abstract: "Manage offline replicas and their refused writes.",
    discussion: """
      An offline replica is a folder in which MoaiFlow 0.8.0 or earlier stored an agent's offline writes. Upload them \
      with 'send'. Writes that a rule rejects are kept until an agent or the operator resolves them.

      Example:
        moai-flow replicas send alice-replica
        moai-flow replicas list
        moai-flow replicas refused
        moai-flow replicas resolve 5f1c9a0042d7be11 7
      """,
    subcommands: [ReplicasSend.self, ReplicasList.self, ReplicasRefused.self, ReplicasResolve.self, ReplicasClose.self])
}

/// A replica as it is named on the command line.
struct ReplicaArgument: ParsableArguments {
  @Argument(help: "The replica id (16 hexadecimal digits).")
  var replica: String

  func id() throws(Failure) -> ReplicaID {
    guard replica.utf8.count == 16, let number = UInt64(replica, radix: 16) else {
      throw Failure(.usage, "the id of a replica must have sixteen hexadecimal digits, not \(replica)")
    }
    return ReplicaID(number)
  }
}
