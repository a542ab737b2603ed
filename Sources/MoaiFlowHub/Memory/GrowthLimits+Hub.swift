import MoaiFlow

extension GrowthLimits {
  /// Nil if nothing limits the hub's swarms.
  init?(_ configuration: HubConfiguration, _ memory: HubMemory?) {
    guard memory != nil || configuration.swarmQuotaBytes != nil else { return nil }
    self.init()
    shortage = { memory?.growthRefusal(dataBytes: $0) }
    quota = configuration.swarmQuotaBytes
    remedy = "delete data, or restart the hub with a higher --swarm-quota"
    // A larger swarm might not fit into memory when it is opened again.
    if let share = configuration.memoryBytes.map({ $0 / 10 }), share < quota ?? .max {
      quota = share
      remedy = "delete data, or restart the hub with a higher --max-memory, of which one swarm can hold a tenth"
    }
  }
}
