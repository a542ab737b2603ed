import MoaiFlow
import Testing

@testable import ProcessTestSupport

@Suite("help", .processes)
struct HelpTests {
  static let commands: [[String]] = [
    ["state"], ["swarms"], ["log"], ["check"], ["export"], ["import"],
    ["replicas"], ["replicas", "list"], ["replicas", "refused"], ["replicas", "resolve"], ["replicas", "close"],
    ["skip"], ["backup"], ["restore"], ["move"], ["memory"], ["memory", "store"], ["memory", "retrieve"],
    ["memory", "delete"],
    ["memory", "list"],
    ["memory", "clear"], ["memory", "stats"], ["send"], ["inbox"], ["propose"], ["vote"],
    ["topology"], ["topology", "show"], ["topology", "set"], ["topology", "path"], ["proposals"],
    ["proposals", "list"], ["proposals", "show"], ["tasks"], ["tasks", "add"], ["tasks", "claim"],
    ["tasks", "renew"], ["tasks", "complete"], ["tasks", "fail"], ["tasks", "release"], ["tasks", "requeue"],
    ["tasks", "cancel"], ["tasks", "list"], ["tasks", "show"], ["agents"], ["agents", "list"], ["agents", "register"],
    ["agents", "remove"], ["agents", "heartbeat"], ["catch-up"], ["mcp"], ["where"], ["init"], ["doctor"], ["hook"],
    ["state", "get"], ["state", "set"], ["state", "incr"], ["state", "add"], ["state", "remove"], ["state", "put"],
    ["state", "delete"], ["state", "list"], ["state", "watch"], ["state", "changes"], ["state", "sync"],
    ["state", "history"], ["state", "explain"], ["state", "rewind"],
    ["swarms", "create"], ["swarms", "list"], ["swarms", "show"], ["swarms", "settings"], ["swarms", "trim"],
    ["swarms", "delete"], ["run"], ["land"], ["attempts"], ["status"], ["search"], ["prune"], ["stop"], ["notify"],
    ["tasks", "retry"], ["tasks", "note"], ["tasks", "unassign"],
  ]

