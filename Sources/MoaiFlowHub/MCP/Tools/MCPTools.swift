extension MCPTool {
  /// All tools, the core tools first.
  package static let all = byTopic.filter(\.isCore) + byTopic.filter { !$0.isCore }

  private static let byTopic = agents + tasks + reservations + questions + state + votes + messages
}
