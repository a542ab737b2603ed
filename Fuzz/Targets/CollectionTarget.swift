import MoaiCRDT
import MoaiFlow

/// The JSON with which a client opens a collection, or the data of a `rows` or `refused` event.
///
/// An accepted message round-trips.
package enum CollectionTarget: FuzzTarget {
  package static let name = "collection"
  package static let words = ["source", "prefix", "fields", "where", "cursor", "rows", "opened", "reset", "detail"]
    .map { "\"\($0)\":" }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    guard let json = try? JSONParser().parse(input) else { return false }
    var isAccepted = false
    if let opening = opening(json) {
      isAccepted = true
      try Finding.unless(self.opening(opening.wireFields.json) == opening, "the opening does not round-trip")
    }
    for name in ["rows", "refused"] {
      guard let written = (try? CopyEvent(name: name, data: json))?.json.data else { continue }
      isAccepted = true
      try JSONTarget.checkWriting(written)
      let again = (try? CopyEvent(name: name, data: written))?.json.data
      try Finding.unless(again == written, "the event \(name) does not round-trip")
    }
    return isAccepted
  }

  private static func opening(_ json: StateValue) -> CollectionOpening? {
    try? CollectionOpening(fields: WireObject(answer: json, at: .root))
  }

  package static func seeds() async throws -> [[UInt8]] {
    let id = #""00000000000000c1""#
    let cursor = #""cursor": "000000000000000e-7""#
    return [
      #"{"copy_id": \#(id), "source": "questions"}"#,
      """
      {"copy_id": \(id), \(cursor), "prefix": "tickets/", "fields": ["title", "café", "title"], \
      "where": {"status": ["open", null, 1, 1.0], "owner": [{"id": [2]}]}}
      """,
      #"{"copies": [\#(id)], \#(cursor), "rows": {"a": {"n": 1.5}, "b": null}, "opened": true, "reset": true}"#,
      #"{"copies": [\#(id)], "detail": "too many collections"}"#,
    ].map { Array($0.utf8) }
  }
}
