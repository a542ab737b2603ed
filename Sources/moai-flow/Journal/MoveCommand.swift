import ArgumentParser
import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowNATS
import MoaiFlowSQLite
import MoaiFlowWorkspace

struct MoveCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "move",
    abstract: "Move swarms between data folders and NATS servers.",
    discussion: """
      Each swarm keeps its values, revisions and history. It gets a new epoch, so older cursors are recognized as \
      outdated.

      Stop the hubs that serve the source before you move its swarms. The originals stay in the source: delete them \
      after you have checked the result. It is an error if the destination has a swarm with the same name, unless that \
      is an empty swarm named 'default'.

      Example:
        moai-flow move --from .moai-flow --to nats://a:4222,b:4222,c:4222
      """)

  @Option(help: "The source: a data folder, or nats://HOST:PORT,HOST:PORT.", completion: .directory)
  var from: String

  @Option(help: "The destination: a data folder, or nats://HOST:PORT,HOST:PORT.", completion: .directory)
  var to: String

  @Option(help: "Move only this swarm (default: all).")
  var swarm: String?

  @OptionGroup var output: OutputOptions

  func run() async throws {
    let folder = HomeFolder.expanding(from)
    if !from.contains("://"), let servers = ServersNote(folder: folder).servers {
      throw Failure(
        .usage,
        """
        nothing was moved: the swarms of \(from) are stored on NATS servers; move them with --from \
        \(ShellWord.quoted(servers.harmless)). To move the folder's older local swarms instead, first delete the \
        file that points to NATS, \(ServersNote(folder: folder).path)
        """)
    }
    guard from.contains("://") || FileManager.default.fileExists(atPath: folder + "/swarms.sqlite") else {
      guard FileKind(at: folder) == .file else {
        throw Failure(.usage, "there is no swarm in \(from); pass a data folder or a NATS address with --from")
      }
      throw Failure(
        .usage,
        "\(from) is a file, not a data folder; run 'moai-flow restore \(from) --data DIR' first, then move from DIR"
      )
    }
    let source = try await MoveCommand.open(from)
    let target = try await MoveCommand.open(to)
    do {
      let names = try await source.swarms()
      let wanted = try swarm.map { [try SwarmName($0)] } ?? names
      let isReplaced = try await requireRoom(for: wanted, in: target)
      // This comes first, so that an interrupted move leaves no unprotected swarm.
      let requiresTokens = try await TokenRequirement.holds(for: source, at: folder)
      if requiresTokens { try await TokenRequirement.impose(on: target, at: HomeFolder.expanding(to)) }
      if isReplaced { try await target.delete(.default) }
      var moved: [(name: SwarmName, revision: Revision)] = []
      for name in wanted {
        let journal = try await target.copy(name, from: source)
        moved.append((name, try await journal.head()))
        Terminal.note("\(name): \(moved.count) of \(wanted.count)")
      }
      if !to.contains("://") { ServersNote(folder: HomeFolder.expanding(to)).remove() }
      var late: [String] = []
      for (name, revision) in moved where try await source.open(name).head() > revision { late.append("\(name)") }
      try await source.close()
      try await target.close()
      try show(moved)
      if requiresTokens, !to.contains("://") { TokenFile(folder: HomeFolder.expanding(to)).noteAbsence() }
      guard late.isEmpty else { throw MoveCommand.incomplete(late, at: to) }
    } catch {
      try? await source.close()
      try? await target.close()
      throw error
    }
  }

  /// Looks, before the first swarm is moved, whether all can be.
  ///
  /// - Returns: whether an empty `default` has to make room.
  private func requireRoom(for wanted: [SwarmName], in target: any JournalStore) async throws -> Bool {
    let there = try await target.swarms()
    // What a folder has kept since its swarms are on servers is older, and would count again.
    let isOutdated = !to.contains("://") && ServersNote(folder: HomeFolder.expanding(to)).servers != nil
    var taken = isOutdated ? there : wanted.filter(there.contains)
    let head = taken.contains(.default) ? try await target.open(.default).head() : nil
    let isReplaced = head == 0 && wanted.contains(.default)
    if head == 0 { taken.removeAll { $0 == .default } }
    guard !taken.isEmpty else { return isReplaced }
    let names = taken.map(\.description).joined(separator: ", ")
    // Commands that are given an outdated folder find the swarms on the servers, and would delete those.
    let way =
      isOutdated
      ? """
      these are old copies of swarms that are now on NATS servers; delete the swarms.sqlite* files there if you do \
      not need them, or move to a new folder
      """
      : """
      delete the swarms that you do not need ('moai-flow swarms delete \(taken[0]) --data \(to)'), or select \
      others with --swarm
      """
    throw Failure(.no, "nothing was moved: \(to) already has \(names); \(way)")
  }

  static func incomplete(_ names: [String], at place: String) -> Failure {
    let isOne = names.count == 1
    let name = isOne ? names[0] : "NAME"
    return Failure(
      .no,
      """
      \(names.joined(separator: ", ")) changed during the move, so the copy is incomplete. First stop the hubs that use \
      the original. Then delete \(isOne ? "the" : "each") copy with 'moai-flow swarms delete \(name) --data \(place)', \
      and repeat this command with --swarm \(name)
      """)
  }

  private func show(_ moved: [(name: SwarmName, revision: Revision)]) throws {
    if output.json {
      return try output.write(
        ["swarms": .array(moved.map { ["swarm": .string($0.name.name), "revision": .int($0.revision)] })])
    }
    var table = TextTable("SWARM", "REV")
    for swarm in moved { table.add([swarm.name.description, "\(swarm.revision)"]) }
    try table.write()
  }

  private static func open(_ place: String) async throws -> any JournalStore {
    guard place.contains("://") else { return try await SQLiteStore(folder: HomeFolder.expanding(place)) }
    do { return try await NATSStore.open(try NATSOptions(address: place)) } catch JournalError.invalid(let what) {
      throw Failure(.usage, what)
    }
  }
}
