/// The format of the file (`docs/internals/SQLite.md`). `Migrations/Schema+Steps.swift` creates its tables.
enum Schema {
  /// "Moai" in ASCII: what tells our files from other programs'.
  static let applicationID: Int32 = 0x4D6F_6169
  static let version = Int32(steps.count)
  /// Older files are read after they were brought up to date only.
  static let firstReadable: Int32 = 2
}

/// Where the entries of a swarm stand in the table `entry`: `swarm << 40 | revision`.
///
/// One integer key keeps payloads out of the inner pages of the tree and the entries of a swarm together.
enum Place {
  static let largestRevision: Int64 = 1 << 40 - 1
  static let largestSwarm: Int64 = 1 << 23 - 1

  static func of(swarm: Int64, revision: Int64) -> Int64 {
    swarm << 40 | revision
  }

  static func revision(of place: Int64) -> Int64 {
    place & largestRevision
  }
}
