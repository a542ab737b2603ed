import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import Synchronization

/// Detects a hub that is frozen or not ready, while requests and streams are waiting for it.
///
/// A timeout cannot tell such a hub from a long wait or a slow request. So after a short silence, the watchdog asks
/// `/readyz` on a new connection. All callers that wait for a hub share one probe.
final class HubWatchdog: Sendable {
  /// The silence after which a hub is probed.
  private static let interval = Duration.milliseconds(1_500)
  private static let probeTimeout = TimeAmount.seconds(2)

  private let client: HTTPClient
  private let probes = Mutex<[String: (began: ContinuousClock.Instant, result: Task<Bool, Never>)]>([:])

  /// - Parameter client: must not reuse connections, because the hub may just have closed an idle one.
  init(_ client: HTTPClient) { self.client = client }

  /// Calls `whenUnresponsive` if the hub fails a probe. The caller must cancel the task when it stops waiting.
  func watch(_ hub: String, whenUnresponsive: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
    Task {
      while (try? await Task.sleep(for: HubWatchdog.interval)) != nil {
        guard await !isReady(hub) else { continue }
        if !Task.isCancelled { await whenUnresponsive() }
        return
      }
    }
  }

  /// Whether a hub responds in time. A proxy that does not forward `/readyz` counts as a ready hub.
  static func probe(_ hub: String, with client: HTTPClient) async -> Bool {
    let response = try? await client.execute(HTTPClientRequest(url: hub + "/readyz"), timeout: probeTimeout)
    return response.map { !(502...504).contains($0.status.code) } ?? false
  }

  private func isReady(_ hub: String) async -> Bool {
    let probe = probes.withLock { [client] probes in
      if let probe = probes[hub], .now - probe.began < HubWatchdog.interval / 3 { return probe.result }
      let probe = Task { await HubWatchdog.probe(hub, with: client) }
      probes[hub] = (.now, probe)
      return probe
    }
    return await probe.value
  }
}
