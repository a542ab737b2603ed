import MoaiCRDT

/// The body of `POST /v1/merge`.
package struct MergeRequest: Sendable {
  package let base: StateValue?
  package let stored: StateValue
  package let written: StateValue
  package let merge: DocumentMerge
  package var rules: MergeRules?
  package var format: DocumentFormat?

  package init(base: StateValue?, stored: StateValue, written: StateValue, merge: DocumentMerge) {
    self.base = base
    self.stored = stored
    self.written = written
    self.merge = merge
  }

  package static let form = JSONRecord<MergeRequest>(
    .optional("base", \.base, .anything), .field("stored", \.stored, .anything),
    .field("written", \.written, .anything),
    .all(of: \.merge, DocumentMerge.form)
  ) { MergeRequest(base: $0, stored: $1, written: $2, merge: $3) }
  .adding(\.rules) { .optional("merge", $0, MergeRules.form) }
  .adding(\.format) { .optional("format", $0, .word) }

  /// Checks the values against the limits of a swarm, and merges them.
  package func outcome() async throws(SwarmError) -> MergeOutcome {
    try base?.checkAsDocument(field: "/base")
    try stored.checkAsDocument(field: "/stored")
    try written.checkAsDocument(field: "/written")
    return await MergeLane.run(for: nil, bytes: max(base?.encodedSize ?? 0, stored.encodedSize, written.encodedSize)) {
      merge.merge(base: base, stored: stored, written: written, rules: rules ?? MergeRules(), format: format ?? .text)
    }
  }
}
