import Foundation
import MoaiFlow
import MoaiFlowSQLite
import Testing

extension MoaiFlowProcess {
  /// Flips a bit wherever a text stands in the folder's file: of a value that was written over, in its entry alone.
  ///
  /// - Returns: the file as it is then.
  @discardableResult
  func damage(_ text: String) async throws -> [UInt8] {
    // Until then overwritten values stand in the newest checkpoints, too.
    let store = try await SQLiteStore(folder: folder)
    try await #require(store.open(.default) as? SQLiteJournal).settleRuns()
    try await store.close()
    let file = URL(fileURLWithPath: folder + "/swarms.sqlite")
    var bytes = [UInt8](try Data(contentsOf: file))
    let pattern = Array(text.utf8)
    let places = (0...(bytes.count - pattern.count)).filter { start in
      bytes[start] == pattern[0] && bytes[start..<start + pattern.count].elementsEqual(pattern)
    }
    try #require(!places.isEmpty)
    for place in places { bytes[place + 3] ^= 1 }
    try Data(bytes).write(to: file)
    return bytes
  }
}