  @Test("every command has help with an example, within 80 columns", arguments: commands)
  func everyCommandHasAnExample(command: [String]) throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let answer = try moai.run(command + ["--help"])
    answer.expectSuccess()
    #expect(answer.output.contains("Example"))
    #expect(answer.output.contains("moai-flow " + command.joined(separator: " ")))
    let prose = answer.lines.filter { !$0.contains("moai-flow ") }
    #expect(prose.allSatisfy { $0.count <= 80 }, "\(prose.filter { $0.count > 80 })")
  }

  @Test("an example can be copied: the help breaks no line of it", arguments: examples)
  func examplesAreWhole(command: [String]) throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    var (narrow, wide) = (moai, moai)
    narrow.environment["COLUMNS"] = "80"
    wide.environment["COLUMNS"] = "400"
    func example(_ moai: MoaiFlowProcess) throws -> ArraySlice<String> {
      try moai.run(["help"] + command).lines.drop { $0 != "Example:" }.prefix { !$0.hasPrefix("USAGE") }
    }
    #expect(try !example(narrow).isEmpty && example(narrow) == example(wide))
  }

  /// Those whose examples are long.
  private static let examples: [[String]] = [
    ["vote"], ["propose"], ["swarms", "create"], ["token"], ["token", "create"], ["guard"], ["serve"], ["hook"],
    ["tasks", "add"], ["tasks", "plan"], ["tasks", "change"], ["tasks", "complete"], ["tasks", "fail"], ["reserve"],
    ["resolve"], ["ask"], ["agents", "register"],
  ]

  @Test("the help of swarms settings names all that they hold, since what a file leaves out is reset")
  func settings() throws {
    let help = try MoaiFlowProcess(try TemporaryFolder())("swarms", "settings", "--help").output
    let all = SwarmSettings(retention: HistoryRetention(entries: 1), topology: TopologyPlan(.star))
    #expect(all.json.fieldNames.count == 4)
    for name in all.json.fieldNames { #expect(help.contains("\"\(name)\"")) }
  }

  @Test("completions for every shell", arguments: ["bash", "zsh", "fish"])
  func completions(shell: String) throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let answer = try moai("--generate-completion-script", shell)
    answer.expectSuccess()
    #expect(answer.output.contains("incr"))
  }

  @Test("the root's help")
  func rootHelp() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    let answer = try moai("--help")
    answer.expectSuccess()
    #expect(answer.output == Self.root)
  }

  static let root = """
    OVERVIEW: Coordinate agents through durable shared state.

    A data folder stores swarms. Each swarm has keys that many agents can write
    concurrently. A key holds a counter, set, map or register.

    Run 'moai-flow where' to see which data folder is in use. To use another
    folder, pass --data or set MOAI_FLOW_DATA.

    Example:
      export MOAI_FLOW_DATA=./swarm-data MOAI_FLOW_AGENT=alice
      moai-flow state incr requests 3
      moai-flow state add tasks task-7
      moai-flow state list --values

    Exit codes:
      0  Success.
      1  Negative result: not found, rejected, conflict or damage found.
      2  Invalid usage or input.
      3  Storage error: the folder is in use, read-only, damaged or full.

    USAGE: moai-flow <subcommand>

    OPTIONS:
      --version               Show the version.
      -h, --help              Show help information.

    SETUP SUBCOMMANDS:
      init                    Set up MoaiFlow for a project's coding agents.
      doctor                  Diagnose setup problems and suggest fixes.
      open                    Open the dashboard and print its address.
      demo                    Run a demo of agents sharing state through failures.
      where                   Show which data folder or hub is in use, and why.
      mcp                     Run an MCP server over standard input and output.

    TASK AND AGENT SUBCOMMANDS:
      tasks                   Add, claim, complete and list tasks.
      agents                  List, register and remove agents.
      catch-up                Show what an agent has missed, most urgent first.
      wait                    Wait until something needs an agent's attention.
      topology                Show or change the links between agents.

    RUNNER SUBCOMMANDS:
      run                     Run an agent for each task, and land the work that
                              passes a check.
      land                    Check a branch and land it as one commit.
      attempts                List, show, restore and prune work that did not land.

    RESERVATION SUBCOMMANDS:
      reserve                 Reserve files or names and print the token.
      release                 Release a reservation.
      reservations            List reservations with their holders and purposes.
      guard                   Refuse edits of files that another agent has reserved.

    SHARED STATE SUBCOMMANDS:
      state                   Read, write and watch shared state.
      memory                  Store and retrieve named values in namespaces.
      log                     Print journal entries and their outcomes.
      replicas                Manage offline replicas and their rejected writes.
      resolve                 Resolve conflicting versions of a key.

    MESSAGE AND VOTE SUBCOMMANDS:
      send                    Send a message and print its ID.
      inbox                   Show, receive or acknowledge an agent's messages.
      ask                     Ask a person a question and print its ID.
      questions               List the questions that agents have asked.
      answer                  Answer an agent's question.
      propose                 Start a vote and print the proposal ID.
      vote                    Vote on a proposal, or change a vote.
      proposals               List and inspect proposals.

    HUB SUBCOMMANDS:
      serve                   Serve the swarms of a data folder over HTTP.
      token                   Manage access tokens for a hub.
      swarms                  Create, list, configure, trim and delete swarms.

    MAINTENANCE SUBCOMMANDS:
      backup                  Back up all swarms in a data folder to one file.
      restore                 Restore a data folder from a backup.
      export                  Export a swarm's journal as JSON Lines.
      import                  Create a swarm from an export.
      move                    Move swarms between data folders and NATS servers.
      check                   Check a data folder for damage.
      skip                    Skip a journal entry that cannot be read.

      See 'moai-flow help <subcommand>' for detailed help.

    """
}
