import MoaiFlow
import Synchronization
import Testing

@testable import MoaiFlowCluster

/// A read of the log fails if the storage backend returns no frames, but not if it is only slow.
@Suite(.timeLimit(.minutes(1))) struct FrameTailTests {
  private let blobs = MemoryBlobs()

  /// Writes a log of one entry per frame, and returns a tail that starts at the last of `marks`.
  private func tail(frames: Int, marks: [FramePlace] = []) async throws -> (tail: FrameTail, epoch: Epoch) {
    let store = ClusterStore(MemoryBlobs(blobs.shared))
    let journal = try await store.create(.default)
    for _ in 0..<frames { _ = try await journal.append([[1]]) }
    try await store.close()
    let tail = FrameTail(blobs, .default, journal.epoch, marks: marks, stallLimit: .milliseconds(100))
    return (tail, journal.epoch)
  }

  /// Lets three callers read to the end at once, and returns their errors.
  private func errorsOfConcurrentReads(_ tail: FrameTail) async -> [JournalError] {
    await withTaskGroup(of: JournalError?.self) { group in
      for _ in 0..<3 {
        group.addTask {
          do throws(JournalError) { try await tail.reach(nil) } catch { return error }
          return nil
        }
      }
      return await group.compactMap { $0 }.reduce(into: []) { $0.append($1) }
    }
  }

  private let stall = JournalError.failed(
    "the storage backend reports entries after revision 0 but does not return them")

  @Test(
    "concurrent callers outlast the stall limit while pages arrive, and fetch each page once",
    arguments: [(pages: 20, milliseconds: 20), (pages: 2, milliseconds: 300)])
  func slowPages(pages: Int, milliseconds: Int) async throws {
    // `MemoryBlobs` returns seven frames per page.
    let (tail, _) = try await tail(frames: 7 * pages)
    blobs.willRead.withLock { $0 = { try? await Task.sleep(for: .milliseconds(milliseconds)) } }
    #expect(await errorsOfConcurrentReads(tail) == [])
    #expect(tail.place.revision == 7 * pages)
    #expect(blobs.questions.load(ordering: .relaxed) == pages)
  }

  @Test("every caller fails if the pages stay empty")
  func emptyPages() async throws {
    let (tail, epoch) = try await tail(frames: 3)
    try await blobs.trim(epoch, through: 3)
    #expect(await errorsOfConcurrentReads(tail) == [stall, stall, stall])
  }

  @Test("a read of old entries fails if the pages stay empty")
  func emptyOldPages() async throws {
    let (tail, epoch) = try await tail(frames: 3, marks: [FramePlace(), FramePlace(sequence: 3, revision: 3)])
    try await blobs.trim(epoch, through: 3)
    await #expect(throws: stall) { try await tail.read(after: 0, limit: 10, byteLimit: 100) }
  }

  @Test("a cancelled caller does not wait for another caller's page")
  func cancellation() async throws {
    let (tail, _) = try await tail(frames: 3)
    let (requests, requested) = AsyncStream.makeStream(of: Void.self)
    let (responses, respond) = AsyncStream.makeStream(of: Void.self)
    blobs.willRead.withLock {
      $0 = {
        requested.finish()
        for await _ in responses {}
      }
    }
    async let fetching: Void = tail.reach(nil)
    for await _ in requests {}
    let waiting = Task { try await tail.reach(nil) }
    waiting.cancel()
    await #expect(throws: JournalError.failed("the read was cancelled")) { try await waiting.value }
    respond.finish()
    try await fetching
    #expect(tail.place.revision == 3)
  }
}
