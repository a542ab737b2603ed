/// The group commit queue: commands that wait for a batch, and the batch that is being appended.
///
/// Each agent's commands stay in order, but small commands may overtake another agent's large ones. The caller must
/// empty ``written`` with ``takeWritten(_:)`` and ``takeRest()`` before it takes the next batch.
struct CommandQueue: Sendable {
  struct Item: Sendable {
    let entry: Entry
    let payload: [UInt8]
    /// Whether the reply includes the state that the entry produced.
    let readsBack: Bool
    /// Called once, when the entry has been applied or its append has failed.
    let reply: @Sendable (Result<Aftermath, SwarmError>) -> Void

    /// Whether applying it takes long enough that other commands should not wait for it.
    var isLarge: Bool { payload.count > CommandQueue.large }
  }

  /// A reply that has not been delivered yet.
  struct Answer: Sendable {
    let item: Item
    let aftermath: Aftermath

    func tell() { item.reply(.success(aftermath)) }
  }

  /// The size in bytes above which a command may be overtaken: 200 keys of 100 bytes, or 2 ms of work.
  static let large = 32 << 10
  /// The total bytes of large commands in a batch, unless a single one is larger. Raising it delays other writers by
  /// about 10 ms per 128 KiB. Lowering it costs heavy writers more commits.
  static let largeTogether = 256 << 10

  private(set) var pending: [Item] = []
  private(set) var bytes = 0
  /// The number of large commands in ``pending``.
  private var largeCount = 0
  /// The commands of the current batch that have not been applied yet.
  private(set) var written: ArraySlice<Item> = []

  /// Whether the pending commands will be appended in their present order.
  var keepsOrder: Bool { largeCount == 0 }

  /// The agents that are waiting for a reply.
  var authors: Set<AgentID> { Set((written + pending).map(\.entry.author)) }

  mutating func append(_ item: Item) {
    pending.append(item)
    bytes += item.payload.count
    largeCount += item.isLarge ? 1 : 0
  }

  mutating func prepend(_ items: some Collection<Item>) {
    pending.insert(contentsOf: items, at: 0)
    bytes += items.reduce(0) { $0 + $1.payload.count }
    largeCount += items.count { $0.isLarge }
  }

  mutating func removeAll() -> [Item] {
    defer { (pending, bytes, largeCount) = ([], 0, 0) }
    return pending
  }

  /// Starts the next batch. It has at least one command if any is pending.
  mutating func takeBatch(entryLimit: Int, byteLimit: Int) -> [Item] {
    var count = 0
    var size = 0
    while count < pending.count, count < entryLimit {
      size += pending[count].isLarge ? 0 : pending[count].payload.count
      if size > byteLimit, count > 0 { break }
      count += 1
    }
    let (batch, rest) =
      largeCount == 0
      ? (Array(pending[..<count]), [])
      : CommandQueue.divide(pending[..<count], room: min(CommandQueue.largeTogether, byteLimit))
    pending.replaceSubrange(..<count, with: rest)
    for item in batch {
      bytes -= item.payload.count
      largeCount -= item.isLarge ? 1 : 0
    }
    written = batch[...]
    return batch
  }

  /// Moves large commands after small ones and defers the excess to the next batch, keeping each agent's order.
  ///
  /// - Parameter bytes: the total size allowed for large commands, unless a single one is larger.
  private static func divide(_ items: ArraySlice<Item>, room bytes: Int) -> (batch: [Item], rest: [Item]) {
    var (small, large, rest): ([Item], [Item], [Item]) = ([], [], [])
    var (behind, left): (Set<AgentID>, Set<AgentID>) = ([], [])
    var room = bytes
    for item in items {
      let author = item.entry.author
      if left.contains(author) || item.isLarge && !large.isEmpty && item.payload.count > room {
        left.insert(author)
        rest.append(item)
      } else if item.isLarge || behind.contains(author) {
        behind.insert(author)
        large.append(item)
        room -= item.payload.count
      } else {
        small.append(item)
      }
    }
    return (small + large, rest)
  }

  /// Removes the item for an entry that is being applied, or returns nil if the entry is not from this batch. The
  /// journal preserves a batch's order, so only the first item can match.
  mutating func takeWritten(_ entry: Entry) -> Item? {
    guard let first = written.first, first.entry.id == entry.id, first.entry.author == entry.author,
      first.entry.requestHash == entry.requestHash
    else { return nil }
    return written.removeFirst()
  }

  /// Takes over the replies of the current batch, which continues without them.
  mutating func abandonWritten() -> [Item] {
    let abandoned = Array(written)
    written = abandoned.map { Item(entry: $0.entry, payload: $0.payload, readsBack: $0.readsBack) { _ in } }[...]
    return abandoned
  }

  /// Ends the batch and returns the commands that were not applied.
  mutating func takeRest() -> ArraySlice<Item> {
    defer { written = [] }
    return written
  }
}

/// The commands of an append that may or may not have been stored, while the journal cannot be read to find out.
///
/// Any of them may still appear in the journal, so their retries must never be reported as refused.
struct UncertainAppend: Sendable {
  private struct Name: Hashable {
    let author: AgentID
    let id: CommandID
  }

  private let commands: Set<Name>
  let cause: String

  init(_ entries: some Sequence<Entry>, cause: String) {
    commands = Set(entries.map { Name(author: $0.author, id: $0.id) })
    self.cause = cause
  }

  func covers(_ id: CommandID, by author: AgentID) -> Bool { commands.contains(Name(author: author, id: id)) }
}
