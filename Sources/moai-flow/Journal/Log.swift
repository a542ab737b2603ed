import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient

struct Log: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "log", abstract: "Print journal entries and their outcomes.",
    discussion: """
      Shows what each agent requested and the outcome. Outcomes are computed by replaying the journal from the nearest \
      earlier checkpoint.

      With --json, prints one document per line. Otherwise, piped output has tab-separated columns: revision, time, \
      agent, command id, request and outcome.

      Example:
        moai-flow log --since 17
        moai-flow log --follow --json
      """)

  var folderUse: FolderUse { .finds }

  /// How often the journal is asked for news.
  private static let interval = Duration.milliseconds(200)

  @Option(help: "Show only entries after this revision or cursor.")
  var since: RevisionReference?

  @Option(help: "Exit after this many entries.")
  var limit: Int?

  @Flag(help: "Keep printing new entries until interrupted.")
  var follow = false

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func validate() throws {
    if let limit, limit < 1 { throw ValidationError("--limit must be at least 1") }
  }

  func run() async throws {
    let command = self
    try await untilInterrupted { try await command.print() }
  }

  private func print() async throws {
    switch try await target.place() {
    case .hub(let hub): try await print(try target.swarmName(), of: hub)
    case .folder: try await printFolder()
    }
  }

  private func print(_ swarm: SwarmName, of hub: HubClient) async throws {
    var left = limit ?? .max
    if follow {
      var failure: Failure?
      try await hub.followLog(of: swarm, since: since) { entry in
        do throws(Failure) { try write(entry) } catch { failure = error }
        left -= 1
        return left > 0 && failure == nil
      }
      if let failure { throw failure }
      return
    }
    var since = since
    var remaining = limit ?? .max
    repeat {
      let (entries, next) = try await hub.log(of: swarm, since: since, limit: min(remaining, 1_000))
      for entry in entries {
        try Task.checkCancellation()
        try write(entry)
      }
      remaining -= entries.count
      since = next
    } while since != nil && remaining > 0
  }

  /// An entry as a hub gives it.
  private func write(_ entry: StateValue) throws(Failure) {
    if output.json { return try output.write(entry) }
    func text(_ name: String) -> String { entry[name]?.stringValue ?? "" }
    let row = [
      entry["revision"].map { JSONWriter.text($0) } ?? "", text("appended_at"), text("agent_id"),
      String(text("command_id").prefix(8)), text("summary"), text("became"),
    ]
    try Terminal.write(row.map(\.harmless).joined(separator: Terminal.isInteractive ? "  " : "\t"))
  }

  private func printFolder() async throws {
    try await target.readingJournal { journal in
      let since = try revision(in: journal.epoch)
      let head = try await journal.head()
      if let since, since > head { throw SwarmError.futureRevision(since, head: head) }
      var replay = try await JournalReplay(journal, after: since)
      var printed = 0
      while printed != limit {
        try Task.checkCancellation()
        guard let step = try await replay.next() else {
          guard follow else { return }
          try await Task.sleep(for: Log.interval)
          continue
        }
        guard step.stored.revision > since ?? 0 else { continue }
        try write(step)
        printed += 1
      }
    }
  }

  private func revision(in epoch: Epoch) throws -> Revision? {
    switch since {
    case nil: return nil
    case .revision(let revision): return revision
    case .cursor(let cursor):
      guard cursor.epoch == epoch else {
        throw SwarmError.trimmed(
          "\(cursor) belongs to another epoch of this swarm; run the command again without --since")
      }
      return cursor.revision
    }
  }

  private func write(_ step: JournalReplay.Step) throws(Failure) {
    if output.json { return try output.write(step.json) }
    let row = [
      "\(step.stored.revision)", Timestamp(milliseconds: step.stored.appendedAt).rfc3339,
      step.entry.author.description, String(step.entry.id.description.prefix(8)), step.entry.command.summary,
      step.applied.outcome.summary,
    ]
    try Terminal.write(row.map(\.harmless).joined(separator: Terminal.isInteractive ? "  " : "\t"))
  }
}
