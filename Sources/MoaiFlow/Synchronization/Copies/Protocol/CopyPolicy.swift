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
    valueBytes = settings.limits.valueBytes
    texts = settings.policy(for: key)?.merge.typedPaths.map(Text.init) ?? []
  }

  private static let textForm = JSONRecord<Text>(.field("path", \.path, .path), .field("typed", \.isTyped, .flag)) {
    Text(path: $0, isTyped: $1)
  }

  /// Clients send an edit's ``EditRules`` only if the policy has this mark.
  private var acceptsEditRules: Bool { true }

  static let form = JSONRecord<CopyPolicy>(
    .field("value_bytes", \.valueBytes, .count), .field("texts", \.texts, .list(textForm.form)),
    .mark("edit_rules", \.acceptsEditRules)
  ) { valueBytes, texts, _ in CopyPolicy(valueBytes: valueBytes, texts: texts) }
}
