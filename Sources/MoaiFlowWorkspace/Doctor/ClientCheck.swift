import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSetup

/// Checks whether the clients in use would start the MCP server and run the hooks, for this project's swarm.
package struct ClientCheck {
  private let site: SetupSite
  private let scope: SetupScope

  package init(_ site: SetupSite) {
    self.site = site
    scope = site.scope
  }

  private var initCommand: String { "moai-flow init" + (site.project == nil ? " --user" : "") }

  /// - Parameter tryGuard: runs a client's guard hook, given as a shell command, and returns a problem with it.
  package func findings(tryGuard: (_ command: String) -> String?) -> [Finding] {
    let clients = site.clients
    if clients.isEmpty {
      return [.bad("clients", "no coding agent was found here", "run '\(initCommand) --client NAME' to set one up")]
    }
    let record: SetupRecord
    do { record = try site.record() } catch { return [.bad("setup", "\(error)", "then run '\(initCommand)'")] }
    var findings = problems(in: AgentInstructions.wishes(for: clients, in: scope), of: "instructions", record)
    for client in clients {
      var own = problems(in: client.files(scope), of: client.title, record)
      if !own.contains(where: { $0.level == .wrong }) {
        own += client.obstacles?(scope) ?? []
        if let problem = guardCommand(of: client).flatMap(tryGuard) {
          own.append(
            .bad(
              client.title, "its guard hook \(problem)",
              "run '\(initCommand)', and check which moai-flow is on the PATH"))
        }
      }
      let unverified = Finding.note(
        client.title, "configured; doctor cannot see what this client approved. It \(client.nextStep)")
      findings += own.isEmpty ? [client.obstacles == nil ? unverified : .good(client.title, "set up")] : own
    }
    return findings
  }

  /// The guard hook's command, if it is exactly the one that `init` writes. Doctor never runs a command from a clone.
  private func guardCommand(of client: CodingAgent) -> String? {
    var onPath = scope
    onPath.launcher = .onPath
    for wish in client.files(scope) + client.files(onPath) {
      for part in wish.parts where part.value.plain.command.contains("guard") {
        let value = try? part.place.text(contents(of: wish)).value(at: part.place)
        if value == part.value.plain { return value?.shellCommand }
      }
    }
    return nil
  }

  private func contents(of wish: SetupWish) -> [UInt8] {
    SmallFile.read(PathName.absolute(wish.name, from: site.root), limit: 64 << 20) ?? []
  }

  private func problems(in wishes: [SetupWish], of subject: String, _ record: SetupRecord) -> [Finding] {
    let findings = wishes.flatMap { wish in
      let text = contents(of: wish)
      return wish.parts.compactMap { part in
        let known = record[wish.name]?.pieces.first { $0.place == part.place }?.value
        return finding(of: part, known: known, in: text, wish.name, of: subject)
      }
    }
    var seen: Set<String> = []
    return findings.filter { seen.insert($0.text).inserted }
  }

  /// - Parameter known: what `init` recorded that it put there.
  private func finding(of part: SetupPart, known: StateValue?, in text: [UInt8], _ name: String, of subject: String)
    -> Finding?
  {
    func bad(_ text: String, _ step: String) -> Finding { .bad(subject, "\(name) \(text)", step) }
    let wanted = part.value.plain
    let outdated = Finding.note(
      subject, "\(name) is out of date, or was written with other options", "run '\(initCommand)' to update it")
    let value: StateValue?
    do { value = try part.place.text(text).value(at: part.place) } catch {
      return bad("\(error)", "fix it, then run '\(initCommand)'")
    }
    guard let value else {
      if wanted.stringValue != nil, part.place != .lines {
        return .note(
          subject, "\(name) lacks \(part.place), so a headless run may not be able to use the swarm",
          "'\(initCommand)' adds it")
      }
      return bad("lacks \(part.place)", "run '\(initCommand)'")
    }
    // People may word the instructions in their own way.
    guard value.stringValue == nil else { return nil }
    // `init` leaves an entry alone that a person wrote or changed.
    let isOurs = value == known || value.isCopy(of: wanted)
    let again = isOurs ? "run '\(initCommand)'" : "remove \(part.place) and run '\(initCommand)'"
    if let program = Launcher.parse(value.command)?.launcher.program(in: site.root, site.environment),
      ProgramPath(site.environment).find(program) == nil
    {
      return bad("starts \(program), which cannot be run", again)
    }
    if value == wanted { return nil }
    if let other = dataFolder(of: value.command), other != site.folder {
      return bad("uses the swarm in \(other) instead of \(site.folder)", again)
    }
    // Editing the hook is the way to give the guard options such as --strict.
    if let own = Launcher.parse(value.command)?.arguments, let standard = Launcher.parse(wanted.command)?.arguments,
      !isOurs, standard.first == "guard", own.starts(with: standard), value["matcher"] == wanted["matcher"]
    {
      return .note(subject, "\(name) runs the guard with its own options, so doctor does not test it")
    }
    return isOurs ? outdated : bad("has a modified version of \(part.place)", "if it does not work, \(again)")
  }

  /// The data folder that a command's own options lead to. Nil if it has no such option.
  private func dataFolder(of words: [String]) -> String? {
    if let data = words.value(of: "--data") { return FileKind.real(HomeFolder.expanding(data)) ?? data }
    guard let project = words.value(of: "--project"), !project.hasPrefix("$") else { return nil }
    var query = ProjectQuery(option: project, environment: site.environment, workingFolder: site.root)
    query.isForSession = true
    return Project.locate(query).dataFolder
  }
}
