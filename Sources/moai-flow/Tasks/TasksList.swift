import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow

struct TasksList: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "list",
    abstract: "List tasks with their holders and attempts.",
    discussion: """
      Tasks are listed in the order in which they were added.

      Piped output has these tab-separated columns: ID, state, priority, attempts made and allowed, holder, lease \
      expiry, payload.

      With --watch, a terminal shows only unfinished tasks. Piped output has a new line each time a task changes.

      Example:
        moai-flow tasks list --state dead
        moai-flow tasks list --watch
      """)

  var folderUse: FolderUse { .finds }

  /// How often the hub is asked.
  private static let interval = Duration.seconds(1)

  @Option(help: "List only tasks in this state: waiting, ready, leased, completed, dead, cancelled or blocked.")
  var state: TaskState?

  @Option(help: "The maximum number of tasks to list, without --watch: 1 to 1000.")
  var limit = 100

  @Option(help: "Start the list after this task ID.")
  var after: String?

  @Flag(help: "Keep showing changes until interrupted.")
  var watch = false

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func validate() throws {
    guard 1...1_000 ~= limit else { throw ValidationError("--limit must be between 1 and 1000") }
  }

  func run() async throws {
    let after = try after.map { try TaskArgument.task($0) }
    guard watch else {
      let page: TaskPage = try await target.readingSwarm { try await read($0, after: after) }
      if output.json { return try output.write(page.json) }
      if !page.tasks.isEmpty { try table(page.tasks).write() }
      if let next = page.next { Terminal.note("more tasks follow; continue with --after \(next)") }
      return
    }
    let command = self
    try await untilInterrupted { try await command.follow(after: after) }
  }

  private func read(_ swarm: any SwarmTarget, after: TaskID?) async throws -> TaskPage {
    try await swarm.tasks.list(in: state, after: after, limit: limit)
  }

  /// All that a watch shows, in the order in which it was added: on a screen only what has not been completed or cancelled.
  private func watched(_ swarm: any SwarmTarget, after: TaskID?) async throws -> [TaskStatus] {
    let isScreen = Terminal.isInteractive && !output.json && state == nil
    let states: [TaskState?] = isScreen ? TaskState.allCases.filter { $0 != .completed && $0 != .cancelled } : [state]
    var found: [TaskID: TaskStatus] = [:]
    for state in states {
      var after = after
      repeat {
        let page = try await swarm.tasks.list(in: state, after: after, limit: 1_000)
        for task in page.tasks { found[task.id] = task }
        after = page.next
      } while after != nil
    }
    return found.values.sorted { $0.id < $1.id }
  }

  private func follow(after: TaskID?) async throws {
    try await target.readingSwarm { swarm in
      var screen = LiveTable()
      var shown: [TaskID: Revision] = [:]
      while true {
        let tasks = try await watched(swarm, after: after)
        if output.json {
          for task in tasks where shown[task.id] != task.record.revision {
            shown[task.id] = task.record.revision
            try output.write(task.json)
          }
        } else {
          try screen.show(table(tasks))
        }
        try await Task.sleep(for: TasksList.interval)
        try await swarm.refresh()
      }
    }
  }

  private func table(_ tasks: [TaskStatus]) -> TextTable {
    var table = TextTable("ID", "STATE", "PRIORITY", "TRIES", "HELD BY", "FOR", "WHAT")
    let now = Int64(Date.now.timeIntervalSince1970 * 1_000)
    for task in tasks {
      // In a pipe a line is new when it differs, and what is left differs each second.
      let end = task.record.lease.map { lease in
        Terminal.isInteractive
          ? "\(max(0, lease.expiresAt - now) / 1_000) s" : Timestamp(milliseconds: lease.expiresAt).rfc3339
      }
      let asked = task.record.specification
      var row = [
        "\(task.id)", task.record.state.rawValue, asked.priority.rawValue, "\(task.record.attempt)/\(asked.attempts)",
        task.record.lease.map { "\($0.agent)" } ?? "-", end ?? "-",
      ]
      // Scripts read the payload.
      row.append((Terminal.isInteractive ? asked.title.map { "\($0): " } ?? "" : "") + asked.payload.line)
      table.add(row)
    }
    return table
  }
}
