import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub
import MoaiFlowSQLite

/// A swarm as the hooks around a tool call use it: by the quickest route, and without ever starting a hub.
struct HookSwarm {
  private enum Route {
    case hub(any SwarmConnection)
    case folder(DataFolder)
  }

  private let target: TargetOptions
  private let route: Route

  /// Nil if the swarm's data folder does not exist yet, or its swarms are on servers and no hub runs.
  init?(_ target: TargetOptions) async throws {
    self.target = target
    let name = try target.swarmName()
    if let url = try target.hubURL() {
      route = .hub(try await target.client(of: url).swarm(name))
      return
    }
    let folder = try target.namedFolder()
    let token = TargetOptions.value(target.token, or: "MOAI_FLOW_TOKEN")
    // A loopback hub that did not respond at once is not asked again. Reading its folder is faster.
    if let hub = LocalHub(folder: folder, swarm: name, token: try HubClient.secret(token)) {
      route = .hub(hub)
    } else if HubAddress(folder: folder).url?.hasPrefix("http://127.0.0.1:") == false,
      let hub = await HubClient.live(in: folder, token: token)
    {
      route = .hub(hub.swarm(name))
    } else if SQLiteStore.isThere(in: folder) {
      route = .folder(DataFolder(path: folder))
    } else {
      return nil
    }
  }

  /// Whether ``use(_:)`` takes a time that does not depend on the swarm's size.
  var isQuick: Bool {
    guard case .folder(let folder) = route else { return true }
    return !folder.isLarge && UnreachableHub(folder: folder.path) == nil
  }

  func reservations() async throws -> [Reservation] {
    switch route {
    case .hub(let hub): try await hub.allReservations()
    case .folder(let folder): try await ReservationSnapshot.current(of: try target.swarmName(), in: folder).unexpired
    }
  }

  func use<Result>(_ body: (any SwarmConnection) async throws -> Result) async throws -> Result {
    guard case .hub(let hub) = route else { return try await target.writingSwarm { try await body($0) } }
    return try await body(hub)
  }
}
