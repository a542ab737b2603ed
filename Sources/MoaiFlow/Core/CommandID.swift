/// The name that a caller gives one command, 128 random bits, scoped to swarm and agent.
///
/// Applying the same id twice answers the first outcome, so a caller that does not know what became of a command sends
/// it again unchanged.
public struct CommandID: Hashable, Sendable {
  public let high: UInt64
  public let low: UInt64

  public init(high: UInt64, low: UInt64) {
    self.high = high
    self.low = low
  }

  /// The same ID for the same text, in every process.
  package init(hashing text: String) {
    func word(_ seed: UInt64) -> UInt64 {
      var hash = StableHash(seed: seed)
      hash.combine(bytes: Array(text.utf8))
      return hash.finalize()
    }
    self.init(high: word(1), low: word(2))
  }

  public init(using generator: inout some RandomNumberGenerator) {
    self.init(high: generator.next(), low: generator.next())
  }
}
