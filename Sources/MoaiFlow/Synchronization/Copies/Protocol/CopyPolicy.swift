import MoaiCRDT

/// The settings of a swarm that a copy needs.
package struct CopyPolicy: Sendable, Hashable {
  struct Text: Sendable, Hashable {
    /// The segment `*` matches any field or index.
    let path: DocumentPath
    let isTyped: Bool
  }

  var valueBytes = SwarmLimits.smallValueBytes
  /// The first item that matches a path decides.
  var texts: [Text] = []
  /// Whether an edit may carry ``EditRules``. A hub of 0.6.0 refuses them.
  var acceptsEditRules = false

  /// Adds the texts that an edit's rules name, after those of the key's policy.
  mutating func addTexts(of rules: EditRules) {
    for entry in rules.entries where entry.rule == .standard(.text) && texts.count < 2 * MergeRules.limit {
      if !texts.contains(where: { $0.path == entry.path }) { texts.append(Text(path: entry.path, isTyped: true)) }
    }
  }

  func isTyped(_ path: DocumentPath) -> Bool {
    texts.first {
      $0.path.segments.count == path.segments.count && MergeRules.matches($0.path, startOf: path.segments)
    }?
    .isTyped ?? false
  }
}

extension CopyPolicy {
  init(of key: StateKey, in settings: SwarmSettings) {
    acceptsEditRules = true
    valueBytes = settings.limits.valueBytes
    texts = settings.policy(for: key)?.merge.typedPaths.map(Text.init) ?? []
  }

  private static let textForm = JSONRecord<Text>(.field("path", \.path, .path), .field("typed", \.isTyped, .flag)) {
    Text(path: $0, isTyped: $1)
  }

  static let form = JSONRecord<CopyPolicy>(
    .field("value_bytes", \.valueBytes, .count), .field("texts", \.texts, .list(textForm.form))
  ) { CopyPolicy(valueBytes: $0, texts: $1) }
  .adding(\.acceptsEditRules) { .mark("edit_rules", $0) }
}
