/// The rules that an entry's version selects (`docs/internals/Semantics.md`, "Entry versions").
///
/// A released journal must replay to the same state, so the rules of a version never change.
struct EntryRules: OptionSet, Sendable {
  let rawValue: UInt8

  static let sessions = EntryRules(rawValue: 1 << 0)
  static let corrections = EntryRules(rawValue: 1 << 1)
  static let workers = EntryRules(rawValue: 1 << 2)
  static let documents = EntryRules(rawValue: 1 << 3)
  static let copies = EntryRules(rawValue: 1 << 4)
}

extension EntryRules {
  /// Versions 0 to 2 have none of these rules. They select variants of single commands.
  init(version: UInt64) {
    switch version {
    case Entry.sessionRulesVersion: self = [.sessions, .corrections]
    case Entry.workerRulesVersion: self = [.sessions, .corrections, .workers]
    case Entry.documentRulesVersion: self = [.sessions, .corrections, .workers, .documents]
    case Entry.copyRulesVersion...Entry.liveDocumentsVersion, Entry.settingsChangeVersion, Entry.taggedVersion,
      Entry.taskQuestionsVersion:
      self = [.sessions, .corrections, .workers, .documents, .copies]
    default: self = []
    }
  }
}
