/// Lets copies and workers tell a token function's invalid token from other denials, and wait for a valid one.
package enum RefusedToken {
  fileprivate static let prefix = "the hub refuses the token function's token: "

  /// Set while a copy or a worker sends a request. A direct call gets the hub's own error.
  @TaskLocal static var isAwaited = false

  /// The error for a 401 that a client with a token function has got.
  package static func error(_ denial: SwarmError) -> SwarmError {
    isAwaited ? .denied(prefix + denial.description) : denial
  }
}

extension SwarmError {
  package var isRefusedToken: Bool {
    if case .denied(let why) = self { why.hasPrefix(RefusedToken.prefix) } else { false }
  }
}
