import MoaiFlow

/// The latest requests that have created or deleted a swarm, by their idempotency keys. No journal remembers them.
struct FinishedRequests {
  struct Request: Equatable {
    enum Work { case creation, deletion }

    let work: Work
    let swarm: SwarmName
    let key: String
  }

  private static let limit = 1_000

  private var requests: [Request] = []

  func contains(_ request: Request?) -> Bool { request.map(requests.contains) ?? false }

  mutating func note(_ request: Request?) {
    guard let request else { return }
    requests.append(request)
    if requests.count > Self.limit { requests.removeFirst() }
  }
}
