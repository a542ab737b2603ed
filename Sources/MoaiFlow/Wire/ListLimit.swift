import MoaiCRDT

/// Limits on the length of lists in a request. They are checked before the elements are parsed, so that a long list
/// costs the hub no more than reading its JSON.
package enum ListLimit {
  package static let writes = StatePlanner.keyLimit
  package static let tasks = TaskPlan.sizeRange.upperBound
  package static let completions = 1_000
  package static let messages = MessageID.indexRange.count
  package static let acknowledgements = MessageCommand.acknowledgeLimit
  /// For lists of names. Their own limits are checked later, because duplicates do not count.
  package static let names = 20_000

  static func check(_ elements: [StateValue], atMost limit: Int, at place: JSONPointer) throws(WireError) {
    guard elements.count <= limit else {
      throw WireError(place, "must have at most \(limit) elements, not \(elements.count)")
    }
  }
}
