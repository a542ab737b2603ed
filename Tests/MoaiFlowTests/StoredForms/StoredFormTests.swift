import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow
@testable import MoaiMerge

/// Folders, exports and clients hold what the core has written. `stored-forms.txt` has every form of it, and what a
/// refactoring must not change.
@Suite("stored forms") struct StoredFormTests {
  private static func stored(_ name: String) throws -> [String] {
    let file = URL(filePath: #filePath).deletingLastPathComponent().appending(path: name)
    return try String(contentsOf: file, encoding: .utf8).split(separator: "\n").map(String.init)
  }

  private static func hex(_ bytes: some Sequence<UInt8>) -> String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
  }

  private static func bytes(of outcome: Outcome) -> [UInt8] {
    var writer = ByteWriter()
    outcome.encode(into: &writer)
    return writer.bytes
  }

  /// Without what is said to people: that may be said better one day.
  private static func text(_ json: StateValue) -> String { JSONWriter.text(bare(json)) }

  private static func bare(_ json: StateValue) -> StateValue {
    switch json {
    case .array(let elements): .array(elements.map(bare))
    case .object(let object):
      .object(
        StateObject(
          ascending: object.fields.filter { !["detail", "reason"].contains($0.name) }.map {
            .init($0.name, bare($0.value))
          }
        ))
    default: json
    }
  }

  private static func lines(of swarm: EventfulSwarm) throws -> [String] { try lines(of: swarm.harness.journal) }

  private static func lines(of journal: [JournalEntry]) throws -> [String] {
    var core = CoreHarness().core
    var lines: [String] = []
    for stored in journal {
      let applied = try core.apply(stored)
      let json = try Entry(decoding: stored.payload)
        .json(revision: stored.revision, appendedAt: stored.appendedAt, outcome: applied.outcome)
      lines.append("entry \(stored.revision) \(hex(stored.payload))")
      lines.append("  says \(text(json))")
      lines.append("  outcome \(hex(bytes(of: applied.outcome)))")
      lines += applied.changes.map { "  change \(text($0.json(as: .delta)))" }
      lines.append("  chain \(String(core.chain, radix: 16))")
    }
    let checkpoint = core.wholeCheckpoint()
    lines.append("checkpoint \(hex(checkpoint.header))")
    lines += checkpoint.upserted.sorted { $0.position.precedes($1.position) }
      .map { "  record \($0.position.table) \(hex($0.position.id)) \(hex($0.bytes))" }
    return lines
  }

  private static func refusalLines() throws -> [String] {
    try Refusal.samples().map { refusal in
      "refusal \(hex(bytes(of: Outcome(revision: 3, result: .refused(refusal))))) \(text(refusal.json))"
    }
  }

  @Test("§10.1 entries, outcomes, events and checkpoints are written as folders and clients know them")
  func forms() throws {
    let now =
      try Self.lines(of: EventfulSwarm()) + Self.refusalLines() + Self.lines(of: EventfulSwarm(numberingTasks: ()))
      + Self.lines(of: EventfulSwarm(workerRules: ())) + Self.lines(of: EventfulSwarm(documents: ()))
      + Self.lines(of: EventfulSwarm(copies: ())) + Self.lines(of: EventfulSwarm(combinations: ()))
      + Self.lines(of: EventfulSwarm(changes: ())) + Self.lines(of: EventfulSwarm(erasures: ()))
      + Self.lines(of: EventfulSwarm(selectiveClaims: ())) + Self.lines(of: EventfulSwarm(ghosts: ()))
      + Self.lines(of: EventfulSwarm(followers: ())) + Self.lines(of: EventfulSwarm(taskQuestions: ()))
      + Self.lines(of: EventfulSwarm(heldValues: ())) + Self.lines(of: EventfulSwarm(editTimes: ()))
      + Self.lines(of: EventfulSwarm(taskLimits: ()))
      + Self.lines(of: EventfulSwarm(scopes: ())) + Self.lines(of: EventfulSwarm(requests: ()))
    let later = try Self.lines(of: EventfulSwarm(steps: ())) + Self.lines(of: EventfulSwarm(precedingWrites: ()))
    try expect(now + later + Self.lines(of: EventfulSwarm(handledErrors: ())), in: "stored-forms.txt")
  }

