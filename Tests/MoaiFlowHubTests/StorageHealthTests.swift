import MoaiFlow
import Testing

@testable import MoaiFlowHub

@Suite("whether writes reach the disk, or the servers that keep the swarms")
struct StorageHealthTests {
  private struct FullDisk: Error {}

  @Test("trouble lasts from the first question that nobody answered, not from when that was long enough to be told")
  func silence() {
    var health = StorageHealth(isOnServers: true)
    let silence = JournalError.failed("no server answers")
    #expect(health.noteAnswer(silence, askedAt: 1_000, at: 16_000) == nil && health.trouble == nil)
    #expect(health.noteAnswer(silence, askedAt: 16_250, at: 31_250) == .began(silence))
    #expect(health.trouble?.since == 1_000)
    #expect(health.noteAnswer(nil, askedAt: 31_500, at: 41_000) == .ended(milliseconds: 40_000))
    #expect(health.trouble == nil)
  }

  @Test("trouble that a write met first began with the silence, too")
  func writeFirst() {
    var health = StorageHealth(isOnServers: true)
    let silence = JournalError.failed("no server answers")
    _ = health.noteAnswer(silence, askedAt: 1_000, at: 16_000)
    #expect(health.note(silence, bytes: 60, at: 20_500) == .began(silence))
    #expect(health.noteAnswer(silence, askedAt: 16_250, at: 31_250) == nil)
    #expect(health.trouble?.since == 1_000)
  }

  @Test("servers have answered, whatever this hub then cannot do with the answer")
  func answeredInVain() {
    var health = StorageHealth(isOnServers: true)
    _ = health.noteAnswer(JournalError.failed("no server answers"), askedAt: 0, at: 20_000)
    #expect(health.noteAnswer(FullDisk(), askedAt: 20_250, at: 20_300) == .ended(milliseconds: 20_300))
    #expect(health.trouble == nil)
  }

  @Test("a disk is full until a write as large as the refused ones succeeds: small ones still find room")
  func smallWritesOnAFullDisk() {
    var health = StorageHealth()
    let full = JournalError.full("/data/swarms.sqlite")
    #expect(health.note(full, bytes: 100_000, at: 1_000) == .began(full))
    // The hub tries again by itself, with an entry of a few bytes.
    #expect(health.note(nil, bytes: 60, at: 1_500) == nil && health.trouble?.code == "disk_full")
    #expect(health.note(full, bytes: 50_000, at: 2_000) == nil)
    #expect(health.note(nil, bytes: 60_000, at: 2_500) == nil && health.trouble?.since == 1_000)
    #expect(health.note(nil, bytes: 100_000, at: 9_000) == .ended(milliseconds: 8_000))
    #expect(health.trouble == nil)
  }

  @Test("a disk counts as full for a minute after the last refusal, whether somebody writes or not")
  func nobodyTriesAgain() {
    let full = JournalError.full("/data/swarms.sqlite")
    for writes in [false, true] {
      var health = StorageHealth()
      for refusal: Int64 in [0, 30_000] { _ = health.note(full, bytes: 100_000, at: refusal) }
      func pass(to now: Int64) -> StorageHealth.News? {
        writes ? health.note(nil, bytes: 60, at: now) : health.look(at: now)
      }
      #expect(pass(to: 89_999) == nil && health.trouble != nil)
      #expect(pass(to: 90_000) == .ended(milliseconds: 90_000) && health.trouble == nil)
    }
  }

  @Test("a disk that was full is not once a small write succeeds where a small one was refused")
  func smallWriteRefused() {
    var health = StorageHealth()
    _ = health.note(.full("/data/swarms.sqlite"), bytes: 200, at: 0)
    #expect(health.note(nil, bytes: 60, at: 1_000) == .ended(milliseconds: 1_000))
  }
}
