import Logging
import MoaiCRDT
import MoaiFlow
import Synchronization

/// Whether what is written reaches the disk, as the last attempts showed.
///
/// A value: it is told what became of each attempt and when, and says what is news.
struct StorageHealth {
  struct Trouble: Equatable {
    /// The code that writers are refused with.
    let code: String
    /// For people who may not know where the hub keeps its files.
    let detail: String
    /// Milliseconds since 1970.
    let since: Int64

    var json: StateValue {
      var fields = WireFields()
      fields.add("code", text: code)
      fields.add("detail", text: detail)
      fields.add("since", text: Timestamp(milliseconds: since).rfc3339)
      return fields.json
    }
  }

  enum News: Equatable {
    case began(JournalError)
    case ended(milliseconds: Int64)
  }

  /// How long the same trouble is not told again. On a disk that has a little room left small writes succeed between large ones
  /// that fail, and each would be news.
  static let silence: Int64 = 60_000

  /// How long servers that keep the swarms may say nothing; as long as a write tries.
  static let patience: Int64 = 20_000

  /// How long nothing may have been refused for want of room until that counts as over. On a full disk small writes may still succeed.
  static let relief: Int64 = 60_000

  /// Disks give out room in blocks: where an entry of some bytes fits, another one does.
  private static let block = 4_096

  /// Whether the swarms are on servers, and not on this machine's disk.
  let isOnServers: Bool
  private(set) var trouble: Trouble?
  /// For how many blocks there was no room, and when that was last seen; nil: the trouble is another one.
  private var shortage: (blocks: Int, at: Int64)?
  /// Since when they say nothing.
  private var silentSince: Int64?
  /// The codes that the log has of the present trouble, and when it last got each.
  private var told: Set<String> = []
  private var toldAt: [String: Int64] = [:]

  init(isOnServers: Bool = false) { self.isOnServers = isOnServers }

  /// What became of a question to the servers, which a hub asks all the time: else nobody would know of a fault before the next write.
  ///
  /// - Parameter error: a `JournalError` if they have not answered. If writes still fail although they have, the next one shows it.
  mutating func noteAnswer(_ error: (any Error)?, askedAt: Int64, at now: Int64) -> News? {
    let error = error as? JournalError
    let since = silentSince ?? askedAt
    silentSince = error == nil ? nil : since
    return now - since >= StorageHealth.patience ? note(error, bytes: .max, since: since, at: now) : nil
  }

  /// - Parameters:
  ///   - error: nil after a success.
  ///   - bytes: what was written, or was to be.
  ///   - since: when the trouble began, if that was earlier; nil: now.
  mutating func note(_ error: JournalError?, bytes: Int, since: Int64? = nil, at now: Int64) -> News? {
    let blocks = bytes / StorageHealth.block
    guard let error else {
      if let shortage, blocks < shortage.blocks { return look(at: now) }
      return end(at: now)
    }
    if case .full = error {
      shortage = (max(blocks, shortage?.blocks ?? 0), now)
    } else {
      shortage = nil
    }
    let code = Problem(error).code
    trouble = Trouble(code: code, detail: detail(of: error), since: min(trouble?.since ?? now, since ?? now))
    if told.contains(code) { return nil }
    if let last = toldAt[code], now - last < StorageHealth.silence { return nil }
    told.insert(code)
    toldAt[code] = now
    return .began(error)
  }

  /// Lets time pass: whoever was refused for want of room may not try again.
  mutating func look(at now: Int64) -> News? {
    guard let shortage, now - shortage.at >= StorageHealth.relief else { return nil }
    return end(at: now)
  }

  private mutating func end(at now: Int64) -> News? {
    defer { (trouble, shortage, told) = (nil, nil, []) }
    return trouble.flatMap { told.isEmpty ? nil : .ended(milliseconds: max(0, now - $0.since)) }
  }

  private func detail(of error: JournalError) -> String {
    switch error {
    case .full: "too little space is left: small writes may succeed, larger ones are refused; reads still work"
    case .readOnly: "the disk cannot be written; reads still work"
    default:
      isOnServers
        ? """
        the NATS servers are not accepting writes: a majority must be running, accept this hub's credentials and \
        have free disk space; see the hub's log for the cause
        """
        : "writes to disk are failing, but reads still work; see the hub's log for the cause"
    }
  }
}

/// The same for all swarms of a hub, which share a store; its news go to the log.
final class StorageWatch: Sendable {
  private let health: Mutex<StorageHealth>
  private let logger: Logger

  init(isOnServers: Bool, logger: Logger) {
    health = Mutex(StorageHealth(isOnServers: isOnServers))
    self.logger = logger
  }

  var trouble: StorageHealth.Trouble? { health.withLock { $0.trouble } }

  func note(_ error: JournalError?, bytes: Int, at now: Int64) {
    tell(health.withLock { $0.note(error, bytes: bytes, at: now) })
  }

  /// Asked now and then, since nobody may write.
  func look(at now: Int64) { tell(health.withLock { $0.look(at: now) }) }

  func noteAnswer(_ error: (any Error)?, askedAt: Int64, at now: Int64) {
    tell(health.withLock { $0.noteAnswer(error, askedAt: askedAt, at: now) })
  }

  private func tell(_ news: StorageHealth.News?) {
    switch news {
    case .began(let error):
      logger.error(
        "writes are failing, and the hub keeps trying to write",
        metadata: ["error": "\(error)"])
    case .ended(let milliseconds):
      logger.notice("writes succeed again", metadata: ["after_ms": "\(milliseconds)"])
    case nil: break
    }
  }
}
