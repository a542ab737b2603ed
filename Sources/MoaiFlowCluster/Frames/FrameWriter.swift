import MoaiFlow

/// Puts the entries of one process into a log, each once, whatever becomes of the answers.
///
/// Every frame names where this writer's last one stands, so the engine takes it once, however often it is sent, and no other writer is in
/// the way. What became of a frame without an answer is settled by an empty one under the same condition: one of the two gets in.
actor FrameWriter {
  /// How long an append is tried, in seconds. Longer than an election of any engine takes, and shorter than clients wait.
  static let patience = 20.0
  /// Tries that are made in any case: a machine that is busy may need all that time for one.
  private static let tries = 10
  /// For how long servers may not know a log that they have, in seconds: they may just begin.
  private static let blindness = 10.0
  /// Between two tries, in milliseconds.
  private static let pause = 20
  /// Before the second try, in milliseconds. Servers tell of a frame a moment before they take the next one of its writer, and a quick
  /// writer meets that moment.
  private static let firstPause = 1
  /// How long others wait for what became of an append without an answer, in seconds.
  private static let doubtLimit = 5.0

  private let store: any BlobStore
  private let swarm: SwarmName
  private let epoch: Epoch
  private let tail: FrameTail
  private let name: UInt64
  private let patience: Double
  /// Whether the engine has shown for that long that it lacks what it had acknowledged. It is asked once for each append then, and others
  /// wait for nothing.
  private var isBehind = false
  /// Where its last frame stands; 0: there is none, or it was trimmed.
  private var last: UInt64 = 0
  private var count: UInt64 = 0
  /// The number of frames that were begun, and the number that the last stored frame had among them.
  private var (attempts, lastStored) = (0, 0)
  /// Since when the engine says that there is no such log.
  private var missingSince: ContinuousClock.Instant?
  private var isClosed = false
  /// Somebody else has written under its name.
  private var failure: JournalError?
  private var isBusy = false
  /// What the engine says while nobody knows what became of the last append.
  private var doubt: String?
  private var queue: [CheckedContinuation<Void, Never>] = []

  /// Where a frame stands, and when it was stored, if the engine has said so.
  private struct Place {
    let sequence: UInt64
    let time: Int64?
  }

  /// - Parameter name: random, and new for each process and journal.
  init(
    _ store: any BlobStore, _ swarm: SwarmName, _ epoch: Epoch, tail: FrameTail, name: UInt64,
    patience: Double = FrameWriter.patience
  ) {
    self.store = store
    self.swarm = swarm
    self.epoch = epoch
    self.tail = tail
    self.name = name
    self.patience = patience
  }

  func close() { isClosed = true }

  /// Appends as many of the entries as a frame holds, one at least.
  func append(_ entries: [Frame.Entry]) async throws(JournalError) -> Appended {
    guard !entries.isEmpty else { throw .invalid("an append must contain at least one entry") }
    try await enter()
    return try await write(entries)
  }

  /// Returns the sequence of a frame that was stored after this call began, so everything acknowledged earlier precedes
  /// it. It appends an empty frame, unless another caller's frame will do.
  func barrier() async throws(JournalError) -> UInt64 {
    let before = attempts
    try await enter()
    if lastStored > before { leave() } else { _ = try await write([]) }
    return last
  }

  /// Appends one frame. The caller must have entered, and this method leaves.
  private func write(_ entries: [Frame.Entry]) async throws(JournalError) -> Appended {
    guard !isClosed else {
      leave()
      throw .closed
    }
    var isSettled = true
    defer { if isSettled { leave() } }
    if let failure { throw failure }
    let frame = Frame(number: count + 1, known: tail.place, entries: entries.isEmpty ? [] : try fitting(entries))
    let bytes = frame.bytes
    attempts += 1
    switch await send(bytes) {
    case .success(let place):
      lastStored = attempts
      return try await taken(place, frame, size: bytes.count)
    case .failure(.uncertain(let reason)):
      // Nobody appends or reads to the end before it is known.
      isSettled = false
      doubt = reason
      for waiter in queue { waiter.resume() }
      queue = []
      Task {
        await settle()
        leave()
      }
      throw .uncertain(reason)
    case .failure(let error): throw error
    }
  }

  /// Returns when it is known what became of every frame.
  ///
  /// - Throws: `.failed` if the engine does not tell in time.
  func whenSettled() async throws(JournalError) {
    try await enter()
    leave()
  }

  nonisolated func refusal(ofBytes count: Int) -> JournalError? {
    guard Frame.overhead + 24 + count > store.blobLimit else { return nil }
    return .invalid(
      """
      an entry of \(count) bytes exceeds the storage backend's limit of \(store.blobLimit) bytes; write a \
      large document in several edits, or raise 'max_payload' on the NATS servers
      """
    )
  }

  private func fitting(_ entries: [Frame.Entry]) throws(JournalError) -> [Frame.Entry] {
    if let error = refusal(ofBytes: entries[0].payload.count) { throw error }
    var size = Frame.overhead
    let count = entries.prefix { entry in
      size += 24 + entry.payload.count
      return size <= store.blobLimit
    }.count
    return Array(entries.prefix(count))
  }

  private func taken(_ place: Place, _ frame: Frame, size: Int) async throws(JournalError) -> Appended {
    do {
      let own = place.time.map { FrameTail.Own(frame: frame, size: size, time: $0) }
      if let found = try await tail.frame(at: place.sequence, own: own) {
        return Appended(firstRevision: found.start.revision + 1, count: frame.entries.count, appendedAt: found.time)
      }
    } catch .noSuchSwarm {
      throw .noSuchSwarm(swarm)
    } catch {
      throw .uncertain("the write was stored, but its revision is unknown: \(error)")
    }
    throw .uncertain("the write was stored, but its revision is unknown")
  }

  /// Sends a frame until there is an answer that tells what became of it.
  private func send(_ bytes: [UInt8], forEver: Bool = false) async -> Result<Place, JournalError> {
    let begun = ContinuousClock.now
    // Whether an earlier attempt may be in, or get in; and whether anybody can have got it.
    var (isOpen, isHeard) = (forEver, forEver)
    var reason =
      "the servers did not confirm the write; a majority of them must be running and able to reach each other"
    var tried = 0
    var lacksEntries = false
    while !isClosed,
      forEver || tried < FrameWriter.tries || ContinuousClock.now - begun < .seconds(patience)
    {
      tried += 1
      let answer = await store.append(bytes, to: epoch, by: name, after: last)
      lacksEntries = if case .lastIsAt(1..<max(last, 2)) = answer { last > 1 } else { false }
      switch answer {
      case .stored(let sequence, let time): return stored(sequence, time)
      case .lastIsAt(let sequence) where sequence > last:
        guard isOpen else {
          let error = JournalError.failed("another process is writing with this process's writer name")
          failure = error
          return .failure(error)
        }
        return stored(sequence)
      case .lastIsAt(let sequence) where sequence > 0:
        // A trim takes the earlier ones first. Who answers may be cut off from the others, and catch up.
        reason = """
          the storage backend has lost acknowledged entries of swarm \"\(swarm)\": this process last wrote at \
          sequence \(last) of log \(epoch), but the servers have none of its entries after \(sequence); bring back \
          the servers that have them, or restore a backup to new servers
          """
        if isBehind, !forEver, !isOpen { return .failure(.failed(reason)) }
      case .lastIsAt:
        // Its last frame was trimmed, and with it perhaps an earlier attempt: then only who reads on can tell.
        last = 0
        guard isOpen, !forEver else { continue }
        return .failure(.uncertain("\(reason); then this process's earlier writes were trimmed"))
      case .isUnderWay: (isOpen, isHeard) = (true, true)
      case .unknown(let what):
        (isOpen, isHeard) = (true, true)
        reason = what
      case .unanswered:
        if let error = await gone(&reason) {
          if case .failed(let what) = error, isHeard { return .failure(.uncertain("\(reason); then \(what)")) }
          return .failure(error)
        }
        isOpen = true
      case .full(let what):
        guard isOpen else { return .failure(.full(what)) }
        return .failure(.uncertain("\(reason); then there was no space: \(what)"))
      case .refused(let what):
        guard isOpen else { return .failure(.invalid(what)) }
        return .failure(.uncertain("\(reason); then it was refused: \(what)"))
      }
      await MoaiFlowCluster.pause(milliseconds: tried == 1 ? FrameWriter.firstPause : FrameWriter.pause)
    }
    isBehind = lacksEntries
    return .failure(isOpen ? .uncertain(reason) : isClosed ? .closed : .failed(reason))
  }

  private func stored(_ sequence: UInt64, _ time: Int64? = nil) -> Result<Place, JournalError> {
    last = sequence
    count += 1
    missingSince = nil
    isBehind = false
    return .success(Place(sequence: sequence, time: time))
  }

  /// Finds out what became of a frame: an empty one takes its place, or finds it there.
  private func settle() async {
    while !isClosed {
      let empty = Frame(number: count + 1, known: tail.place, entries: [])
      let bytes = empty.bytes
      switch await send(bytes, forEver: true) {
      case .success(let place):
        // Nobody has to wait for it. Where it was an earlier frame that got in, nobody has its time, and it comes as others' do.
        Task { _ = try? await taken(place, empty, size: bytes.count) }
        return
      case .failure(.noSuchSwarm): return
      case .failure: break
      }
      if failure != nil { return }
      await MoaiFlowCluster.pause(milliseconds: 500)
    }
  }

  /// Whether nobody answers because the swarm is not there any more, or its log.
  ///
  /// - Parameter reason: becomes what else the engine says of it.
  private func gone(_ reason: inout String) async -> JournalError? {
    do throws(BlobError) {
      _ = try await store.end(of: epoch)
      missingSince = nil
      return nil
    } catch {
      if case .unreachable(let what) = error { reason = what }
      guard error == .absent else { return nil }
    }
    let absence = await store.absence(of: epoch, swarm)
    if case .noSuchSwarm = absence { return absence }
    let since = missingSince ?? .now
    missingSince = since
    return ContinuousClock.now - since < .seconds(FrameWriter.blindness) ? nil : absence
  }

  private func enter() async throws(JournalError) {
    var since: ContinuousClock.Instant?
    while isBusy {
      guard let doubt else {
        await withCheckedContinuation { queue.append($0) }
        continue
      }
      let begun = since ?? .now
      since = begun
      guard ContinuousClock.now - begun < .seconds(FrameWriter.doubtLimit) else {
        throw .failed("the outcome of an earlier append is still unknown: \(doubt)")
      }
      await MoaiFlowCluster.pause(milliseconds: FrameWriter.pause)
    }
    isBusy = true
  }

  private func leave() {
    (isBusy, doubt) = (false, nil)
    if !queue.isEmpty { queue.removeFirst().resume() }
  }
}
