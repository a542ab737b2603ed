import GRDB
import MoaiFlow

/// The rows of the table `run`: what the newest checkpoint changed, in one piece each, not yet among the records.
///
/// So a checkpoint costs appends the time for one row, wherever in the file its records belong. Once there are many runs, the sum of them
/// is put among the records, bit by bit and with appends in between. At every moment the newest checkpoint is what the records say, and
/// over it the runs, the newest last. Its head says which runs there are, so that none can be missing.
enum RunRows {
  /// When runs are put among the records. With twice as many, 64 writers make 5 % more among 100,000 keys, since each page that is
  /// written gets more of them; and whoever opens a swarm has more to lay over the records.
  static let most = (runs: 64, bytes: 32 << 20)
  /// What one transaction writes: a checkpoint that changed more has several runs. With what SQLite then moves from its log into the file,
  /// appends wait for up to 23 ms; with twice as much, for up to 26.
  static let largestRun = 512 << 10
  /// What is larger goes among the records at once, and appends wait for it. Who opens the swarm has to hold it beside the swarm itself.
  static let largest = 1 << 30
  /// Runs whose sum is put there together; one run may be more. It is held in memory meanwhile, and closing the file waits for it.
  static let largestSum = 32 << 20
  /// What is put there while appends wait: 1 ms of work, whether the records lie on a page each or beside each other.
  static let largestBit = (places: 64, records: 256, bytes: 1 << 20)
  /// The same in records while the file is being closed: 0.1 s of work. In small ones 32 MiB would take 4 s.
  static let largestLastBit = 10_000

  /// Runs by their numbers in the swarm, of which none is given twice.
  struct Numbers: Sendable, Equatable {
    var first: Int64 = 1
    var last: Int64 = 0

    var isEmpty: Bool { first > last }
    var count: Int { Int(last - first + 1) }
  }

  /// At least one. Nil: they would be too large.
  static func runs(of update: CheckpointUpdate) -> [[UInt8]]? {
    var bytes = 0
    for record in update.upserted { bytes += record.bytes.count + record.position.id.count }
    for position in update.removed { bytes += position.id.count }
    guard bytes <= largest else { return nil }
    var runs: [[UInt8]] = []
    var left = RecordRun.changes(update)[...]
    repeat {
      let (run, count) = RecordRun.part(of: left, limit: largestRun)
      runs.append(run)
      left = left.dropFirst(count)
    } while !left.isEmpty
    return runs
  }

  /// The first ones, as many as are put among the records at once.
  static func bit(of changes: ArraySlice<RecordChange>) -> ArraySlice<RecordChange> {
    var (places, bytes) = (0, 0)
    var end = changes.startIndex
    while end < changes.endIndex, end - changes.startIndex < largestBit.records, bytes <= largestBit.bytes {
      places += RecordRows.isBesideLast(end, in: changes) ? 0 : 1
      guard places <= largestBit.places else { break }
      bytes += changes[end].bytes?.count ?? 0
      end += 1
    }
    return changes[..<end]
  }

  static func insert(_ run: [UInt8], as number: Int64, of swarm: SwarmRow, in db: Database) throws {
    // A crash may have left one there that no head names.
    try RawStatement(db, "INSERT OR REPLACE INTO run (place, checksum, bytes) VALUES (?, ?, ?)").run {
      let place = Place.of(swarm: swarm.id, revision: number)
      try $0.bind(place, at: 1)
      try $0.bind(checksum(of: run, at: place), at: 2)
      try $0.bind(run, at: 3)
    }
  }

  /// Whether some of these runs should be put among the records.
  static func areMany(_ numbers: Numbers, of swarm: SwarmRow, in db: Database) throws -> Bool {
    guard numbers.count < most.runs else { return true }
    return try count(numbers, of: swarm, upTo: most.bytes, in: db).bytes >= most.bytes
  }

  /// Those that are put among the records first.
  static func oldest(of numbers: Numbers, of swarm: SwarmRow, in db: Database) throws -> Numbers {
    let count = try count(numbers, of: swarm, upTo: largestSum, in: db).runs
    return Numbers(first: numbers.first, last: min(numbers.last, numbers.first + Int64(count) - 1))
  }

  /// Counts the oldest runs until they have so many bytes.
  private static func count(
    _ numbers: Numbers, of swarm: SwarmRow, upTo limit: Int, in db: Database
  ) throws -> (runs: Int, bytes: Int) {
    var (runs, bytes) = (0, 0)
    try RawStatement(db, "SELECT length(bytes) FROM run WHERE place BETWEEN ? AND ? ORDER BY place").query {
      try bind(numbers, of: swarm, to: $0)
    } row: { row in
      runs += 1
      bytes += Int(row.int64(0))
      return bytes < limit
    }
    return (runs, bytes)
  }

