import Logging
import MoaiFlow
import Synchronization

/// Tracks whether a hub's tokens and list of swarms are current. Each swarm tracks its own journal.
final class ClusterContact: Sendable {
  /// How long tokens are trusted while a swarm confirms that the hub is on the majority's side. The stream that holds
  /// the tokens is then electing a leader, and no token can be revoked until it has one.
  private static let electionLimit = Duration.seconds(20)

  private let notes: any SharedNotes
  private let limit: Duration
  private let logger: Logger
  /// When the latest successful confirmation began.
  private let confirmedAt = Mutex(ContinuousClock.now)
  private let wasServing = Atomic(true)

  init(_ notes: any SharedNotes, limit: Duration, logger: Logger) {
    (self.notes, self.limit, self.logger) = (notes, limit, logger)
  }

  /// The time since the last confirmation.
  var staleness: Duration { .now - confirmedAt.withLock { $0 } }

  var isCurrent: Bool { staleness <= limit }

  /// Whether the tokens are current enough for a request to a swarm that is current itself.
  var allowsTokens: Bool { staleness <= max(limit, ClusterContact.electionLimit) }

  /// Fails unless the servers that respond are in contact with a majority.
  func confirm() async throws(JournalError) { try await notes.confirmContact() }

  /// Records that the tokens were read after a confirmation that began at `began`.
  func noteConfirmed(at began: ContinuousClock.Instant) { confirmedAt.withLock { $0 = max($0, began) } }

  /// Logs when the hub stops or resumes serving.
  func report(isServing: Bool) {
    guard wasServing.exchange(isServing, ordering: .relaxed) != isServing else { return }
    if isServing {
      logger.notice("the hub is current again, and serves requests")
    } else {
      logger.error("the hub cannot reach a majority of the NATS servers, and responds with 503 until it can")
    }
  }
}
