import MoaiCRDT

// A facet is a subsystem for one kind of thing, such as tasks, messages or votes. It has its own folder, and three types
// for the journal: a command, an outcome and a refusal. Code that shows, stores or sends them uses these protocols, and so
// need not know the facet.

/// What may be asked of a facet.
protocol FacetCommand: Sendable, Hashable {
  /// The name of ``json`` among the fields of a log's entry.
  var name: UTF8String { get }
  var json: StateValue { get }
  /// What was asked, in a few words.
  var summary: String { get }
  /// The writes that the entry makes; a replica's delta makes them unless a rule refuses them. The writes of a decision belong to the
  /// proposal, and not to the entry that decides.
  var writes: [KeyWrite] { get }
}

extension FacetCommand {
  var writes: [KeyWrite] { [] }
}

/// What a facet answers to a command that was applied.
protocol FacetOutcome: Sendable, Hashable {
  /// Stands before the facet's bytes in those of an ``Outcome``. No refusal has the same tag, and a tag never changes its meaning.
  static var tag: UInt8 { get }
  /// The outcome with its case.
  var result: Outcome.Result { get }
  /// The name of ``json`` among the fields of an outcome.
  var name: UTF8String { get }
  var json: StateValue { get }
  /// What came of the command, in a few words.
  var summary: String { get }
  /// Whether the entry's own writes were made.
  var hasWritten: Bool { get }

  func encode(into writer: inout ByteWriter)
  init(from reader: inout ByteReader) throws(DecodingFailure)
}

extension FacetOutcome {
  var summary: String { "applied" }
  var hasWritten: Bool { false }
}

/// Why a facet changed nothing.
protocol FacetRefusal: Error, Hashable {
  /// As ``FacetOutcome/tag``.
  static var tag: UInt8 { get }
  /// Every word that ``code`` may be, with what it means to the caller.
  static var codes: [String: RefusalStatus] { get }
  /// The refusal with its case.
  var refusal: Refusal { get }
  /// A word for programs. If facets share one, ``members`` tells their refusals apart.
  var code: String { get }
  /// For people: what is wrong, and what to do.
  var description: String { get }
  /// What a program needs beside the code. ``init(code:_:)`` reads it again.
  var members: WireFields { get }

  func encode(into writer: inout ByteWriter)
  init(from reader: inout ByteReader) throws(DecodingFailure)
  /// Nil if a code with these members belongs to another facet.
  init?(code: String, _ members: WireObject) throws(WireError)
}

/// What a refusal means to the caller, by the numbers that HTTP has for it.
package enum RefusalStatus: Int, Sendable {
  case malformed = 400
  case notAllowed = 403
  case notFound = 404
  /// The state is not as the request needs it.
  case conflict = 409
  case gone = 410
  case conditionFailed = 412
  case tooLarge = 413
  case invalid = 422
}
