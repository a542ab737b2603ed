import ArgumentParser
import MoaiCRDT
import MoaiFlow

struct SwarmsTrim: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "trim",
    abstract: "Delete a swarm's history and keep its current values.",
    discussion: """
      After a trim, history, explain, rewind and --at cannot reach earlier revisions, and a client with an older \
      cursor receives a snapshot. To always keep some recent history, set "retention" in the swarm's settings instead. \
      Asks for confirmation in a terminal. Otherwise, --yes is required.

      The database file does not shrink, but later writes reuse the space. To reclaim disk space, stop the hub, move \
      the swarms to a new folder, copy tokens.json there, and replace the old folder with the new one. The swarms get \
      new epochs, as they do after a restore.

      You cannot trim on a full disk. In that case, make a backup on another disk, then restore and trim it there.

      Example:
        moai-flow backup before.sqlite
        moai-flow swarms trim research --yes
        moai-flow move --from swarm-data --to smaller
      """)

  var folderUse: FolderUse { .opens }

  @OptionGroup var swarm: SwarmArgument
  @OptionGroup var confirmation: Confirmation
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let name = try swarm.swarmName()
    let folder = DataFolder(path: try target.folder())
    let isConfirmed = try confirmation.isGiven(
      for: "Delete the history of \(name)?", doing: "deleting the history of \(name)")
    guard isConfirmed else { throw Failure(.no, "\(name) was not trimmed") }
    let (before, horizon) = try await folder.writing(name) { swarm in
      (try await swarm.status().horizon, try await swarm.trimHistory())
    }
    if output.json {
      var fields = WireFields()
      fields.add("swarm", .string(name.name))
      fields.add("horizon", integer: horizon)
      fields.add("entries", integer: horizon - before)
      return try output.write(fields.json)
    }
    guard horizon > before else { return try Terminal.write("\(name) has no history before revision \(horizon)") }
    let count = horizon - before == 1 ? "1 entry" : "\(horizon - before) entries"
    try Terminal.write("deleted the history of \(name) up to revision \(horizon) (\(count))")
  }
}
