import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowSQLite

struct SwarmsDelete: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "delete",
    abstract: "Delete a swarm and all its history.",
    discussion: """
      Asks for confirmation in a terminal. Otherwise, --yes is required. You can recover a deleted swarm only by \
      importing an export.

      The database file does not shrink, but later writes reuse the space. To reclaim disk space, see 'moai-flow \
      swarms trim --help'.

      Example:
        moai-flow export research.jsonl --swarm research
        moai-flow swarms delete research --yes
      """)

  var folderUse: FolderUse { .finds }

  @OptionGroup var swarm: SwarmArgument

  @OptionGroup var confirmation: Confirmation
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let name = try swarm.swarmName()
    let place = try await target.place()
    guard
      try confirmation.isGiven(for: "Delete \(name) with all its history?", doing: "deleting \(name)")
    else { throw Failure(.no, "\(name) was not deleted") }
    switch place {
    case .hub(let hub): try await hub.deleteSwarm(name)
    case .folder(let folder): try await folder.writing { try await $0.delete(name) }
    }
    if output.json { return try output.write(["deleted": true]) }
    Terminal.note("\(name) is deleted")
  }
}
