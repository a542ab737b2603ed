import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowSQLite
import MoaiFlowWorkspace

/// Whether agents that start here find their swarm, and can use it.
struct SwarmCheck {
  let site: SetupSite

  func findings() async -> [Finding] {
    if let url = TargetOptions.value(nil, or: "MOAI_FLOW_HUB") { return [await ofHub(url)] }
    var findings = [folder]
    guard FileKind(at: site.folder) == .folder else { return findings }
    findings += await ofHub(in: site.folder)
    for note in SessionRegistry(of: .default, in: site.folder).servers where note.isRunning {
      guard note.version != Release.version else { continue }
      findings.append(
        .bad(
          "\(note.agent)", "its MCP server runs version \(note.version), but this command is \(Release.version)",
          "restart that coding agent"))
    }
    return findings
  }

  private var folder: Finding {
    let data = TargetOptions.value(nil, or: "MOAI_FLOW_DATA")
    if let data, FileKind.real(Project.resolvingMissingLink(HomeFolder.expanding(data))) != site.folder {
      return .bad("swarm", "MOAI_FLOW_DATA is set to \(data), not \(site.folder)", "remove it from the environment")
    }
    if FileKind(at: site.folder) != .folder {
      return .bad(
        "swarm", "the folder \(site.folder) does not exist",
        "run 'moai-flow init'\(site.project == nil ? " --user" : "")")
    }
    if let servers = ServersNote(folder: site.folder).servers {
      return .good("swarm", "\(site.folder), stored on the NATS servers \(servers)")
    }
    return .good("swarm", site.folder + (SQLiteStore.isThere(in: site.folder) ? "" : ", not used by any agent yet"))
  }

  /// Of the hub that serves a folder. The first agent starts one, so none is no fault, but one that has died with the folder in its hands is.
  private func ofHub(in folder: String) async -> [Finding] {
    if let place = await HubClient.place(in: folder) {
      let answer = await ofHub(place.url)
      guard place.version != Release.version else { return [answer] }
      let version = place.version.map { "version \($0)" } ?? "an unknown version"
      let old = "the hub at \(place.url) runs \(version), but this command is \(Release.version)"
      return [.bad("hub", old, "run 'moai-flow stop'; the next agent starts a new hub"), answer]
    }
    if let absence = DataFolder(path: folder).absence { return [.bad("hub", absence.problem, absence.step)] }
    if let hub = UnreachableHub(folder: folder) { return [.bad("hub", hub.problem, hub.step)] }
    guard SQLiteStore.isThere(in: folder) else {
      // A write would create the swarm, and `init --undo` could then no longer remove the folder.
      return access(folder, W_OK) == 0 ? [] : [.bad("swarm", "\(folder) is not writable", "change its permissions")]
    }
    do {
      try await DataFolder(path: folder).writing(swarmName) { try await tryWrite(to: $0) }
      return [.good("hub", "no hub is running; the next agent starts one")]
    } catch JournalError.locked(_, let holder) {
      return [.bad("hub", "\(folder) is locked by \(holder), which is not a hub", "try again when it has finished")]
    } catch {
      return [
        .bad("swarm", Failure(error).message, "run 'moai-flow check --data \(ShellWord.quoted(folder))' for details")
      ]
    }
  }

  private var swarmName: SwarmName {
    TargetOptions.value(nil, or: "MOAI_FLOW_SWARM").flatMap { try? SwarmName($0) } ?? .default
  }

  /// Reserves a name and releases it, which leaves the swarm's state as it was.
  private func tryWrite(to swarm: any SwarmTarget) async throws {
    let keeper = swarm.reservations(
      of: try AgentID(TargetOptions.value(nil, or: "MOAI_FLOW_AGENT") ?? GuardProbe.holder))
    let request = ReservationRequest(names: ["moai-flow doctor"], isShared: true, milliseconds: 10_000)
    try await keeper.release(try await keeper.reserve(request).token)
  }

  /// Whether a hub lets this user in.
  private func ofHub(_ url: String) async -> Finding {
    var options = HubClientOptions()
    options.patience = .zero
    options.timeout = .seconds(5)
    let token = TargetOptions.value(nil, or: "MOAI_FLOW_TOKEN")
    do {
      let hub = try await HubClient(startingAtResponsive: url, token: token, options: options)
      _ = try await hub.swarms()
      do { try await tryWrite(to: hub.swarm(swarmName)) } catch {
        let problem = "the hub at \(url) responds, but a test write failed: \(Failure(error).message)"
        guard case SwarmError.denied = error else { return .bad("hub", problem, "see the hub's log") }
        return .bad("token", problem, "use a token with write access, and set MOAI_FLOW_AGENT if it is for one agent")
      }
      return .good("hub", "a hub is running at \(url)")
    } catch SwarmError.denied(let reason) {
      let step =
        token == nil
        ? "run 'moai-flow token create', and set MOAI_FLOW_TOKEN in your coding agents' environment"
        : "set MOAI_FLOW_TOKEN to a valid token"
      return .bad("token", "the hub at \(url) requires a valid token (\(reason))", step)
    } catch {
      return .bad(
        "hub", "no hub responds at \(url)",
        "start it with 'moai-flow serve', or remove MOAI_FLOW_HUB from the environment"
      )
    }
  }
}
