import Foundation
import GRDB
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import MoaiFlowTesting
import Testing

@Suite("§6.1 the history index") struct HistoryIndexTests {
  private struct Histories: Equatable {
    let keys: [[HistoryPage.Change]]
    let agent: [AgentHistoryPage.Event]
    let task: [TaskHistoryPage.Event]
  }

  /// Opens the swarm, runs `body` and closes it. `FaultyStore` hides the folder's index.
  @discardableResult
  private func session<Result>(
    _ folder: String, hasIndex: Bool = true, _ body: (Swarm) async throws -> Result
  ) async throws -> Result {
    let store = try await SQLiteStore(folder: folder)
    var options = SwarmOptions()
    options.checkpointEntries = 7
    let swarm = try await Swarm.open(in: hasIndex ? store : FaultyStore(store), options: options)
    let result = try await body(swarm)
    try await swarm.close()
    try await store.close()
    return result
  }

  private func work(in swarm: Swarm, seed: UInt64) async throws {
    var random = SplitMix64(seed: seed)
    let ann = try await swarm.join(as: "ann")
    _ = try await ann.tasks.add(TaskSpecification(payload: 1))
    for number in 0..<20 {
      switch random.below(4) {
      case 0: try await ann.state.set("note", to: .int(Int64(number)))
      case 1: try await ann.state.add(.int(Int64(number)), to: "tags")
      case 2: try await ann.state.delete("tags")
      default: try await ann.state.increment("count")
      }
    }
    for lease in try await ann.tasks.claim() { _ = try await ann.tasks.complete(lease.token) }
  }

  /// Reads in pages of three.
  private func histories(of swarm: Swarm) async throws -> Histories {
    var keys: [[HistoryPage.Change]] = []
    for key in ["note", "tags", "count", "absent"] {
      var (changes, before): ([HistoryPage.Change], RevisionReference?) = ([], nil)
      repeat {
        let page = try await swarm.state.history(of: key, limit: 3, before: before)
        changes += page.changes
        before = page.next.map { .revision($0) }
      } while before != nil
      keys.append(changes)
    }
    let task = try #require(try await swarm.tasks.list().tasks.first?.id)
    return Histories(
      keys: keys, agent: try await swarm.agents.history(of: "ann", limit: 1_000).events,
      task: try await swarm.tasks.history(of: task).events)
  }

  @Test("a key's own entries explain it as a replay of the swarm does", arguments: sample(0..<8))
  func explanations(seed: Int) async throws {
    func explanations(of swarm: Swarm) async throws -> [KeyExplanation?] {
      var found: [KeyExplanation?] = []
      for key in ["note", "tags", "count", "doc", "map", "absent"] { found.append(try await swarm.state.explain(key)) }
      return found
    }
    try await withFolder { folder in
      let indexed = try await session(folder) { swarm in
        var random = SplitMix64(seed: UInt64(seed))
        let agents = [try await swarm.join(as: "ben").state, try await swarm.join(as: "cid").state]
        let copy = try await agents[0].copy(of: "map", as: [UTF8String: StateValue].self)
        try await work(in: swarm, seed: UInt64(seed))
        var cursors = [try await swarm.status().cursor]
        for _ in 0..<30 {
          cursors = cursors.suffix(3) + [try await swarm.status().cursor]
          let state = agents[random.below(2)]
          let value = StateValue(random.below(3))
          switch random.below(6) {
          case 0: try await state.set("note", to: value)
          case 1: try await state.set("map", to: ["a": value], base: cursors[random.below(cursors.count)], type: .map)
          case 2: try await state.edit("doc", [.append(value, to: "/list")])
          case 3: _ = try? await state.rewind(RewindRequest(.revision(.revision(try await swarm.status().revision))))
          case 4: try await state.remove(value, from: "tags")
          default:
            try await copy.edit { $0["a"] = value }
            try await copy.flush()
          }
        }
        try? await copy.close()
        return try await explanations(of: swarm)
      }
      #expect(try await session(folder, hasIndex: false, explanations).map { $0?.json } == indexed.map { $0?.json })
    }
  }

  private func file(in folder: String) -> URL { URL(fileURLWithPath: folder + "/history/default.sqlite") }

