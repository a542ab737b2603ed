import MoaiCRDT
import MoaiFlow
import Synchronization

/// Follows a log to its end, counts the revisions of what is in it, and remembers the newest frames.
actor FrameTail {
  /// One frame in its place.
  struct Taken: Sendable {
    /// Where it begins.
    let start: FramePlace
    let frame: Frame
    let time: Int64

    var end: FramePlace {
      FramePlace(sequence: start.sequence + 1, revision: start.revision + Revision(frame.entries.count))
    }

    var entries: [Item] {
      zip((start.revision + 1)..., frame.entries).map { revision, entry in
        Item(
          entry: JournalEntry(revision: revision, appendedAt: entry.time ?? time, payload: entry.payload),
          isDamaged: entry.isDamaged)
      }
    }
  }

  struct Item: Sendable {
    let entry: JournalEntry
    let isDamaged: Bool
  }

  /// A frame that this process has appended, what it takes in the log, and when it was stored.
  struct Own: Sendable {
    let frame: Frame
    let size: Int
    let time: Int64
  }

  /// Bytes of frames that stay in memory, for readers that are nearly at the end.
  private static let recentBytes = 16 << 20
  /// How long a log may be silent before it is asked whether there is something new, in milliseconds.
  private static let silence = 1_000
  /// Frames between two places that are remembered.
  private static let markEvery: UInt64 = 256
  /// The pause before a caller checks another caller's fetch again, or repeats an empty one.
  private static let pollInterval = Duration.milliseconds(5)

  private let store: any BlobStore
  private let swarm: SwarmName
  private let epoch: Epoch
  private let stallLimit: Duration
  /// Rings whenever there is something new, and when nothing more will come.
  nonisolated let bell = Bell()
  nonisolated let isOver = Atomic(false)

  private let reached: Mutex<FramePlace>
  /// Up to where everything was taken.
  nonisolated var place: FramePlace { reached.withLock { $0 } }
  fileprivate var recent: [Taken] = []
  private var bytes = 0
  /// Places between frames, ascending.
  private var marks: [FramePlace]
  private var pageSize = PageSize()
  /// Whether a caller is fetching the frames after ``place``. The others wait for that page.
  private var isFetching = false
  /// The number of fetches that have started. It distinguishes a fetch from the next one.
  private var fetchCount = 0
  /// Where the last reader of old entries stopped.
  private var lastRead: FramePlace?
  /// Why nothing further can be counted.
  private var failure: JournalError? {
    didSet {
      isOver.store(failure != nil, ordering: .releasing)
      bell.ring()
      if failure != nil { release { _ in true } }
    }
  }
  private var following: [Task<Void, Never>] = []
  private var whenGone: @Sendable () -> Void = {}
  private var hasHeard = false
  /// Whether the bell rings soon for frames of this process.
  private var willRing = false
  /// Whether frames come by themselves.
  private var isHearing = false
  /// Who waits for frames that are on their way.
  private var expecting: [Expectation] = []
  /// Whether a task looks after them: one for all, since each would wake a thread for itself.
  private var isWatching = false
  /// How much later those who wait are woken by this process's own frames, in milliseconds. The swarm that wrote them has them already.
  /// Lowering it costs a single writer time: each ring wakes three threads.
  private static let ringingDelay = 50
  /// For how long a frame may be on its way before it is asked for, in milliseconds.
  private static let delivery = 50

  private struct Expectation {
    let sequence: UInt64
    let since: ContinuousClock.Instant
    let waiter: CheckedContinuation<Void, Never>
  }

  /// - Parameters:
  ///   - marks: Known places, in ascending order. The tail starts at the last one.
  ///   - stallLimit: How long a read retries while the storage backend returns no frames.
  init(
    _ store: any BlobStore, _ swarm: SwarmName, _ epoch: Epoch, marks: [FramePlace],
    stallLimit: Duration = .seconds(10)
  ) {
    self.store = store
    self.swarm = swarm
    self.epoch = epoch
    self.marks = marks
    self.stallLimit = stallLimit
    reached = Mutex(marks.last ?? FramePlace())
  }

  /// - Parameter whenGone: is called when the swarm turns out to be deleted, whoever did it.
  func follow(whenGone: @escaping @Sendable () -> Void) {
    guard following.isEmpty, failure == nil else { return }
    self.whenGone = whenGone
    following.append(
      Task { [weak self, store, epoch] in
        while !Task.isCancelled {
          if let arrivals = try? await store.arrivals(in: epoch) {
            await self?.look()
            await self?.noteHearing(true)
            for await blob in arrivals { await self?.hear(blob) }
            await self?.noteHearing(false)
          }
          // The way to the engine is lost, or was never there.
          try? await Task.sleep(for: .milliseconds(FrameTail.silence))
        }
      })
    following.append(
      Task { [weak self] in
        while !Task.isCancelled {
          try? await Task.sleep(for: .milliseconds(FrameTail.silence))
          await self?.lookIfSilent()
        }
      })
  }

  /// Nothing more will come, for this reason.
  func stop(_ reason: JournalError) {
    for task in following { task.cancel() }
    failure = reason
  }

  private func lookIfSilent() async {
    if !hasHeard { await look() }
    hasHeard = false
  }

  private func noteHearing(_ isSo: Bool) { isHearing = isSo }

  /// A frame that is stored, once everything before it has come.
  ///
  /// - Parameter own: the frame itself, where its writer knows all of it. Then it does not come by itself.
  func frame(at sequence: UInt64, own: Own?) async throws(JournalError) -> Taken? {
    if let own {
      hasHeard = true
      await expect(sequence - 1)
      if place.sequence + 1 == sequence, take(own.frame, size: own.size, at: own.time) { ringSoon() }
    }
    try await reach(sequence)
    return frame(at: sequence)
  }

  /// Who appends knows of it, and would otherwise meet those who wait for others' entries after each of his own.
  private func ringSoon() {
    guard !willRing else { return }
    willRing = true
    Task {
      try? await Task.sleep(for: .milliseconds(FrameTail.ringingDelay))
      willRing = false
      bell.ring()
    }
  }

  /// Returns when a frame that is stored has come, or when it has to be asked for. It is as fast as the answer to its writer, and saves
  /// the engine a question for each.
  private func expect(_ sequence: UInt64) async {
    guard isHearing, place.sequence < sequence, failure == nil else { return }
    if !isWatching {
      isWatching = true
      Task { await watch() }
    }
    await withCheckedContinuation { expecting.append(.init(sequence: sequence, since: .now, waiter: $0)) }
  }

  /// Releases those who have waited for too long, until nobody waits.
  private func watch() async {
    repeat {
      try? await Task.sleep(for: .milliseconds(FrameTail.delivery / 2))
      let limit = ContinuousClock.now - .milliseconds(FrameTail.delivery)
      release { $0.since <= limit }
    } while !expecting.isEmpty
    isWatching = false
  }

  private func release(_ isOver: (Expectation) -> Bool) {
    let over = expecting.filter(isOver)
    guard !over.isEmpty else { return }
    expecting.removeAll(where: isOver)
    for one in over { one.waiter.resume() }
  }

  private func hear(_ blob: StoredBlob) async {
    hasHeard = true
    // Later frames wait in the stream of arrivals, so only the gap is fetched.
    if blob.sequence > place.sequence + 1 { await look(upTo: blob.sequence - 1) }
    take(blob)
  }

  private func look(upTo sequence: UInt64? = nil) async {
    do { try await reach(sequence) } catch .noSuchSwarm {
      stop(.noSuchSwarm(swarm))
      whenGone()
    } catch {}
  }

  /// Takes every frame up to the end that a server in contact with the majority reports.
  func reachConfirmedEnd() async throws(JournalError) {
    // This replaces the poll of a silent log.
    hasHeard = true
    try await reach(try await asking { () async throws(BlobError) in try await store.confirmedEnd(of: epoch) })
  }

  /// Takes the frames up to at least `sequence`, or up to the log's current end if that is nil.
  ///
  /// A frame is fetched only if it does not arrive by itself, and by only one caller.
  func reach(_ sequence: UInt64?) async throws(JournalError) {
    let end =
      if let sequence { sequence } else {
        try await asking { () async throws(BlobError) in try await store.end(of: epoch) }
      }
    var progress = (sequence: place.sequence, time: ContinuousClock.now)
    while place.sequence < end {
      if let failure { throw failure }
      await expect(progress.sequence + 1)
      if place.sequence == progress.sequence, failure == nil { try await fetchNextPage() }
      if place.sequence != progress.sequence {
        progress = (place.sequence, .now)
      } else if failure == nil {
        try await backOff(after: place.revision, stalledSince: progress.time)
      }
    }
    if let failure { throw failure }
  }

  /// Pauses after a fetch that returned no frames, which happens if the replica that responded is behind.
  ///
  /// - Throws: `.failed` if the task is cancelled, or the stall has lasted for ``stallLimit``.
  private func backOff(after revision: Revision, stalledSince start: ContinuousClock.Instant) async throws(JournalError)
  {
    guard !Task.isCancelled else { throw .failed("the read was cancelled") }
    guard ContinuousClock.now - start < stallLimit else {
      throw .failed("the storage backend reports entries after revision \(revision) but does not return them")
    }
    try? await Task.sleep(for: FrameTail.pollInterval)
  }

  /// Fetches the page after ``place``. If a fetch is in flight, waits until that fetch ends or a frame arrives.
  ///
  /// Only the storage backend's request timeout bounds the wait, because one page on a slow link can take longer than
  /// ``stallLimit``.
  private func fetchNextPage() async throws(JournalError) {
    guard !isFetching else {
      let fetch = fetchCount
      let start = place
      while isFetching, fetchCount == fetch, place == start, failure == nil, !Task.isCancelled {
        try? await Task.sleep(for: FrameTail.pollInterval)
      }
      return
    }
    isFetching = true
    fetchCount += 1
    defer { isFetching = false }
    let page = try await page(after: place.sequence)
    if let first = page.first, first.sequence > place.sequence + 1 { failure = .trimmed(horizon: place.revision) }
    for blob in page { take(blob) }
  }

  private func page(after sequence: UInt64) async throws(JournalError) -> [StoredBlob] {
    let limit = pageSize.bytes
    let begun = ContinuousClock.now
    var page: [StoredBlob] = []
    defer { pageSize.note(bytes: page.reduce(0) { $0 + $1.bytes.count }, in: .now - begun) }
    page = try await asking { () async throws(BlobError) in
      try await store.read(epoch, after: sequence, byteLimit: limit)
    }
    return page
  }

  private func asking<Answer: Sendable>(_ body: () async throws(BlobError) -> Answer) async throws(JournalError)
    -> Answer
  {
    do throws(BlobError) { return try await body() } catch {
      throw error == .absent ? await store.absence(of: epoch, swarm) : JournalError(error, swarm)
    }
  }

  private func take(_ blob: StoredBlob) {
    guard failure == nil, blob.sequence == place.sequence + 1 else { return }
    let frame: Frame
    do { frame = try Frame(blob.bytes) } catch {
      failure = .corrupt(revision: place.revision + 1, "frame \(blob.sequence) of the log: \(error)")
      return
    }
    if take(frame, size: blob.bytes.count, at: blob.time) { bell.ring() }
  }

  /// Takes the next frame of the log.
  private func take(_ frame: Frame, size: Int, at time: Int64) -> Bool {
    guard failure == nil else { return false }
    guard agrees(frame.known) else {
      failure = .corrupt(
        revision: place.revision + 1,
        "the writer of frame \(place.sequence + 1) counted a different number of entries before it")
      return false
    }
    let taken = Taken(start: place, frame: frame, time: time)
    recent.append(taken)
    bytes += size
    let end = taken.end
    reached.withLock { $0 = end }
    release { $0.sequence <= end.sequence }
    if end.sequence % FrameTail.markEvery == 0 { marks.append(end) }
    if bytes > FrameTail.recentBytes {
      let kept = recent.suffix(max(1, recent.count / 2))
      recent = Array(kept)
      bytes /= 2
    }
    return true
  }

  /// Whether a writer had counted as this reader did.
  private func agrees(_ known: FramePlace) -> Bool {
    if known.sequence == place.sequence { return known.revision == place.revision }
    guard let first = recent.first, known.sequence >= first.start.sequence, known.sequence < place.sequence else {
      return true
    }
    return recent[Int(known.sequence - first.start.sequence)].start.revision == known.revision
  }

  /// The entries behind a revision in their order, `limit` at most and about `byteLimit` bytes; none: that is the end.
  func read(after revision: Revision, limit: Int, byteLimit: Int) async throws(JournalError) -> [Item] {
    if let failure, revision >= place.revision { throw failure }
    if revision >= place.revision { try await reach(nil) }
    guard revision < place.revision else { return [] }
    if let first = recent.first, revision >= first.start.revision {
      let index = recent.partitioningIndex { $0.end.revision > revision }
      return FrameTail.page(recent[index...].lazy.flatMap(\.entries), after: revision, limit, byteLimit)
    }
    return try await readOld(after: revision, limit, byteLimit)
  }

  private func readOld(after revision: Revision, _ limit: Int, _ byteLimit: Int) async throws(JournalError) -> [Item] {
    var start = try place(before: revision)
    var found: [Item] = []
    var size = 0
    var advancedAt = ContinuousClock.now
    while found.count < limit, size < byteLimit || found.isEmpty, start.revision < place.revision {
      let sequence = start.sequence
      let page = try await page(after: sequence)
      for blob in page {
        guard blob.sequence == start.sequence + 1 else { throw .trimmed(horizon: start.revision) }
        let frame: Frame
        do { frame = try Frame(blob.bytes) } catch {
          throw .corrupt(revision: start.revision + 1, "frame \(blob.sequence) of the log: \(error)")
        }
        let taken = Taken(start: start, frame: frame, time: blob.time)
        start = taken.end
        guard start.revision > revision else { continue }
        if found.isEmpty { lastRead = taken.start }
        let items = taken.entries.drop { $0.entry.revision <= revision }
        found += items
        size += items.reduce(0) { $0 + $1.entry.payload.count }
        guard found.count < limit, size < byteLimit else { break }
      }
      if page.isEmpty {
        try await backOff(after: start.revision, stalledSince: advancedAt)
      } else {
        advancedAt = .now
      }
      if Task.isCancelled { throw .failed("the read was cancelled") }
    }
    return FrameTail.page(found, after: revision, limit, byteLimit)
  }

  /// The newest known place at or before a revision.
  ///
  /// - Throws: `.trimmed`
  func place(before revision: Revision) throws(JournalError) -> FramePlace {
    if let first = recent.first, revision >= first.start.revision {
      return recent[..<recent.partitioningIndex { $0.start.revision > revision }].last?.start ?? first.start
    }
    let known = marks[..<marks.partitioningIndex { $0.revision > revision }].last
    if let lastRead, lastRead.revision <= revision, lastRead.sequence >= known?.sequence ?? 0 { return lastRead }
    guard let known else { throw .trimmed(horizon: marks.first?.revision ?? 0) }
    return known
  }

  /// Goes on at the first of these places, if what came next here was trimmed before it was read.
  func resume(at places: [FramePlace]) {
    guard case .trimmed? = failure, let first = places.first, first.sequence > place.sequence else { return }
    (marks, recent, bytes, lastRead) = (places, [], 0, nil)
    reached.withLock { $0 = first }
    failure = nil
  }

  /// Lets go of the places before one.
  func forget(before place: FramePlace) {
    marks.removeAll { $0.sequence < place.sequence }
    if marks.first != place { marks.insert(place, at: 0) }
    if let lastRead, lastRead.sequence < place.sequence { self.lastRead = nil }
  }

  private static func page(_ items: some Sequence<Item>, after revision: Revision, _ limit: Int, _ byteLimit: Int)
    -> [Item]
  {
    var page: [Item] = []
    var size = 0
    for item in items where item.entry.revision > revision {
      size += item.entry.payload.count
      guard page.isEmpty || (page.count < limit && size <= byteLimit) else { break }
      page.append(item)
    }
    return page
  }
}

extension FrameTail {
  /// One of the newest frames.
  private func frame(at sequence: UInt64) -> Taken? {
    guard let first = recent.first, sequence > first.start.sequence else { return nil }
    let index = Int(sequence - first.start.sequence) - 1
    return index < recent.count ? recent[index] : nil
  }
}
