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
