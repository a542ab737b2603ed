import Foundation
import MoaiFlowSQLite
import Testing

// Do not import MoaiFlow here. These tests also check that one import is enough.
@Suite struct OpenFolderTests {
  @Test(arguments: [false, true])
  func closingTheSwarmReleasesItsFolder(inCancelledTask: Bool) async throws {
    try await withFolder { folder in
      let first = try await Swarm.open(folder: folder)
      try await first.join(as: "ann").state.increment("count", by: 3)
      await #expect(throws: SwarmError.self) { try await Swarm.open(folder: folder) }
      try await Task {
        if inCancelledTask { withUnsafeCurrentTask { $0?.cancel() } }
        try await first.close()
      }.value

      let second = try await Swarm.open(folder: folder)
      #expect(try await second.state.read("count")?.value == 3)
      try await second.close()
      try await first.close()
    }
  }

  @Test func anInvalidNameCreatesNoFolder() async throws {
    try await withFolder { folder in
      await #expect(throws: SwarmError.self) { try await Swarm.open("Not valid", folder: folder) }
      #expect(!FileManager.default.fileExists(atPath: folder))
    }
  }
}
