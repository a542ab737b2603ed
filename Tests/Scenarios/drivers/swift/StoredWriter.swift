import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowClient
import MoaiFlowSQLite

/// The program that test_stored_swift_copies.py kills. It edits a stored document and a stored counter.
enum StoredWriter {
  private struct Notes: Codable {
    var marks: [String] = []
    @SharedText var text = ""
    @Summed var total = 0
  }

  /// Reads commands from the input: `show`, `flush`, or a mark to add. It prints a mark once that is on disk.
  static func run(url: String, folder: String, commands: AsyncStream<String>) async throws {
    let hub = try HubClient(url) { try String(contentsOfFile: folder + "/../token", encoding: .utf8) }
    let state = try hub.swarm().join(as: "writer").state
    let notes = try await state.shared("notes", initial: Notes(), store: SQLiteReplicaStore(folder: folder + "/notes"))
    let count = try await state.copy(of: "count", as: Int.self, store: SQLiteReplicaStore(folder: folder + "/count"))
    for await command in commands {
      var response = command
      switch command {
      case "show": response = "\(try await notes.untyped.value)"
      case "flush":
        try await notes.flush()
        try await count.flush()
      default:
        try notes.edit { value in
          value.marks.append(command)
          value.total += 1
        }
        try notes.append("<\(command)>", to: \.text)
        // Each mark has its own two bits, which show a repeated increment.
        try await count.edit { $0 += 1 << (2 * (Int(command) ?? 0)) }
        try await notes.save()
        try await count.save()
      }
      FileHandle.standardOutput.write(Data("\(response)\n".utf8))
    }
    try await notes.close()
    try await count.close()
  }
}
