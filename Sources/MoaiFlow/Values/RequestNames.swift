import MoaiCRDT

extension AgentID {
  /// Rejects a system author in a request's field that must name an agent or a person. Stored entries can have any name.
  func checkIsMember(_ field: String) throws(SwarmError) {
    if isSystemAuthor { throw .invalid(field: field, "\"\(name)\" is reserved") }
  }
}

extension DocumentPath {
  /// Parses a path that a caller gave in `field` of a request.
  package init(checking text: String, field: String = "/path") throws(SwarmError) {
    guard let path = DocumentPath(text) else { throw .invalid(field: field, DocumentPath.syntax) }
    self = path
  }
}
