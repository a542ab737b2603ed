import ArgumentParser
import MoaiFlow

struct StateSync: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "sync",
    abstract: "Fetch and merge every agent's copy of a key.",
    discussion: """
      When run directly on a data folder, there are no connected agents to ask, so the command immediately returns the \
      value from the journal.

      Example:
        moai-flow state sync tasks --json
      """)

  var folderUse: FolderUse { .finds }

  @Argument(help: "The key.")
  var key: String

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let id = CommandID.random()
    let report = try await target.readingSwarm { try await $0.state.synchronize(key, id: id) }
    if output.json { return try output.write(report.json) }
    let value = report.result.map { $0.value.line } ?? "absent"
    try Terminal.write(
      "\(key) at revision \(report.revision): \(value) (\(report.responders.count) of \(report.asked) answered)")
  }
}
