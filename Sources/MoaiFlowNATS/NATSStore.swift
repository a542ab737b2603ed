import CNats
public import MoaiFlow
import MoaiFlowCluster

/// Journals on NATS JetStream, which several hubs write at once, and which outlive each of them.
public enum NATSStore {
  /// Whether libnats is installed.
  public static var isAvailable: Bool {
    var problem: UnsafePointer<CChar>?
    return moai_nats_load(&problem) != nil
  }

  /// Connects to the servers; the streams are made where they are missing.
  ///
  /// - Parameters:
  ///   - options: the servers and their credentials.
  ///   - warn: receives warnings for the operator, such as clock skew, at once and then each minute while they apply.
  /// - Throws: `.failed` with the reason, for example where libnats is not installed or no server answers.
  public static func open(
    _ options: NATSOptions, warn: @escaping @Sendable (String) -> Void = { _ in }
  ) async throws(JournalError) -> any JournalStore {
    let store = ClusterStore(try await NATSBlobs(options, warn: warn))
    do throws(JournalError) {
      // As a new data folder does, a new account begins with one swarm. Servers that begin may take it and not say so.
      for attempt in 1...3 where options.makesSwarms {
        guard try await store.swarms().isEmpty else { break }
        do { _ = try await store.create(.default) } catch .alreadyExists {} catch .uncertain where attempt < 3 {}
      }
    } catch {
      let isReachable = (try? await store.confirmContact()) != nil
      try? await store.close()
      throw isReachable ? error : .natsUnavailable("\(error)")
    }
    // Nobody waits for it; what is left is found by the next opening.
    Task { try? await store.finishDeletions() }
    return store
  }
}

extension JournalError {
  private static let unavailablePrefix = "NATS is unavailable: "

  static func natsUnavailable(_ reason: String) -> JournalError { .failed(unavailablePrefix + reason) }

  /// Whether ``NATSStore/open(_:warn:)`` failed only because too few servers are running, and may succeed later.
  package var isNATSUnavailable: Bool {
    if case .failed(let reason) = self { reason.hasPrefix(JournalError.unavailablePrefix) } else { false }
  }
}
