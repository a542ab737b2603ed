import Foundation
public import MoaiFlow

extension HubClient {
  /// Connects to the hub in `MOAI_FLOW_HUB`, or else to `http://127.0.0.1:8420`. The token defaults to `MOAI_FLOW_TOKEN`.
  public init(token: String? = nil, options: HubClientOptions = HubClientOptions()) throws(SwarmError) {
    let url = HubLauncher.variable("MOAI_FLOW_HUB") ?? "http://127.0.0.1:8420"
    try self.init(url, token: token ?? HubLauncher.variable("MOAI_FLOW_TOKEN"), options: options)
  }

  /// Connects to the hub that serves a data folder, and starts that hub if it is not running.
  ///
  /// The hub exits ten minutes after its last use. The client then starts it again when it needs it.
  ///
  /// - Parameters:
  ///   - folder: is created if it does not exist.
  ///   - program: the `moai-flow` binary. The default is `MOAI_FLOW`, or else the one on the `PATH`.
  ///   - token: the access token, if the hub needs one.
  ///   - options: the timeouts and retries.
  /// - Throws: `.unreachable` if the hub does not start.
  public static func open(
    folder: String, program: String? = nil, token: String? = nil, options: HubClientOptions = HubClientOptions()
  ) async throws(SwarmError) -> HubClient {
    let path = URL(fileURLWithPath: folder).path
    let launcher = HubLauncher(program: program ?? HubLauncher.variable("MOAI_FLOW") ?? "moai-flow", folder: path)
    if await place(in: path) == nil { try await launcher.launch() }
    guard let place = await place(in: path) else { throw .unreachable("the hub for \(path) has exited; try again") }
    var options = options
    options.launcher = launcher
    return try HubClient(place.url, token: token, options: options, folder: (path, place.hub))
  }
}
