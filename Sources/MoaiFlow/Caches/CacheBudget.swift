import Synchronization

/// One limit on the memory of many caches, which share no entries.
///
/// Over the limit, the largest caches lose their oldest entries. A busy swarm therefore does not empty the small caches
/// of the others. All sizes are estimates, because the versions of a document share their unchanged parts.
package final class CacheBudget: Sendable {
  protocol Member: AnyObject, Sendable {
    var bytes: Int { get }
    func startGeneration()
    func removeIdle(now: Int64)
  }

  private struct WeakMember: Sendable {
    weak var cache: (any Member)?
  }

  /// The budget of the swarms that no hub serves. A higher limit lets more bases of documents skip the journal.
  package static let shared = CacheBudget(bytes: 128 << 20)

  /// Two rounds halve the largest cache, so only concurrent stores can use up so many.
  private static let evictionRounds = 128

  let limit: Int
  private let usedBytes = Atomic(0)
  /// Only the caches that have entries. A cache takes this lock inside its own, so never call a cache under it.
  private let members = Mutex<[ObjectIdentifier: WeakMember]>([:])
  /// Makes other writers wait for an eviction instead of repeating it.
  private let eviction = Mutex(())

  package init(bytes: Int) { limit = bytes }

  /// The size of all entries.
  package var bytes: Int { usedBytes.load(ordering: .relaxed) }

  /// Frees all but a fraction of the limit. The smallest caches stay, such as the notes on what agents have read.
  package func shrink(by divisor: Int) { shrink(to: limit / divisor) }

  /// Drops the entries that have been unused for their cache's lifetime. Call it about once a second.
  ///
  /// - Parameter now: a monotonic time in milliseconds.
  package func removeIdle(now: Int64) {
    for cache in caches { cache.removeIdle(now: now) }
  }

  private var caches: [any Member] { members.withLock { $0 }.values.compactMap(\.cache) }

  // MARK: For caches

  func add(_ cache: any Member) { members.withLock { $0[ObjectIdentifier(cache)] = WeakMember(cache: cache) } }

  func remove(_ cache: ObjectIdentifier) { members.withLock { $0[cache] = nil } }

  func charge(_ bytes: Int) { usedBytes.add(bytes, ordering: .relaxed) }

  /// Evicts down to three quarters of the limit, so that one pass over the caches pays for many stores.
  func enforceLimit(adding cost: Int = 0) {
    if bytes + cost > limit { shrink(to: limit / 4 * 3 - cost) }
  }

  private func shrink(to target: Int) {
    eviction.withLock { _ in
      for _ in 0..<CacheBudget.evictionRounds where bytes > target {
        let sizes = caches.map { (cache: $0, bytes: $0.bytes) }.sorted { $0.bytes > $1.bytes }
        for size in sizes where size.bytes > sizes[0].bytes / 2 && bytes > target { size.cache.startGeneration() }
      }
    }
  }
}
