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
    try await refuseIfMoved(name)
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

  /// After `move`, a folder has the original of a swarm, and leads to the live swarm on the servers. Either could be
  /// meant.
  private func refuseIfMoved(_ name: SwarmName) async throws {
    guard try target.hubURL() == nil, let folder = try? target.namedFolder(), !folder.contains("://"),
      let servers = ServersNote(folder: folder).servers, SQLiteStore.isThere(in: folder),
      let store = try? await SQLiteStore(readingFrom: folder)
    else { return }
    let names = try? await store.swarms()
    try? await store.close()
    guard names?.contains(name) == true else { return }
    throw Failure(
      .usage,
      """
      nothing was deleted: \(folder) has an old copy of \(name), and the live swarm is on \(servers.harmless). To \
      delete the live swarm, pass its hub with --hub. To delete all old copies, delete the swarms.sqlite* files and \
      the history folder there
      """)
  }
}
