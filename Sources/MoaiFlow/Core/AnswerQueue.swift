import MoaiCRDT

/// The answers to one agent's commands, oldest first, and by their ids.
///
/// They lie in a ring, and the newest takes the place of the oldest: for an agent who has as many as are remembered nothing is allocated or
/// moved.
struct AnswerQueue: Sendable {
  typealias Item = (id: CommandID, answer: RememberedAnswer)

  /// Who has so many gets room for all at once: what is not used of it takes no memory, and to grow would copy all, several times.
  private static let busy = 1_024

  /// `count` of them from `head` on, and on at the beginning.
  private var ring: [Item] = []
  private var head = 0
  private(set) var count = 0
  private var numbers = NumberIndex()
  /// How many commands were ever forgotten: the number of the one at `head`.
  private var forgotten = 0
  /// Commands with smaller numbers are in the last checkpoint.
  var saved = 0
  private var bytes = 0

  var isOverfull: Bool {
    count > RememberedCommands.perAgent || bytes > RememberedCommands.bytesPerAgent && count > 1
  }
  var oldest: RememberedAnswer? { count > 0 ? ring[head].answer : nil }
  /// The number that the next command gets.
  var next: Int { forgotten + count }

  /// Where the command stands that has so many before it.
  private func place(_ offset: Int) -> Int { head + offset < ring.count ? head + offset : head + offset - ring.count }

  /// Whether one of the commands is the entry at `revision`. O(log n).
  func contains(revision: Revision) -> Bool {
    let offset = (0..<count).partitioningIndex { ring[place($0)].answer.revision >= revision }
    return offset < count && ring[place(offset)].answer.revision == revision
  }

  /// Whether the last checkpoint holds one of these answers.
  func isSaved(_ answer: RememberedAnswer) -> Bool {
    saved >= next || answer.revision < ring[place(max(0, saved - forgotten))].answer.revision
  }

  subscript(id: CommandID, mark mark: UInt32) -> RememberedAnswer? {
    numbers.offset(from: forgotten, mark: mark) { ring[place($0)].id == id }.map { ring[place($0)].answer }
  }

  /// - Precondition: the id has no answer here.
  mutating func append(_ answer: consuming RememberedAnswer, id: CommandID, mark: UInt32) {
    bytes += answer.size
    numbers.insert(next, mark: mark)
    if count == ring.count, head > 0 { widen() }
    if count < ring.count { ring[place(count)] = (id, answer) } else { ring.append((id, answer)) }
    count += 1
    // The newest comes before the oldest goes.
    if count == AnswerQueue.busy { ring.reserveCapacity(RememberedCommands.perAgent + 1) }
  }

  /// Makes room between the newest and the oldest, so much that it is seldom needed.
  private mutating func widen() {
    let room = count / 4 + 1
    ring.insert(contentsOf: repeatElement((ring[head].id, .forgotten), count: room), at: head)
    head += room
  }

  /// Forgets the oldest command; returns its revision, and whether the last checkpoint of this process holds it.
  mutating func removeOldest() -> (revision: Revision, isSaved: Bool) {
    let oldest = exchange(&ring[head].answer, with: .forgotten)
    numbers.remove(forgotten, mark: ring[head].id.mark)
    bytes -= oldest.size
    head = place(1)
    count -= 1
    forgotten += 1
    // Agents come and go: one that has gone leaves nothing here.
    if count == 0 { (ring, head, numbers) = ([], 0, NumberIndex()) }
    return (oldest.revision, forgotten <= saved)
  }

  /// Removes the quoted values from the answers between two revisions, and returns the commands whose answers changed.
  mutating func redact(after start: Revision, upTo end: Revision) -> [CommandID] {
    var changed: [CommandID] = []
    let first = (0..<count).partitioningIndex { ring[place($0)].answer.revision > start }
    for offset in first..<count {
      let index = place(offset)
      guard ring[index].answer.revision <= end else { break }
      guard let redacted = ring[index].answer.redacted else { continue }
      bytes += redacted.size - ring[index].answer.size
      ring[index].answer = redacted
      changed.append(ring[index].id)
    }
    return changed
  }

