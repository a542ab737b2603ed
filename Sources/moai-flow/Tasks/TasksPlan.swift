import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowWorkspace

struct TasksPlan: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "plan",
    abstract: "Add several tasks atomically and print their IDs.",
    discussion: """
      A plan is a JSON array of tasks. Each task needs a payload. Give a task a name so that other tasks can refer to \
      it in depends_on. You can also set any other task field, such as title, priority, files, assigned_to, \
      required_capabilities or deadline.

      Example:
        echo '[{"name": "parser", "payload": "write it", "files": ["src/parser.c"]},
               {"payload": "test it", "depends_on": ["parser"]}]' |
          moai-flow tasks plan - --agent boss
      """)

  var folderUse: FolderUse { .writes }

  @Argument(help: "The plan, as a JSON array. Use - to read it from standard input.")
  var plan: String

  @OptionGroup var repetition: RepeatOptions
  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    guard case .array(let elements) = try StateValue(argument: plan, named: "PLAN") else {
      throw Failure(
        .usage, "the plan must be a list in JSON: [{\"payload\": …}, …]; to read a file: 'tasks plan - < FILE'")
    }
    let named: StateObject
    do throws(WireError) {
      let resolver = target.patternResolver
      named = try MCPServer.named(MCPServer.normalized(plan: elements), at: .root) {
        try resolver.names(of: $0, isPattern: $1)
      }
    } catch { throw Failure(.usage, "\(error)") }
    let places = (named["tasks"]?.arrayValue ?? []).enumerated().map { ($1, JSONPointer.root.appending($0)) }
    let made: (plan: TaskPlan, names: [String?])
    do throws(WireError) { made = try TaskPlan.read(places) } catch { throw Failure(.usage, "\(error)") }
    let command = try repetition.id()
    let ids = try await target.writingSwarm { try await $0.tasks(of: agent).add(made.plan, id: command) }
    if output.json {
      return try output.write([
        "tasks": .array(
          zip(ids, made.names).map { id, name in
            name.map { ["id": StateValue(id.description), "name": StateValue($0)] } ?? [
              "id": StateValue(id.description)
            ]
          })
      ])
    }
    var table = TextTable("TASK", "NAME", "TITLE")
    for (place, id) in ids.enumerated() {
      table.add(["\(id)", made.names[place] ?? "", made.plan.steps[place].specification.label])
    }
    try table.write()
  }
}

struct TasksChange: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "change",
    abstract: "Edit a task that no agent holds.",
    discussion: """
      Only the fields that you pass are changed. Pass an empty string to clear the title, deadline, assigned agent or \
      approval.

      Example:
        moai-flow tasks change 87ed4784f2c9795d-3 \\
          --priority high --for ann --agent boss
      """)

  var folderUse: FolderUse { .finds }

  @OptionGroup var argument: TaskArgument

  @Option(help: "The work to do. JSON or plain text.")
  var payload: String?

  @Option(help: "The priority: critical, high, medium, low or background.")
  var priority: TaskPriority?

  @Option(help: "The title to show in task lists.")
  var title: String?

  @Option(name: .customLong("for"), help: "The only agent that can claim the task.")
  var assignee: String?

  @Option(help: "The time at which the task is marked as dead if it has not finished.")
  var deadline: String?

  @Option(help: "A proposal that must be approved before the task can be claimed.")
  var approval: String?

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    let task = try argument.task()
    var fields = StateObject.empty
    func set(_ name: UTF8String, _ text: String?) {
      if let text { fields = fields.setting(name, to: text.isEmpty ? .null : StateValue(text)) }
    }
    if let payload { fields = fields.setting("payload", to: try StateValue(argument: payload, named: "--payload")) }
    set("priority", priority?.rawValue)
    set("title", title)
    set("assigned_to", assignee)
    if let approval, !approval.isEmpty { _ = try ProposalID(approvalOption: approval) }
    set("approval", approval)
    let end = try deadline.map { text throws in
      text.isEmpty ? "" : Timestamp(milliseconds: try InstantText.milliseconds(text, of: "--deadline")).rfc3339
    }
    set("deadline", end)
    guard !fields.fields.isEmpty else { throw Failure(.usage, "nothing to change; give --title, --priority, …") }
    let changed = fields
    let status = try await target.writingSwarm { swarm in
      try await swarm.tasks(of: agent).change(task, fields: changed, since: nil, id: nil)
    }
    if output.json { return try output.write(status.json) }
    try Terminal.write("\(status.id) is \(status.record.state.rawValue)")
  }
}
