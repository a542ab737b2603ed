/// Commands on their way into the journal, and those that it has in hand.
struct CommandQueue: Sendable {
  struct Item: Sendable {
    let entry: Entry
    let payload: [UInt8]
    /// Whether the caller is to see what the entry left.
    let readsBack: Bool
    /// Told once, when the entry is applied or it is certain that it will not be.
    let reply: @Sendable (Result<Aftermath, SwarmError>) -> Void

    /// Whether to apply it may take so long that others had better not wait for it.
    var isLarge: Bool { payload.count > CommandQueue.large }
  }

  /// What a caller is to be told.
  struct Answer: Sendable {
    let item: Item
    let aftermath: Aftermath

    func tell() { item.reply(.success(aftermath)) }
  }

  /// Bytes of a command above which others may pass it: 200 keys of 100 bytes, 2 ms of work.
  static let large = 32 << 10
  /// Bytes of such commands in one batch, unless one alone has more. Raising it makes everybody else wait longer, some 10 ms for
  /// 128 KiB; lowering it means more commits for those who write much.
  static let largeTogether = 256 << 10

  /// Those that wait for the next batch.
  private(set) var pending: [Item] = []
  private(set) var bytes = 0
  /// How many of them are large.
  private var largeCount = 0
  /// The batch that the journal has in hand, without those whose entries are applied.
  private(set) var written: ArraySlice<Item> = []

  /// Who waits for an answer.
  var authors: Set<AgentID> { Set((written + pending).map(\.entry.author)) }

  mutating func append(_ item: Item) {
    pending.append(item)
    bytes += item.payload.count
    largeCount += item.isLarge ? 1 : 0
  }

  /// Puts items before all others.
  mutating func prepend(_ items: some Collection<Item>) {
    pending.insert(contentsOf: items, at: 0)
    bytes += items.reduce(0) { $0 + $1.payload.count }
    largeCount += items.count { $0.isLarge }
  }

  mutating func removeAll() -> [Item] {
    defer { (pending, bytes, largeCount) = ([], 0, 0) }
    return pending
  }

  /// Hands the first ones to the journal, at least one. Large ones let the others pass.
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

  /// Puts the large ones behind the others, and leaves those for the next batch that are too many. An agent's commands stay in their order.
  ///
  /// - Parameter bytes: what the large ones may have together, unless one alone has more.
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

  /// The item of the batch whose entry is being applied; nil: it is not of the batch. The journal keeps the order of a batch, so
  /// only the first one can be it.
  mutating func takeWritten(_ entry: Entry) -> Item? {
    guard let first = written.first, first.entry.id == entry.id, first.entry.author == entry.author,
      first.entry.requestHash == entry.requestHash
    else { return nil }
    return written.removeFirst()
  }

  /// Those of the batch that were not applied: the journal does not have them in hand any more.
  mutating func takeRest() -> ArraySlice<Item> {
    defer { written = [] }
    return written
  }
}

/// Commands whose append failed in a way that leaves its outcome open, while the journal cannot tell either.
///
/// Each may be found in the journal later, so none of them may be called refused, however often it is sent again.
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
