import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub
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

  @Flag(help: "Also revoke the stored tokens for this swarm. Otherwise they open a later swarm of the same name.")
  var revokeTokens = false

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
    let deletion: SwarmDeletion
    switch place {
    case .hub(let hub): deletion = try await hub.deleteSwarm(name, revokingTokens: revokeTokens)
    case .folder(let folder): deletion = try await delete(name, in: folder)
    }
    if output.json {
      var result: StateValue = ["deleted": true]
      if !deletion.tokens.isEmpty || revokeTokens { result = SwarmDeletion.form.json(of: deletion) }
      result["deleted"] = true
      return try output.write(result)
    }
    Terminal.note("\(name) is deleted")
    for id in deletion.revokedTokens { Terminal.note("the token \(id.harmless) is revoked") }
    for id in deletion.tokens.map(\.harmless) {
      Terminal.note("the token \(id) would open a new swarm of this name; run 'moai-flow token revoke \(id)'")
    }
  }

  private func delete(_ name: SwarmName, in folder: DataFolder) async throws -> SwarmDeletion {
    let file = TokenFile(folder: folder.path)
    return try await folder.writing { [revokeTokens] store in
      // A damaged token file must not prevent a plain deletion.
      let all = revokeTokens ? try file.read() : try? file.read()
      let tokens = (all ?? []).filter { $0.swarm == name }.map(\.id)
      if revokeTokens {
        _ = try await store.open(name)
        for id in tokens { _ = try file.revoke(id) }
      }
      try await store.delete(name)
      let ids = tokens.map(\.description)
      return SwarmDeletion(tokens: revokeTokens ? [] : ids, revokedTokens: revokeTokens ? ids : [])
    }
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