  /// The sum of all runs, in the order of the records.
  ///
  /// - Throws: `.damaged` naming `path`.
  static func changes(_ numbers: Numbers, of swarm: SwarmRow, path: String, in db: Database) throws -> [RecordChange] {
    let damage = JournalError.damaged("\(path): a checkpoint of swarm \"\(swarm.name)\" does not match its checksum")
    var all: [RecordChange] = []
    var count = 0
    try RawStatement(db, "SELECT place, checksum, bytes FROM run WHERE place BETWEEN ? AND ? ORDER BY place").query {
      try bind(numbers, of: swarm, to: $0)
    } row: { row in
      let bytes = row.bytes(2)
      guard row.int64(1) == checksum(of: bytes, at: row.int64(0)), let changes = try? RecordRun.changes(in: bytes)
      else { throw damage }
      all += changes
      count += 1
      return true
    }
    guard count == numbers.count else { throw damage }
    return RecordRun.sum(all)
  }

  /// Puts some changes among the records; runs inside the caller's transaction.
  ///
  /// - Parameter numbers: the runs whose sum they are of.
  /// - Returns: false if these runs are not there any more, and nothing is left to do.
  static func settle(
    _ changes: ArraySlice<RecordChange>, of numbers: Numbers, _ swarm: SwarmRow, path: String, in db: Database
  ) throws -> Bool {
    let heads = try CheckpointRows.heads(of: swarm, path: path, in: db)
    guard let newest = heads.last, newest.runs.begin(with: numbers) else { return false }
    try RecordRows.apply(
      changes, at: newest.header.revision, of: swarm, below: heads.dropLast().last?.header.revision, in: db)
    return true
  }

  /// Takes runs whose sum is among the records off the newest checkpoint. What is left of them is removed one by one (``removeOne``).
  static func release(_ numbers: Numbers, of swarm: SwarmRow, path: String, in db: Database) throws {
    guard var newest = try CheckpointRows.heads(of: swarm, path: path, in: db).last, newest.runs.begin(with: numbers)
    else { return }
    newest.runs.first = numbers.last + 1
    try CheckpointRows.replace(newest, of: swarm, in: db)
  }

  /// Removes the oldest run if no checkpoint needs it. To free its pages takes about 1 ms.
  ///
  /// - Returns: whether there may be more.
  static func removeOne(of swarm: SwarmRow, path: String, in db: Database) throws -> Bool {
    let first = try CheckpointRows.heads(of: swarm, path: path, in: db).last?.runs.first
    return try removeOne(ofSwarm: swarm.id, before: first ?? Place.largestRevision, in: db)
  }

  /// Removes the oldest run of a swarm before a number.
  static func removeOne(ofSwarm swarm: Int64, before number: Int64, in db: Database) throws -> Bool {
    try db.execute(
      sql: "DELETE FROM run WHERE place = (SELECT min(place) FROM run WHERE place >= ? AND place < ?)",
      arguments: [Place.of(swarm: swarm, revision: 0), Place.of(swarm: swarm, revision: number)])
    return db.changesCount > 0
  }

  /// Removes the pieces of unfinished checkpoints from a backup, which has no other writer.
  static func removeUnnamed(path: String, in db: Database) throws {
    let swarms = try String.fetchAll(
      db,
      sql: """
        SELECT name FROM swarm WHERE EXISTS (
          SELECT 1 FROM run WHERE place <= (swarm.id << 40 | ?) AND place > (
            SELECT swarm.id << 40 | coalesce(max(lastRun), 0) FROM checkpoint WHERE checkpoint.swarm = swarm.id))
        """, arguments: [Place.largestRevision])
    for name in swarms {
      // Where anything is damaged, all stays as it is.
      guard let swarm = try? SwarmRows.find(SwarmName(name), path: path, in: db),
        (try? CheckpointRows.kept(of: swarm, path: path, in: db)) != nil,
        let last = try? CheckpointRows.runs(of: swarm, path: path, in: db).last
      else { continue }
      try remove(after: last, of: swarm, in: db)
    }
  }

  /// Removes the pieces of an interrupted checkpoint. Erasure always needs a later checkpoint, so each save calls this.
  static func remove(after last: Int64, of swarm: SwarmRow, in db: Database) throws {
    try RawStatement(db, "DELETE FROM run WHERE place BETWEEN ? AND ?").run {
      try bind(Numbers(first: last + 1, last: Place.largestRevision), of: swarm, to: $0)
    }
  }

  /// For a swarm whose newest checkpoint is dropped.
  static func removeAll(ofSwarm swarm: Int64, in db: Database) throws {
    try RawStatement(db, "DELETE FROM run WHERE place BETWEEN ? AND ?").run {
      try $0.bind(Place.of(swarm: swarm, revision: 0), at: 1)
      try $0.bind(Place.of(swarm: swarm, revision: Place.largestRevision), at: 2)
    }
  }

  private static func bind(_ numbers: Numbers, of swarm: SwarmRow, to statement: borrowing RawStatement) throws {
    try statement.bind(Place.of(swarm: swarm.id, revision: numbers.first), at: 1)
    try statement.bind(Place.of(swarm: swarm.id, revision: numbers.last), at: 2)
  }

  /// A run ends with a hash of what it says.
  private static func checksum(of run: [UInt8], at place: Int64) -> Int64 {
    var hash = StableHash(seed: UInt64(bitPattern: place))
    hash.combine(bytes: Array(run.suffix(8)))
    return Int64(bitPattern: hash.finalize())
  }
}

extension RunRows.Numbers {
  /// Newer ones may have come.
  fileprivate func begin(with others: Self) -> Bool { !others.isEmpty && first == others.first && last >= others.last }
}
