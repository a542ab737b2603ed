import CMoaiSystem
import Synchronization

extension CommandID {
  /// Ids that nobody has had yet. The call into the system is what an id costs, so each fetches as many as it can.
  private static let unused = Mutex<[CommandID]>([])
  /// One call gives 256 bytes at most.
  private static let fetched = 256 / MemoryLayout<CommandID>.size

  /// From the system's generator, for shells: the core gets its randomness from outside.
  public static func random() -> CommandID {
    if let id = unused.withLock({ $0.popLast() }) { return id }
    var ids = Array(repeating: CommandID(high: 0, low: 0), count: fetched)
    guard ids.withUnsafeMutableBytes({ moai_random_bytes($0.baseAddress, $0.count) }) else {
      var system = SystemRandomNumberGenerator()
      return CommandID(using: &system)
    }
    let id = ids.removeLast()
    unused.withLock { [ids] in $0 = ids }
    return id
  }
}
