import Foundation
import MoaiFlow
import Testing

/// Checks the promises of docs/start/SwiftQuickstart.md with concurrent writers.
@Suite(.timeLimit(.minutes(15))) struct SwiftQuickstartPromiseTests {
  struct Message: Codable, Equatable, Identifiable {
    var id: String
    @SharedText var text = ""
  }

  struct Board: Codable, Equatable {
    var owners: [String: Int] = [:]
    var tags: Set<String> = []
    var log: [String] = []
    var messages: [Message] = []
    @Summed var cost: Decimal = 0
    @Latest var editor = ""
    @Indivisible var window = ["start": 0, "end": 10]
  }

  struct OlderBoard: Codable {
    @Summed var cost: Decimal = 0
  }

  @Test func everyIndependentEditAppliesFromAnyThread() async throws {
    let swarm = try await Swarm.open(.default, in: InMemoryStore())
    let mine = try await swarm.join(as: "alice").state.shared("board", initial: Board())
    let theirs = try await swarm.join(as: "bob").state.shared("board", initial: Board())
    let older = try await swarm.join(as: "carol").state.shared("board", initial: OlderBoard())
    let names = (0..<8).map { "writer-\($0)" }
    try await withThrowingDiscardingTaskGroup { group in
      for (index, name) in names.enumerated() {
        let document = index.isMultiple(of: 2) ? mine : theirs
        group.addTask {
          try document.edit { board in
            board.owners[name] = index
            board.tags.insert(name)
            board.log.append(name)
            board.messages[id: name] = Message(id: name)
            board.cost += 1
            board.editor = name
          }
          for token in ["I am ", name] { try document.append(token, to: \.messages[id: name].text) }
          try older.edit { $0.cost += 1 }
        }
      }
    }
    try await older.flush()
    for document in [mine, theirs, mine] { try await document.flush() }
    let board = mine.value
    #expect(board == theirs.value)
    #expect(board.owners.keys.sorted() == names)
    #expect(board.tags.sorted() == names)
    #expect(board.log.sorted() == names)
    #expect(board.messages.map(\.text).sorted() == names.map { "I am " + $0 })
    #expect(board.cost == 16)
    #expect(names.contains(board.editor))
    try await swarm.close()
  }

  @Test(arguments: [false, true]) func aConflictingEditIsRefusedWholeAndCanBeSettled(applies: Bool) async throws {
    let swarm = try await Swarm.open(.default, in: InMemoryStore())
    let alice = try await swarm.join(as: "alice")
    let bob = try await swarm.join(as: "bob")
    let mine = try await alice.state.shared("board", initial: Board())
    let theirs = try await bob.state.shared("board", initial: Board())
    try mine.edit { board in
      board.window["start"] = 8
      board.cost += 1
      try theirs.edit { other in
        other.window["end"] = 2
        other.cost += 1
      }
    }
    var refusals = 0
    for (agent, document) in [(alice, mine), (bob, theirs)] {
      do {
        try await document.flush()
      } catch SwarmError.refused(.document(.conflict(let refused))) {
        refusals += 1
        let stored = document.value
        #expect(stored.cost == 1)
        try await agent.state.settle(try #require(refused.id), .prefer(applies ? .written : .stored))
        try await document.flush()
        #expect(document.value.cost == 2)
        #expect((document.value.window != stored.window) == applies)
      }
    }
    #expect(refusals == 1)
    try await swarm.close()
  }
}