  /// What happens to the index between two sessions.
  enum Event: CaseIterable { case nothing, deleted, garbage, outdated, writtenWithoutIt, fromAnotherSwarm }

  @Test("it returns what a replay returns, whatever has happened to its file", arguments: Event.allCases)
  func matchesReplay(event: Event) async throws {
    try await withFolder { folder in
      try await session(folder) { try await work(in: $0, seed: 1) }
      let earlier = try Data(contentsOf: file(in: folder))
      try await session(folder, hasIndex: event != .writtenWithoutIt) { try await work(in: $0, seed: 2) }
      switch event {
      case .nothing, .writtenWithoutIt: break
      case .deleted: try FileManager.default.removeItem(atPath: folder + "/history")
      case .garbage: try Data(repeating: 7, count: 9_000).write(to: file(in: folder))
      case .outdated: try earlier.write(to: file(in: folder))
      case .fromAnotherSwarm:
        try await withFolder { other in
          for seed: UInt64 in [3, 4] { try await session(other) { try await work(in: $0, seed: seed) } }
          try Data(contentsOf: file(in: other)).write(to: file(in: folder))
        }
      }
      let indexed = try await session(folder) { swarm in
        try await work(in: swarm, seed: 5)
        return try await histories(of: swarm)
      }
      #expect(indexed.keys[0].count > 3 && indexed.task.count == 3)
      #expect(try await indexed == session(folder, hasIndex: false, histories))
    }
  }

  @Test("it does not store large values again", arguments: ["register", "map", "document"])
  func largeValues(kind: String) async throws {
    let values = (0..<60).map { number -> StateValue in
      ["text": StateValue(String(repeating: "\(number % 10)", count: 100_000)), "same": 1]
    }
    try await withFolder { folder in
      let pages = try await session(folder) { swarm in
        let state = try await swarm.join(as: "ann").state
        for value in values {
          switch kind {
          case "register": try await state.set("key", to: value)
          case "map": try await state.set("key", to: value, type: .map)
          default: try await state.merge("key", value, base: try await state.read("key")?.base)
          }
        }
        let first = try await state.history(of: "key", limit: 100)
        return [first, try await state.history(of: "key", limit: 100, before: .revision(try #require(first.next)))]
      }
      #expect(try Data(contentsOf: file(in: folder)).count < 100_000)
      var value: StateValue?
      let changes = pages.flatMap(\.changes)
      #expect(changes.count > 30)
      for change in changes {
        switch change.content {
        case .value(let whole): value = whole
        case .operations(let operations): value = StateValue.applying(operations, to: values[0])
        case .deleted: value = .none
        }
        #expect(value == values[Int(change.version) - 1])
      }
    }
  }

  @Test("a key's history needs no old entry, also after the index was rebuilt", arguments: [false, true])
  func readsNoEntries(isRebuilt: Bool) async throws {
    try await withFolder { folder in
      try await session(folder, hasIndex: !isRebuilt) { try await work(in: $0, seed: 1) }
      let expected = try await session(folder) { try await $0.state.history(of: "note").changes }
      try await DatabaseQueue(path: folder + "/swarms.sqlite").write {
        try $0.execute(sql: "UPDATE entry SET checksum = checksum + 1 WHERE place & 0xFFFFFFFFFF = 2")
      }
      #expect(try await session(folder) { try await $0.state.history(of: "note").changes } == expected)
      await #expect(throws: SwarmError.self) {
        try await session(folder, hasIndex: false) { try await $0.state.history(of: "note") }
      }
    }
  }

  @Test("§4.10 pruning erases old values from the file, and deleting the swarm deletes the file")
  func leavesNoTrace() async throws {
    try await withFolder { folder in
      func hasSecret() throws -> Bool { try Data(contentsOf: file(in: folder)).range(of: Data("secret".utf8)) != nil }
      try await session(folder) { swarm in
        let ann = try await swarm.join(as: "ann")
        try await ann.state.set("secret key", to: "secret value")
        try await ann.state.delete("secret key")
      }
      #expect(try hasSecret())
      try await session(folder) { try await $0.trimHistory() }
      #expect(try !hasSecret())
      let store = try await SQLiteStore(folder: folder)
      try await store.delete(.default)
      try await store.close()
      #expect(!FileManager.default.fileExists(atPath: file(in: folder).path))
    }
  }
}
