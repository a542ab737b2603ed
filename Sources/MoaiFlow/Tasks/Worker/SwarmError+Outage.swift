extension SwarmError {
  /// Whether the swarm is down or overloaded, as opposed to rejecting one request.
  var isOutage: Bool {
    switch self {
    case .unreachable, .busy, .outcomeUnknown, .notCurrent, .overLimit: true
    default: isRefusedToken
    }
  }

  /// Whether a kind of request that has worked before may work again. Unlike ``isOutage``, this includes storage errors
  /// and a proxy's error pages, which one large result could cause forever.
  var mayResolveItself: Bool {
    switch self {
    case .engine(.full), .engine(.failed), .invalid(field: "/hub", _): true
    default: isOutage
    }
  }
}
