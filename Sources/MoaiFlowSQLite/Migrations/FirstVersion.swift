import Foundation
import GRDB
import MoaiFlow

/// What version 1 of the format did otherwise: an entry had one checksum, over what it followed on and its own content.
enum FirstVersion {
  /// Gives swarms and entries the checksums of version 2. An entry that did not match its checksum gets one that it does
  /// not match either.
  static func addChecksums(in db: Database) throws {
    var swarms: [SwarmRow] = []
    try RawStatement(db, "SELECT id, name, epoch FROM swarm").query { _ in
    } row: { row in
      let name = try SwarmName(row.text(1))
      swarms.append(SwarmRow(id: row.int64(0), name: name, epoch: Epoch(UInt64(bitPattern: row.int64(2)))))
      return true
    }
    for swarm in swarms {
      let root = EntryChecksum.root(of: swarm.epoch)
      try SwarmRows.setHorizon(Tail(head: 0, link: root), of: swarm, in: db)
      try addChecksums(to: swarm, root: root, in: db)
    }
  }

  private static func addChecksums(to swarm: SwarmRow, root: UInt64, in db: Database) throws {
    var (previous, link) = (root, root)
    let update = try RawStatement(db, "UPDATE entry SET checksum = ?, link = ? WHERE place = ?")
    let entries = try RawStatement(
      db, "SELECT place, appendedAt, link, payload FROM entry WHERE place BETWEEN ? AND ? ORDER BY place")
    try entries.query {
      try $0.bind(Place.of(swarm: swarm.id, revision: 0), at: 1)
      try $0.bind(Place.of(swarm: swarm.id, revision: Place.largestRevision), at: 2)
    } row: { row in
      let (place, appendedAt, payload) = (row.int64(0), row.int64(1), row.bytes(3))
      let stored = UInt64(bitPattern: row.int64(2))
      var hash = StableHash(seed: previous)
      hash.combine(Place.revision(of: place))
      hash.combine(appendedAt)
      hash.combine(bytes: payload)
      let checksum = payload.withUnsafeBytes {
        EntryChecksum.of(revision: Place.revision(of: place), appendedAt: appendedAt, payload: $0, in: swarm)
      }
      link = EntryChecksum.link(of: checksum, after: link)
      try update.run {
        try $0.bind(Int64(bitPattern: hash.finalize() == stored ? checksum : ~checksum), at: 1)
        try $0.bind(Int64(bitPattern: link), at: 2)
        try $0.bind(place, at: 3)
      }
      previous = stored
      return true
    }
  }
}
