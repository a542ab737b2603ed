package import MoaiFlow

extension HubClient {
  /// How long a hub may take to respond before the next one in the list is probed too.
  private static let probeDelay = Duration.milliseconds(250)
  /// The request timeout if there is another hub to fail over to.
  private static let failoverTimeout = Duration.seconds(10)

  /// Creates a client that starts at the first of several hubs that responds.
  ///
  /// A short-lived process cannot learn from its own timeouts. Without the probe, every command would first wait for a hub
  /// that hangs.
  package init(startingAtResponsive url: String, token: String?, options: HubClientOptions) async throws(SwarmError) {
    var bases = try HubClient.bases(in: url)
    var options = options
    if bases.count > 1 {
      options.timeout = min(options.timeout, HubClient.failoverTimeout)
      if let first = await HubClient.indexOfResponsiveHub(among: bases) {
        bases = Array(bases[first...] + bases[..<first])
      }
    }
    try self.init(bases.joined(separator: ","), token: token, options: options)
  }

  private static func indexOfResponsiveHub(among bases: [String]) async -> Int? {
    var probing = HubClientOptions()
    probing.patience = .zero
    probing.timeout = .seconds(2)
    return await withTaskGroup(of: Int?.self) { [probing] group in
      for (index, base) in bases.enumerated() {
        group.addTask {
          guard (try? await Task.sleep(for: probeDelay * min(index, 4))) != nil,
            (try? await HubClient(base, options: probing).transport.read(HubCall(.get, ["healthz"]))) != nil
          else { return nil }
          return index
        }
      }
      defer { group.cancelAll() }
      for await case let index? in group { return index }
      return nil
    }
  }
}
