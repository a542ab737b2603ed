/// What a process knows about how current its copy of a shared journal is (rule §10.2).
struct LogContact: Sendable {
  static let never = Int64.min / 2

  /// The monotonic time at which the latest successful confirmation began. The state includes every entry that was
  /// acknowledged before then.
  var confirmedAt = LogContact.never
  /// True from the moment that the process stops serving until the next confirmation.
  var isCutOff = false
  /// Whether the cause of the current outage has been reported.
  var hasReportedCause = false
  /// True after an outage until leases have been extended, or another hub has reported that it kept serving.
  var owesResumption = false
}

extension SwarmMachine {
  /// The milliseconds since the state was last known to be current.
  var staleness: Int64 { instant.monotonic - contact.confirmedAt }

  /// Whether the state may be older than ``SwarmOptions/stalenessLimit`` allows.
  var isStale: Bool { stalenessLimit.map { staleness > $0 } ?? false }

  /// How often the head is confirmed in a swarm without writes, in milliseconds.
  var confirmationInterval: Int64? { stalenessLimit.map { $0 / 4 } }

  /// The milliseconds by which the next confirmation is late. An outage may have lasted that long already.
  var overdue: Int64 { confirmationInterval.map { max(0, staleness - $0) } ?? 0 }

  /// Records that the state includes every entry that was acknowledged before the monotonic time `began`.
  mutating func noteConfirmed(at began: Int64) {
    // An outage that is too short to cut the hub off can still be longer than a lease.
    if contact.confirmedAt != LogContact.never, overdue > Entry.delayLimit { contact.owesResumption = true }
    contact.confirmedAt = max(contact.confirmedAt, began)
    guard contact.isCutOff, !isStale else { return }
    (contact.isCutOff, contact.hasReportedCause) = (false, false)
    // Heartbeats were rejected meanwhile.
    health.restart(at: instant.monotonic)
  }

  /// Releases every caller if the state is stale, so that clients fail over.
  ///
  /// Commands in the current batch may still be stored, so their outcome is unknown.
  mutating func cutOffIfStale() {
    guard isStale, stopped == nil else { return }
    (contact.isCutOff, contact.owesResumption) = (true, true)
    for item in queue.removeAll() {
      item.reply(.failure(answer(to: item.entry.id, by: item.entry.author, after: .notCurrent)))
    }
    for item in queue.abandonWritten() { item.reply(.failure(.outcomeUnknown("\(SwarmError.notCurrent)"))) }
    endAllWaits(.notCurrent)
  }
}
