import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowSQLite
import MoaiFlowWorkspace

/// A swarm's reservations at one revision.
///
/// For a large data folder it is cached in `sessions/SWARM/reservations.json`, so that a guard without a hub does not have to
/// load the swarm. The cache is used only while the journal ends at its revision, and can be deleted at any time.
struct ReservationSnapshot {
  private let cursor: Cursor
  /// Each reservation, and the time at which it or its task's lease expires, in milliseconds since 1970.
  private let entries: [(reservation: Reservation, end: Int64?)]

  init(of swarm: Swarm) async throws {
    // Read first: if the swarm changes during the reads below, the snapshot is outdated and will not be used.
    cursor = try await swarm.status().cursor
    var entries: [(reservation: Reservation, end: Int64?)] = []
    for reservation in try await swarm.allReservations() {
      var ends = [reservation.expiresAt]
      if let lease = reservation.request.lease {
        ends.append(try await swarm.tasks.status(of: lease.task)?.record.lease?.expiresAt)
      }
      entries.append((reservation, ends.compactMap(\.self).min()))
    }
    self.entries = entries
  }

  private init?(_ json: StateValue) {
    guard let cursor = json["cursor"]?.stringValue.flatMap({ Cursor($0) }), let list = json["entries"]?.arrayValue
    else { return nil }
    self.cursor = cursor
    entries = list.compactMap { entry in
      entry["reservation"].flatMap { try? Reservation.form.read(WireObject(answer: $0)) }.map {
        ($0, entry["end"]?.intValue)
      }
    }
    guard entries.count == list.count else { return nil }
  }

  /// The current snapshot of a swarm that no reachable hub serves.
  static func current(of name: SwarmName, in folder: DataFolder) async throws -> ReservationSnapshot {
    if folder.isLarge, let cached = SmallFile.json(path(for: name, in: folder.path)).flatMap(ReservationSnapshot.init) {
      let end = try await folder.reading { store in
        let journal = try await store.open(name)
        return Cursor(epoch: journal.epoch, revision: try await journal.head())
      }
      if end == cached.cursor { return cached }
    }
    let snapshot = try await folder.reading(name) { try await ReservationSnapshot(of: $0) }
    if folder.isLarge { snapshot.save(for: name, in: folder.path) }
    return snapshot
  }

  /// The reservations that have not expired. Without a hub, nothing removes expired ones from the swarm.
  var unexpired: [Reservation] {
    let now = Int64(Date.now.timeIntervalSince1970 * 1_000)
    return entries.filter { $0.end.map { now < $0 } ?? true }.map(\.reservation)
  }

  func save(for name: SwarmName, in folder: String) {
    let list: [StateValue] = entries.map {
      ["reservation": $0.reservation.json, "end": $0.end.map { .int($0) } ?? .null]
    }
    let json: StateValue = ["cursor": StateValue(cursor.description), "entries": .array(list)]
    SmallFile.replace(ReservationSnapshot.path(for: name, in: folder), with: JSONWriter.bytes(json))
  }

  private static func path(for name: SwarmName, in folder: String) -> String {
    PathName.of("reservations.json", in: SessionRegistry(of: name, in: folder).folder)
  }
}

extension DataFolder {
  /// Whether the database exceeds 1 MiB, so that loading a swarm may delay a tool call noticeably.
  var isLarge: Bool { SQLiteStore.fileSize(in: path) > 1 << 20 }
}
