import AsyncHTTPClient
package import MoaiFlow

extension HubClient {
  /// How long a hub may take to respond before the next one in the list is probed too.
  private static let probeDelay = Duration.milliseconds(250)

  /// Creates a client for a short-lived process. It starts at the first of several hubs that is ready, beginning with
  /// the hub that the previous process used, and it reads at least what earlier processes have seen.
  ///
  /// - Parameters:
  ///   - cacheFolder: where processes share what they have seen. Nil shares nothing.
  ///   - failoverTimeout: the request timeout if there is another hub to fail over to.
  package init(
    startingAtResponsive url: String, token: String?, options: HubClientOptions, cacheFolder: String? = nil,
    failoverTimeout: Duration? = nil
  ) async throws(SwarmError) {
    var bases = try HubClient.bases(in: url)
    var options = options
    let name = String(Array(bases.sorted().joined(separator: ",").utf8).stableHash, radix: 16)
    let positions = SeenPositions(file: cacheFolder.map { "\($0)/hubs-\(name)" })
    options.positions = positions
    func start(at index: Int?) { if let index { bases = Array(bases[index...] + bases[..<index]) } }
    if bases.count > 1 {
      options.timeout = min(options.timeout, failoverTimeout ?? options.timeout)
      start(at: positions.lastHub.flatMap(bases.firstIndex))
      start(at: await HubClient.indexOfReadyHub(among: bases))
    }
    try self.init(bases.joined(separator: ","), token: token, options: options)
  }

  private static func indexOfReadyHub(among bases: [String]) async -> Int? {
    let client = HubTransport.client(silence: .seconds(2))
    defer { client.shutdown { _ in } }
    return await withTaskGroup(of: Int?.self) { group in
      for (index, base) in bases.enumerated() {
        group.addTask {
          guard (try? await Task.sleep(for: probeDelay * min(index, 4))) != nil else { return nil }
          return await HubWatchdog.probe(base, with: client) ? index : nil
        }
      }
      defer { group.cancelAll() }
      for await case let index? in group { return index }
      return nil
    }
  }
}
