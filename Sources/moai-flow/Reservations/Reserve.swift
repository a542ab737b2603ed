import ArgumentParser
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

struct ReserveCommand: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "reserve",
    abstract: "Have files, or anything with a name, for one agent alone; prints the token.",
    discussion: """
      Files are paths from the top of the project or of files here, whole paths, or patterns as in .gitignore. Who else \
      wants them waits, or reads who has them. They are free again after --lease, with 'moai-flow release', or when the \
      agent fails or leaves. The exit code is 1 if another agent has them.

      Example:
        token=$(moai-flow reserve src/parser.swift --for "a new rule" --agent ann)
        moai-flow reserve --name deployment --wait 1m --agent ann
        moai-flow release $token --agent ann
      """)

  var folderUse: FolderUse { .writes }

  @Argument(help: "Files, as in .gitignore.")
  var files: [String] = []

  @Option(name: .customLong("name"), help: "Something else that has a name; may be given several times.")
  var names: [String] = []

  @Option(name: .customLong("for"), help: "What for: others read it that want the same.")
  var purpose = ""

  @Flag(help: "Let others have it, too, who share it.")
  var shared = false

  @Option(help: "For how long: 100ms to 24h.")
  var lease = "10m"

  @Option(help: "How long to wait until it is free.")
  var wait = "0s"

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    var request = ReservationRequest(names: names, isShared: shared, purpose: purpose)
    request.files = try files.flatMap { try target.patternResolver.patterns(for: $0) }
    request.milliseconds = try DurationText.milliseconds(lease, of: "--lease")
    let wait = try DurationText.duration(wait, of: "--wait")
    let (wanted, isPatient) = (request, wait > .zero)
    var refusal: SwarmError?
    let made: Reservation? = try await target.attempting(
      for: wait,
      due: { _, begun in
        guard case .refused(.reservation(.taken(let taken)))? = refusal else { return nil }
        return taken.until.flatMap { $0 > begun ? $0 : nil }
      }
    ) { swarm, wait in
      do {
        return try await swarm.reservations(of: agent).reserve(wanted, waiting: wait)
      } catch let error as SwarmError {
        guard isPatient, case .refused(.reservation(.taken)) = error else { throw error }
        refusal = error
        return nil
      }
    }
    guard let made else { throw refusal ?? SwarmError.busy }
    if output.json { try output.write(made.json) } else { try Terminal.write("\(made.token)") }
  }
}

struct ReleaseCommand: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "release",
    abstract: "Give back what an agent has reserved.",
    discussion: """
      Example:
        moai-flow release TOKEN --agent ann
      """)

  var folderUse: FolderUse { .finds }

  @Argument(help: "The token that 'moai-flow reserve' has printed.")
  var token: String

  @Flag(help: "Take it away from the agent that has it: for people.")
  var force = false

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let agent = try target.requiredAgentName()
    guard let token = LeaseToken(token) else { throw Failure(.usage, "\(token) is not the token of a reservation") }
    let force = force
    try await target.writingSwarm { swarm in
      let keeper = swarm.reservations(of: agent)
      try await force ? keeper.revoke(token) : keeper.release(token)
    }
    if output.json { try output.write(["token": StateValue(token.description), "released": true]) }
  }
}

struct ReservationsCommand: SwarmCommand {
  static let configuration = CommandConfiguration(
    commandName: "reservations",
    abstract: "List what agents have reserved, and what for.",
    discussion: """
      In a pipe: agent, what, purpose, since, until; separated by tabs.

      Example:
        moai-flow reservations
        moai-flow reservations --file src/parser.swift
      """)

  var folderUse: FolderUse { .finds }

  @Option(help: "Only what covers this file, by its path from the top of the project or its whole path.")
  var file: String?

  @OptionGroup var output: OutputOptions
  @OptionGroup(title: "Target") var target: TargetOptions

  func run() async throws {
    let output = output
    let file = try file.map { try target.patternResolver.name(of: $0) }
    let found = try await target.readingSwarm { try await $0.allReservations(covering: file) }
    if output.json { return try output.write(["reservations": .array(found.map(\.json))]) }
    var table = TextTable("AGENT", "WHAT", "FOR", "SINCE", "UNTIL")
    for one in found {
      table.add([
        "\(one.agent)", one.request.summary + (one.request.isShared ? " (shared)" : ""), one.request.purpose,
        InstantText.text(one.since), one.expiresAt.map { InstantText.text($0) } ?? "",
      ])
    }
    try table.write()
  }
}
