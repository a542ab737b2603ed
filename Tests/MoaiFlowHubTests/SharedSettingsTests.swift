import Logging
import MoaiCRDT
import MoaiFlow
import Synchronization
import Testing

@testable import MoaiFlowHub

@Suite("settings that hold at all hubs")
struct SharedSettingsTests {
  /// One note, as an engine keeps it.
  private final class Notes: SharedNotes {
    let stored = Mutex<SharedNote?>(nil)
    /// What another process writes between the next reading and the replacement behind it.
    let rival = Mutex<String?>(nil)

    func note(_ name: String) async throws(JournalError) -> SharedNote? { stored.withLock { $0 } }

    func replaceNote(_ name: String, at version: UInt64, by bytes: [UInt8]) async throws(JournalError) -> Bool {
      if let text = rival.withLock({ $0.take() }) { write(text) }
      return stored.withLock { stored in
        guard stored?.version ?? 0 == version else { return false }
        stored = SharedNote(version: version + 1, bytes: bytes)
        return true
      }
    }

    func write(_ text: String) {
      stored.withLock { $0 = SharedNote(version: ($0?.version ?? 0) + 1, bytes: Array(text.utf8)) }
    }
  }

  private let notes = Notes()
  private let usual = HubSettings(HubConfiguration())

  private func hub(_ name: String, _ configure: (inout HubConfiguration) -> Void = { _ in }) -> SharedSettings {
    var configuration = HubConfiguration()
    configuration.name = name
    configure(&configuration)
    var logger = Logger(label: "test")
    logger.logLevel = .critical
    return SharedSettings(notes, configuration, logger: logger)
  }

  @Test("what one hub names holds at those that run and at those that come; who names nothing writes nothing")
  func reachesAll() async throws {
    let early = hub("early")
    #expect(try await early.synchronise() == usual)
    #expect(notes.stored.withLock { $0 } == nil)
    let named = try await hub("a") {
      $0.retention = HistoryRetention(milliseconds: 60_000, entries: 7)
      ($0.failureDetection, $0.askAfter, $0.answerWithin) = (.phiAccrual, .seconds(1), .seconds(2))
    }.synchronise()
    #expect(HubSetting.allCases.allSatisfy { named[$0] != usual[$0] })
    #expect(try await early.synchronise() == named)
    #expect(try await hub("late").synchronise() == named)
  }

  @Test("of two that name one the later counts, also with the default, and the earlier does not write it back")
  func laterCounts() async throws {
    let first = hub("a") { ($0.askAfter, $0.answerWithin) = (.seconds(1), .seconds(2)) }
    _ = try await first.synchronise()
    _ = try await hub("b") { $0.namedSettings = [.askAfter] }.synchronise()
    let version = notes.stored.withLock { $0?.version }
    let settings = try await first.synchronise()
    #expect(settings[.askAfter] == usual[.askAfter] && settings[.answerWithin] == 2_000)
    #expect(notes.stored.withLock { $0?.version } == version)
  }

  @Test("a hub that starts again without a setting takes it back; then another one's counts, or the default")
  func takingBack() async throws {
    let first = hub("a") { $0.askAfter = .seconds(1) }
    _ = try await first.synchronise()
    _ = try await hub("b") { ($0.askAfter, $0.retention) = (.seconds(2), HistoryRetention(entries: 5)) }.synchronise()
    let again = hub("b")
    #expect(try await again.synchronise() == usual)
    #expect(try await first.synchronise()[.askAfter] == 1_000)
    #expect(try await again.synchronise() == usual.setting(.askAfter, to: 1_000))
  }

  @Test("of two that start at once neither's word is lost")
  func atOnce() async throws {
    notes.rival.withLock { $0 = #"{"answer_within_ms": {"value": 300, "by": "b"}}"# }
    let settings = try await hub("a") { $0.askAfter = .seconds(1) }.synchronise()
    #expect(settings[.askAfter] == 1_000 && settings[.answerWithin] == 300)
  }

  @Test("what a newer version has written stays, and changes nothing here")
  func newerVersion() async throws {
    notes.write(#"{"failure_detection": {"value": "gossip", "by": "new"}, "quota": {"value": 3, "by": "a"}}"#)
    #expect(try await hub("a") { $0.askAfter = .seconds(1) }.synchronise() == usual.setting(.askAfter, to: 1_000))
    let stored = try JSONParser().parse(try #require(notes.stored.withLock { $0 }).bytes)
    #expect(stored["failure_detection"]?["value"] == "gossip" && stored["quota"]?["value"] == 3)
  }

  @Test(
    "a note that makes no sense leaves a hub with its own settings",
    arguments: [
      "", "[1]", #"{"ask_after_ms": 5}"#, #"{"ask_after_ms": {"value": -1}}"#,
      #"{"answer_within_ms": {"value": 9223372036854775807}}"#, #"{"retention": {"value": {"history_ms": 0}}}"#,
      #"{"retention": {"value": null}}"#,
    ])
  func nonsense(text: String) async throws {
    notes.write(text)
    #expect(try await hub("a").synchronise() == usual)
  }

  @Test("§6.4 a retention that comes later bounds the swarms that are open, but for those with one of their own")
  func retention() async throws {
    let store = InMemoryStore(now: { 0 }, newEpoch: { Epoch(.random(in: 1 ... .max)) })
    let swarms = HubSwarms(store: store, HubConfiguration(), logger: Logger(label: "test"))
    func retention(of name: String) async throws -> HistoryRetention {
      try await swarms.swarm(try SwarmName(name), createIfMissing: true).settings().settings.retention
    }
    let (own, shared) = (HistoryRetention(entries: 9), HistoryRetention(milliseconds: 60_000))
    #expect(try await retention(of: "open") == HistoryRetention())
    _ = try await swarms.swarm(try SwarmName("own"), createIfMissing: true).replaceSettings(
      SwarmSettings(retention: own))
    await swarms.adopt(try #require(usual.setting(.retention, to: shared.json)))
    #expect(try await [retention(of: "open"), retention(of: "own"), retention(of: "later")] == [shared, own, shared])
  }
}
