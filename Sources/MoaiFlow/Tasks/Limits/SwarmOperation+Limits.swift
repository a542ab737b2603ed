import MoaiCRDT

/// The response to a worker's claim.
struct WorkerClaim: Sendable {
  let leases: [Lease]
  /// Whether the claim found nothing, although ready tasks are waiting for their limits.
  let awaitsLimits: Bool
}

extension SwarmOperation where Value == [Lease] {
  /// The same claim of a worker, which also reports whether limits have held tasks back.
  func notingLimits(for agent: AgentID, capability: String?) -> SwarmOperation<WorkerClaim> {
    SwarmOperation<WorkerClaim>(
      runLocally: { swarm throws(SwarmError) in
        let leases = try await runLocally(swarm)
        guard leases.isEmpty else { return WorkerClaim(leases: leases, awaitsLimits: false) }
        let outlook = await swarm.outlook(
          for: agent, separatingFiles: true, capability: capability, declaringSteps: true, isBrief: true)
        return WorkerClaim(leases: [], awaitsLimits: outlook.limited > 0)
      }, request: request,
      decode: { fields in
        let reply = try decode(fields)
        let limited = fields.optional("outlook")?["limited"]?.intValue ?? 0
        return .init(value: WorkerClaim(leases: reply.value, awaitsLimits: limited > 0), isPending: reply.isPending)
      }, timeout: timeout, isCancellable: isCancellable)
  }
}
