import MoaiFlow
import NIOCore

extension HubRequest {
  /// Runs `parse`. For a large body, that takes the swarm's turn in a ``MergeLane``, so that one swarm's uploads cannot
  /// occupy all threads.
  func parsing<Parsed: Sendable>(at hub: HubContext, _ parse: @Sendable () throws -> Parsed) async throws -> Parsed {
    guard body.readableBytes > MergeLane.smallBytes else { return try parse() }
    // An invalid body is reported before an unknown swarm, whatever its size.
    let swarm = try? await hub.swarm(of: self)
    return try await MergeLane.run(for: swarm?.epoch, bytes: body.readableBytes, parse)
  }
}
