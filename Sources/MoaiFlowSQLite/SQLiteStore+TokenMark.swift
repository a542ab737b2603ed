import GRDB
package import MoaiFlow

/// Marks a backup whose source required access tokens, so that a hub does not serve the copy to every caller.
///
/// The mark is an empty table. Programs that do not know it ignore it, so the file's format has the same version.
enum TokenMark {
  private static let table = "requiresTokens"

  static func set(in db: Database) throws { try db.execute(sql: "CREATE TABLE IF NOT EXISTS \(table) (unused)") }
  static func isSet(in db: Database) throws -> Bool { try db.tableExists(table) }
  static func clear(in db: Database) throws { try db.execute(sql: "DROP TABLE IF EXISTS \(table)") }
}

extension SQLiteStore {
  /// Whether the swarms came from a backup of a hub with tokens, and the folder has not taken over that requirement.
  package func hasTokenMark() async throws(JournalError) -> Bool { try await file.read(TokenMark.isSet) }

  package func clearTokenMark() async throws(JournalError) {
    try await file.writer().change { try TokenMark.clear(in: $0.db) }
  }
}
