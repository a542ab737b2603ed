// In a cluster, an entry can be held up on its way to the log, and be the first to arrive after an outage. Its writer
// could not know that when it sent the entry, so the entry says when it was sent (rules §7.4, §9.5).
extension Entry {
  /// An entry that takes longer than this to reach the log was delayed by an outage, in milliseconds.
  package static let delayLimit: Int64 = 1_000
  /// How long a hub may need to notice that an outage has begun or ended, in milliseconds.
  package static let outageMargin: Int64 = 3_000

  /// The milliseconds by which an outage delayed the entry. Nil if it arrived promptly, or has no ``sentAt``.
  package func delay(appendedAt: Int64) -> Int64? {
    guard let sentAt else { return nil }
    let delay = Int64(clamping: Int128(appendedAt) - Int128(sentAt))
    return delay > Entry.delayLimit ? delay : nil
  }
}
