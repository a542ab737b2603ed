import MoaiCRDT

/// How far one of the hubs that serve a swarm has come.
package struct HubProgress: Sendable, Hashable {
  /// Bytes of an id or a name at most.
  static let nameLimit = 256
  /// Milliseconds after which a hub that is silent is forgotten.
  static let memory: Int64 = 600_000
  /// Milliseconds of silence after which one has ended in whose place another one speaks: hubs speak every second.
  static let succession: Int64 = 5_000
  /// Hubs that are remembered at most.
  static let limit = 256

  /// New at every start of the hub.
  package let id: String
  /// What people know it by.
  package let name: String
  /// The last entry that it has applied.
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

/// What the hubs of a swarm said of their places.
struct PeerProgress: Sendable {
  private var heard: [String: (place: HubProgress, at: Int64)] = [:]

  /// - Parameter now: by the clock that never goes back.
  mutating func hear(_ place: HubProgress, at now: Int64) {
    heard = heard.filter { id, known in
      // A hub that was started again has a new id and its old name.
      let isReplaced = known.place.name == place.name && id != place.id
      return now - known.at < (isReplaced ? HubProgress.succession : HubProgress.memory)
    }
    guard heard[place.id] != nil || heard.count < HubProgress.limit else { return }
    heard[place.id] = (place, now)
  }

  /// With the milliseconds since each said so.
  func all(at now: Int64) -> [(place: HubProgress, silence: Int64)] {
    heard.values.map { ($0.place, now - $0.at) }.filter { $0.silence < HubProgress.memory }
      .sorted { ($0.place.name, $0.place.id) < ($1.place.name, $1.place.id) }
  }
}
