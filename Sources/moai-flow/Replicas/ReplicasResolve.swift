import ArgumentParser
import MoaiCRDT
import MoaiFlow

struct ReplicasResolve: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "resolve",
    abstract: "Mark a refused delta as resolved.",
    discussion: """
      Removes the delta from the list of refused writes. Its writes are not applied, but remain in the journal for as \
      long as history is kept. Without --agent, the command runs as the operator.

      Example:
        moai-flow replicas resolve 5f1c9a0042d7be11 7
      """)

  var folderUse: FolderUse { .finds }

  @OptionGroup var argument: ReplicaArgument

  @Argument(help: "The delta number, as shown by 'moai-flow replicas refused'.")
  var number: UInt64

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let replica = try argument.id()
    try await target.writingSwarm { swarm in
      let status = try await swarm.status(ofReplica: replica)
      try await swarm.resolveDelta(number, of: replica, as: try target.author(forReplicaOf: status.owner))
    }
    if output.json { return try output.write(["resolved": .bool(true)]) }
    try Terminal.write("\(replica) #\(number) is resolved")
  }
}