  /// Takes out the matching answers up to a revision, oldest first.
  mutating func remove(upTo horizon: Revision, where matches: (RememberedAnswer) -> Bool) -> [(
    id: CommandID, remembered: RememberedAnswer, isSaved: Bool
  )] {
    func goes(_ answer: RememberedAnswer) -> Bool { answer.revision <= horizon && matches(answer) }
    let all = items(from: forgotten)
    var kept = AnswerQueue()
    // Those that come after the horizon keep their numbers.
    kept.forgotten = next - all.count { !goes($0.answer) }
    guard kept.forgotten > forgotten else { return [] }
    kept.saved = kept.forgotten
    var gone: [(id: CommandID, remembered: RememberedAnswer, isSaved: Bool)] = []
    for (number, (id, answer)) in zip(forgotten..., all) {
      if goes(answer) {
        gone.append((id, answer, number < saved))
      } else {
        kept.append(answer, id: id, mark: id.mark)
        if number < saved { kept.saved = kept.next }
      }
    }
    self = kept
    return gone
  }

  /// The commands numbered `start` and later.
  func items(from start: Int) -> [Item] { (max(0, start - forgotten)..<count).map { ring[place($0)] } }
}

extension CommandID {
  /// By which an ``AnswerQueue`` finds it. It differs from process to process, so that nobody can choose ids that have the same.
  var mark: UInt32 { UInt32(truncatingIfNeeded: hashValue) }
}

/// The numbers of the commands in a queue by their marks; linear probing.
///
/// A bucket has all that a search, a removal and growing need. So each waits for memory once, where a dictionary does three times.
private struct NumberIndex: Sendable {
  private struct Bucket {
    /// With its highest bit set; 0: the bucket is empty.
    var mark: UInt32 = 0
    /// The lowest bits, which are enough for what a queue holds at once.
    var number: UInt32 = 0

    init() {}

    init(_ number: Int, mark: UInt32) {
      (self.mark, self.number) = (mark | 1 << 31, UInt32(truncatingIfNeeded: number))
    }
  }

  private var buckets: [Bucket] = []
  private var count = 0

  private var mask: Int { buckets.count - 1 }

  /// How far behind `first` the number stands that has the mark and `isWanted`.
  func offset(from first: Int, mark: UInt32, isWanted: (_ offset: Int) -> Bool) -> Int? {
    guard count > 0 else { return nil }
    let start = Bucket(first, mark: mark)
    var index = Int(start.mark) & mask
    while buckets[index].mark != 0 {
      let offset = Int(buckets[index].number &- start.number)
      if buckets[index].mark == start.mark, isWanted(offset) { return offset }
      index = (index + 1) & mask
    }
    return nil
  }

  mutating func insert(_ number: Int, mark: UInt32) {
    count += 1
    if count * 4 > buckets.count * 3 {
      let size = max(4, buckets.count * 2)
      for old in exchange(&buckets, with: Array(repeating: Bucket(), count: size)) where old.mark != 0 { link(old) }
    }
    link(Bucket(number, mark: mark))
  }

  private mutating func link(_ bucket: Bucket) {
    var index = Int(bucket.mark) & mask
    while buckets[index].mark != 0 { index = (index + 1) & mask }
    buckets[index] = bucket
  }

  /// Empties its bucket, and moves up those behind it that would no longer be found.
  mutating func remove(_ number: Int, mark: UInt32) {
    let gone = Bucket(number, mark: mark)
    var hole = Int(gone.mark) & mask
    while buckets[hole].number != gone.number { hole = (hole + 1) & mask }
    var index = (hole + 1) & mask
    while buckets[index].mark != 0 {
      if (index - Int(buckets[index].mark)) & mask >= (index - hole) & mask {
        buckets[hole] = buckets[index]
        hole = index
      }
      index = (index + 1) & mask
    }
    buckets[hole] = Bucket()
    count -= 1
  }
}
