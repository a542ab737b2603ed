import MoaiCRDT

/// The replication progress of one of the hubs that serve a swarm.
package struct HubProgress: Sendable, Hashable {
  /// The maximum length of an ID or name, in bytes.
  static let nameLimit = 256
  /// Milliseconds after which a silent hub is forgotten.
  static let memory: Int64 = 600_000
  /// Milliseconds after which a silent hub is forgotten if another has taken its name. Hubs report every second.
  static let succession: Int64 = 5_000
  /// The maximum number of hubs that are tracked.
  static let limit = 256

  /// Changes every time the hub starts.
  package let id: String
  /// The display name.
  package let name: String
  /// The last entry that the hub has applied.
  package let revision: Revision

  package init(id: String, name: String, revision: Revision) {
    (self.id, self.name, self.revision) = (id, name, revision)
  }

  func encode(into writer: inout ByteWriter) {
    for text in [id, name] { writer.string(text) }
    writer.signed(revision)
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    id = try reader.string("place.id", limit: HubProgress.nameLimit)
    name = try reader.string("place.name", limit: HubProgress.nameLimit)
    revision = try reader.signed("place.revision")
    guard revision >= 0 else { throw reader.failure(.malformed("a revision cannot be negative"), "place.revision") }
  }
}

/// The latest progress report from each of the other hubs.
struct PeerProgress: Sendable {
  private var heard: [String: (place: HubProgress, at: Int64)] = [:]

  /// - Parameter now: monotonic time.
  mutating func hear(_ place: HubProgress, at now: Int64) {
    heard = heard.filter { id, known in
      // A restarted hub has a new ID and its old name.
      let isReplaced = known.place.name == place.name && id != place.id
      return now - known.at < (isReplaced ? HubProgress.succession : HubProgress.memory)
    }
    guard heard[place.id] != nil || heard.count < HubProgress.limit else { return }
    heard[place.id] = (place, now)
  }

  /// Returns each report with its age in milliseconds.
  func all(at now: Int64) -> [(place: HubProgress, silence: Int64)] {
    heard.values.map { ($0.place, now - $0.at) }.filter { $0.silence < HubProgress.memory }
      .sorted { ($0.place.name, $0.place.id) < ($1.place.name, $1.place.id) }
  }
}
