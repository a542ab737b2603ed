import Foundation
import MoaiCRDT
import MoaiFlowTesting
import Observation
import Synchronization
import Testing

@testable import MoaiFlow

@Suite(.patience) struct SharedDocumentTests {
  private struct Message: Codable, Equatable, Identifiable {
    var id: String
    var text = ""
    var replies: [Message] = []
  }

  private struct Chat: Codable, Equatable {
    var messages = [Message(id: "m1")]
    var drafts: [Int: Message] = [:]
    var count = 0
    @SharedText var notes = "Hello"
  }

  private let swarm: Swarm
  private let client: PausableClient
  private let mine: SharedDocument<Chat>
  private let theirs: SharedDocument<Chat>

  init() async throws {
    swarm = try await SwarmBench().open()
    client = try PausableClient("ann", in: swarm)
    mine = try await client.state.shared("chat", initial: Chat())
    theirs = try await swarm.join(as: "ben").state.shared("chat", initial: Chat())
  }

  private func exchange() async throws {
    try await theirs.flush()
    client.resume()
    try await mine.flush()
    try await theirs.flush()
    #expect(mine.value == theirs.value)
  }

  @Test func editsFromManyThreadsAllCount() async throws {
    DispatchQueue.concurrentPerform(iterations: 200) { _ in try? mine.edit { $0.count += 1 } }
    #expect(mine.value.count == 200)
    try await eventually("the edits arrive without a flush") { theirs.value.count == 200 }
  }

  @Test func anEditCanReadAndThrowButNotEditItsDocument() throws {
    #expect(try mine.edit { $0.count + mine.value.count } == 0)
    #expect(throws: SwarmError.self) {
      try mine.edit { chat in
        chat.count = 1
        try theirs.edit { _ in try mine.edit { $0.count = 2 } }
      }
    }
    #expect(mine.value == Chat())
  }

  @Test func observersSeeTheNewValue() async throws {
    let seen = Mutex<[Int]>([])
    for writer in [mine, theirs] {
      withObservationTracking {
        _ = mine.value
      } onChange: {
        seen.withLock { $0.append(mine.value.count) }
      }
      try writer.edit { $0.count += 1 }
      try await exchange()
    }
    #expect(seen.withLock { $0 } == [1, 2])
  }

  @Test func valuesSkipToTheNewestAndEnd() async throws {
    var values = mine.values.makeAsyncIterator()
    #expect(try await values.next() == Chat())
    try theirs.edit { $0.count = 1 }
    #expect(try await values.next()?.count == 1)
    for _ in 0..<3 { try mine.edit { $0.count += 1 } }
    try await mine.close()
    #expect(try await values.next()?.count == 4)
    #expect(try await values.next() == nil)
    #expect(throws: SwarmError.closed) { try mine.edit { $0.count = 0 } }
  }

  @Test func aMisfitKeepsTheLastValueUntilItIsRepaired() async throws {
    try await theirs.untyped.edit { $0["messages"] = 5 }
    try await exchange()
    #expect(mine.value == Chat() && mine.error?.description.hasPrefix("/messages") == true)
    #expect(await invalidField { try mine.edit { $0.count = 1 } } == "/messages")
    try mine.replace(with: Chat(count: 2))
    try await exchange()
    #expect(theirs.error == nil && theirs.value.count == 2)
  }

  @Test func appendingFollowsAnItemUntilItIsRemoved() async throws {
    client.pause()
    for token in ["a", "b"] { try mine.append(token, to: \.messages[id: "m1"].text) }
    try theirs.edit { $0.messages.insert(Message(id: "m0", text: "ab"), at: 0) }
    try theirs.append("!", to: \.messages[id: "m1"].text)
    try await eventually("the preview has both") { mine.value.messages.map(\.text) == ["ab", "!ab"] }
    try mine.append("c", to: \.messages[id: "m1"].text)
    try await exchange()
    #expect(mine.value.messages.map(\.text) == ["ab", "!abc"])
    try theirs.edit { $0.messages[id: "m1"] = nil }
    try await exchange()
    #expect(throws: SwarmError.self) { try mine.append("d", to: \.messages[id: "m1"].text) }
  }

  @Test func aKeyPathPassesThroughDictionariesAndNestedLists() async throws {
    try mine.edit { $0.drafts[7] = Message(id: "d", replies: [Message(id: "r")]) }
    for token in ["e", "\u{301}\n", "x"] { try mine.append(token, to: \.drafts[id: 7].replies[id: "r"].text) }
    try await exchange()
    #expect(theirs.value.drafts[7]?.replies[0].text == "é\nx")
  }

  @Test func aTokenConvertsNothingUnlessItsSetterHasEffects() async throws {
    struct Probe: Codable {
      static let decodings = Atomic(0)
      init() {}
      init(from decoder: any Decoder) { Probe.decodings.add(1, ordering: .relaxed) }
    }
    struct Log: Codable {
      var probe = Probe()
      var plain = ""
      var length = 0
      var counted = "" { didSet { length = counted.count } }
    }
    let log = try await client.state.shared("log", initial: Log())
    try log.append("x", to: \.plain)
    let before = Probe.decodings.load(ordering: .relaxed)
    for count in 2...9 {
      try log.append("x", to: \.plain)
      try await log.flush()
      #expect(log.value.plain.count == count)
    }
    let after = Probe.decodings.load(ordering: .relaxed)
    #expect(after == before)
    for _ in 0..<3 { try log.append("x", to: \.counted) }
    try await log.close()
    #expect(try await swarm.value("log")?["length"] == 3)
  }

  @Test func aBindingNeverWritesAStaleString() async throws {
    let editor = mine.binding(for: \.notes)
    #expect(editor.text == "Hello")
    try theirs.append(" world", to: \.notes)
    try await exchange()
    for typed in ["¡Hello", "¡Hello,", "¡Hello,,", "¡Hello,"] { editor.text = typed }
    try await exchange()
    #expect(editor.text == "¡Hello, world" && editor.error == nil)
    try theirs.edit { $0.notes = "¡Hello, moon" }
    try await exchange()
    editor.text = "¡Hello, sun"
    #expect(editor.error != nil && editor.text == "¡Hello, moon")
  }
}