  /// The journals of `old-versions.txt`, which earlier releases wrote.
  private static func oldJournals() throws -> [[JournalEntry]] {
    let lines = try stored("old-versions.txt")
    var journals: [[JournalEntry]] = []
    for (line, says) in zip(lines, lines.dropFirst()) where line.hasPrefix("entry ") {
      let digits = Array(line.split(separator: " ")[2])
      let payload = try stride(from: 0, to: digits.count, by: 2).map {
        try #require(UInt8(String(digits[$0...$0 + 1]), radix: 16))
      }
      let json = try JSONParser().parse(String(says.dropFirst("  says ".count)))
      let revision = try #require(json["revision"]?.intValue)
      let time = try Timestamp(rfc3339: #require(json["appended_at"]?.stringValue))
      if revision == 1 { journals.append([]) }
      journals[journals.count - 1].append(
        JournalEntry(revision: revision, appendedAt: time.milliseconds, payload: payload))
    }
    return journals
  }

  @Test("§10.1 entries of old versions replay to the outcomes, hashes and checkpoints that they always had")
  func oldVersions() throws {
    try expect(Self.oldJournals().flatMap(Self.lines), in: "old-versions.txt")
  }

  @Test("the current version can express every old entry")
  func oldEntriesInCurrentVersion() throws {
    for stored in try Self.oldJournals().joined() {
      let entry = try Entry(decoding: stored.payload)
      #expect(entry.encoded().first == 16)
      #expect(try Entry(decoding: entry.encoded()) == entry)
    }
  }

  @Test("a damaged old entry is refused, or applies without a crash")
  func damagedOldEntries() throws {
    var random = SplitMix64(seed: 16)
    var refused = 0
    for journal in try Self.oldJournals() {
      var core = CoreHarness().core
      for stored in journal {
        for _ in 0..<20 {
          var (damaged, copy) = (stored.payload, core)
          damaged[random.below(2) == 0 ? 0 : random.below(damaged.count)] ^= 1 << random.below(8)
          guard let entry = try? Entry(decoding: damaged) else {
            refused += 1
            continue
          }
          _ = copy.apply(entry, revision: stored.revision, appendedAt: stored.appendedAt, payloadHash: 0)
        }
        _ = try core.apply(stored)
      }
    }
    #expect(refused > 0)
  }

  @Test("an entry with a higher version or an unknown rule counts as written by a newer program")
  func newerEntries() throws {
    var entry = Entry(author: .journal, id: CommandID(high: 0, low: 1), requestHash: 0, command: .journal(.tick))
    let newerVersion = [17] + entry.encoded().dropFirst()
    entry.rules.insert(EntryRules(rawValue: 1 << 60))
    for bytes in [newerVersion, entry.encoded()] {
      let failure = #expect(throws: DecodingFailure.self) { try Entry(decoding: bytes) }
      #expect({ if case .unknownVersion = failure?.reason { true } else { false } }())
    }
  }

  private func expect(_ now: [String], in file: String) throws {
    let stored = try Self.stored(file)
    guard now != stored else { return }
    let written = FileManager.default.temporaryDirectory.appending(path: "\(UUID().uuidString)-\(file)")
    try (now.joined(separator: "\n") + "\n").write(to: written, atomically: true, encoding: .utf8)
    let place = zip(now, stored).enumerated().first { $1.0 != $1.1 }?.offset ?? min(now.count, stored.count)
    Issue.record(
      """
      line \(place + 1) was
      \(place < stored.count ? stored[place] : "(nothing)")
      and is
      \(place < now.count ? now[place] : "(nothing)")
      All of it is in \(written.path). Lines may come; one that changes breaks folders, exports or clients.
      """)
  }

  @Test("every kind of command and outcome has a line")
  func nothingIsLeftOut() throws {
    let swarm = try EventfulSwarm()
    let commands = try swarm.steps.compactMap { try Entry(decoding: $0.entry.payload).command }.map { command in
      var writer = ByteWriter()
      command.encode(into: &writer)
      return writer.bytes[0]
    }
    #expect(Set(commands) == Self.tags("command", after: []) { reader in _ = try Command(from: &reader) })
    let refused = try (Refusal.samples() + Refusal.laterSamples()).map { Outcome(revision: 1, result: .refused($0)) }
    let outcomes = (swarm.steps.map { Outcome(revision: 1, result: $0.outcome.result) } + refused)
      .map { Self.bytes(of: $0)[1] }
    #expect(Set(outcomes) == Self.tags("outcome", after: [2]) { reader in _ = try Outcome(from: &reader) })
  }

  /// The tags that a reader knows: it refuses the others naming this field, and reads on after its own.
  private static func tags(
    _ field: String, after head: [UInt8], _ read: (inout ByteReader) throws -> Void
  ) -> Set<UInt8> {
    Set(
      (0...UInt8.max).filter { tag in
        var reader = ByteReader(head + [tag])
        do { try read(&reader) } catch { return (error as? DecodingFailure)?.field != field }
        return true
      })
  }

  @Test("every refusal comes back from its bytes and from its JSON as it was")
  func refusalsComeBack() throws {
    for refusal in try Refusal.samples() + Refusal.laterSamples() {
      let outcome = Outcome(revision: 12, result: .refused(refusal))
      var reader = ByteReader(Self.bytes(of: outcome))
      #expect(try Outcome(from: &reader) == outcome)
      let text = JSONWriter.text(refusal.json)
      #expect(try Refusal(answer: WireObject(answer: JSONParser().parse(text))) == refusal, "\(text)")
    }
  }

  @Test("every field of a refusal is described, once")
  func refusalsAreDescribed() throws {
    let described = Refusal.answered.map(\.name)
    #expect(Set(described).count == described.count)
    for refusal in try Refusal.samples() + Refusal.laterSamples() {
      let names = (refusal.json.objectValue?.fields ?? []).map(\.name.string)
      #expect(Set(names).subtracting(described) == [], "\(refusal)")
    }
  }
}
