import Foundation
import MoaiFlowSQLite
import Testing

@Suite struct FolderURLTests {
  @Test func aURLAndItsPathOpenTheSameFolder() async throws {
    let folder = FileManager.default.temporaryDirectory.appending(path: "moai 100% ü \(UUID().uuidString)")
    defer { try? FileManager.default.removeItem(at: folder) }
    let memory = try await MemoryProvider(folder: folder)
    try await memory.store(1, as: "key", in: "notes")
    try await memory.close()
    let swarm = try await Swarm.open(folder: folder.path)
    #expect(try await swarm.memory.retrieve("key", from: "notes", as: Int.self) == 1)
    await #expect(throws: JournalError.self) { try await SQLiteStore(folder: folder) }
    try await swarm.close()
  }

  @Test func aWebAddressIsNoFolder() async throws {
    let address = try #require(URL(string: "https://example.org/data"))
    await #expect(throws: SwarmError.self) { try await Swarm.open(folder: address) }
    await #expect(throws: JournalError.self) { try await SQLiteReplicaStore(folder: address) }
  }
}
