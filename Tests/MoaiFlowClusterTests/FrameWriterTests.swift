import MoaiCRDT
import MoaiFlow
import Synchronization
import Testing

@testable import MoaiFlowCluster
@testable import MoaiFlowTesting

/// What becomes of an append whose answer is lost, row by row (rule §10.1).
@Suite struct FrameWriterTests {
  private func journal(_ blobs: MemoryBlobs) async throws -> any Journal {
    try await ClusterStore(blobs).create(.default)
  }

  private func result(_ body: () async throws(JournalError) -> Revision) async -> Result<Revision, JournalError> {
    do throws(JournalError) { return .success(try await body()) } catch { return .failure(error) }
  }

  @Test(
    "§10.1 an entry whose answers are lost, late or refused for a while is stored once",
    arguments: [
      [.isLost], [.isSilent], [.isLate], [.isUnderWay, .isUnderWay], [.isUnanswered], [.isLate, .isUnderWay],
      [.isSilent, .isLost, .isUnanswered], [.isLost, .isFull], [.isTrimmed],
    ] as [[MemoryBlobs.Step]])
  func resends(steps: [MemoryBlobs.Step]) async throws {
    let blobs = MemoryBlobs()
    let journal = try await journal(blobs)
    _ = try await journal.append([[1]])
    for step in steps { blobs.willAppend(step) }
    let outcome = await result { () async throws(JournalError) in try await journal.append([[2]]).firstRevision }
    if case .failure(let error) = outcome {
      // Only where space ran out, or all was trimmed, while nobody knew. Whoever reads on knows.
      #expect((steps.contains(.isFull) || steps.contains(.isTrimmed)) && "\(error)".contains("the outcome is unknown"))
      if try await journal.read(after: 1, entryLimit: 1, byteLimit: 1).isEmpty { _ = try await journal.append([[2]]) }
    } else {
      #expect(outcome == .success(2))
    }
    _ = try await journal.append([[3]])
    #expect(try await journal.readAll().map(\.payload) == [[1], [2], [3]])
  }

  @Test(
    "§10.1 an engine that has lost acknowledged entries is given none in their place, and the error says what to do")
  func lostEnd() async throws {
    let blobs = MemoryBlobs()
    let epoch = try await journal(blobs).epoch
    let tail = FrameTail(blobs, .default, epoch, marks: [])
    let writer = FrameWriter(blobs, .default, epoch, tail: tail, name: 7, patience: 0)
    for number in 1...4 { _ = try await writer.append([Frame.Entry(payload: [UInt8(number)])]) }
    blobs.lose(last: 2, of: epoch)
    let error = await #expect(throws: JournalError.self) { _ = try await writer.append([Frame.Entry(payload: [5])]) }
    #expect("\(try #require(error))".contains("the storage backend has lost acknowledged entries"))
    #expect(try await blobs.end(of: epoch) == 2)
  }

  @Test("processes that write at once do not ask the engine for what it tells them by itself")
  func atOnce() async throws {
    let shared = MemoryBlobs.Shared()
    let blobs = (MemoryBlobs(shared, delay: .milliseconds(1)), MemoryBlobs(shared, delay: .milliseconds(1)))
    let one = try await ClusterStore(blobs.0).create(.default)
    let other = try await ClusterStore(blobs.1).open(.default)
    let before = blobs.0.questions.load(ordering: .relaxed) + blobs.1.questions.load(ordering: .relaxed)
    try await withThrowingTaskGroup(of: Void.self) { group in
      for journal in [one, other] {
        group.addTask { for number in 0..<100 { _ = try await journal.append([[UInt8(number)]]) } }
      }
      try await group.waitForAll()
    }
    let questions = blobs.0.questions.load(ordering: .relaxed) + blobs.1.questions.load(ordering: .relaxed) - before
    // A machine that is busy may let some come too late.
    #expect(questions < 20)
    #expect(try await one.head() == 200)
  }

  @Test("a full engine refuses an entry, and takes it once there is room")
  func full() async throws {
    let blobs = MemoryBlobs()
    let journal = try await journal(blobs)
    blobs.willAppend(.isFull)
    await #expect(throws: JournalError.full("the disk of the engine")) { try await journal.append([[1]]) }
    #expect(try await journal.append([[1]]).firstRevision == 1)
  }

  @Test("an entry that is larger than the engine takes is refused with the limit")
  func large() async throws {
    let journal = try await journal(MemoryBlobs(blobLimit: 1_000))
    let error = await #expect(throws: JournalError.self) {
      try await journal.append([Array(repeating: 1, count: 1_000)])
    }
    #expect("\(try #require(error))".contains("1000 bytes exceeds the storage backend's limit of 1000 bytes"))
  }

  @Test("who wakes up behind a trim is told once, and reads on from what is kept")
  func asleep() async throws {
    let blobs = MemoryBlobs()
    let journal = try await journal(blobs)
    _ = try await journal.append([[1]])
    let record = try SwarmRecord(try #require(try await blobs.record("swarm/default")).bytes)
    // Without following the log, as a process that is stopped.
    let sleeper = ClusterJournal(blobs, ClusterSource(random: { 7 }), .default, record)
    #expect(try await sleeper.read(after: 0, entryLimit: 9, byteLimit: 99).count == 1)
    for number in 2...9 { _ = try await journal.append([[UInt8(number)]]) }
    try await journal.save(CheckpointUpdate(revision: 6, header: [], upserted: [], removed: []))
    try await journal.trim(to: 6)
    await #expect(throws: JournalError.trimmed(horizon: 6)) {
      try await sleeper.read(after: 1, entryLimit: 9, byteLimit: 99)
    }
    #expect(try await sleeper.read(after: 6, entryLimit: 9, byteLimit: 99).map(\.payload) == [[7], [8], [9]])
    _ = try await sleeper.append([[10]])
    #expect(try await journal.read(after: 9, entryLimit: 9, byteLimit: 99).map(\.payload) == [[10]])
  }

  @Test("a log that the engine has lost is no deleted swarm: its error says what to do")
  func lost() async throws {
    let blobs = MemoryBlobs()
    let epoch = try await journal(blobs).epoch
    try await blobs.removeLog(epoch)
    let error = await #expect(throws: JournalError.self) {
      _ = try await ClusterStore(blobs).open(.default).read(after: 0, entryLimit: 1, byteLimit: 1)
    }
    #expect("\(try #require(error))".contains("the storage backend has lost log \(epoch)"))
  }

  @Test("a frame is read back as it was written; one whose payload is damaged says which entry")
  func frames() throws {
    let frame = Frame(
      number: 7, known: FramePlace(sequence: 3, revision: 12),
      entries: [.init(payload: []), .init(payload: [1, 2, 3], time: -5), .init(payload: [4])])
    #expect(try Frame(frame.bytes) == frame)
    var damaged = frame.bytes
    damaged[damaged.count - 2] ^= 1
    #expect(try Frame(damaged).entries.map(\.isDamaged) == [false, true, false])
    for index in frame.bytes.indices.dropLast(4) {
      var bytes = frame.bytes
      bytes[index] ^= 0x10
      #expect(throws: DecodingFailure.self) { try Frame(bytes) }
    }
  }
}
