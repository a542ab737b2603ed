public import MoaiCRDT

/// Asks who changed a key, when, and how (rule §6.1).
public struct HistoryQuery: Sendable, Hashable {
  package var key: StateKey
  /// Changes in one page at most; those of one entry stay together. A page also ends after some 4 MiB.
  package var limit: Int
  /// Only changes before this revision; nil: from the newest on.
  package var before: RevisionReference?
  /// If true, a document write has only its patch. That avoids rebuilding the values for its content.
  package var asPatches = false
  /// Whether a run of one agent's typing or streaming is one change. It needs ``asPatches``.
  package var combinesRuns = false

  package init(_ key: StateKey, limit: Int = 50, before: RevisionReference? = nil) {
    self.key = key
    self.limit = limit
    self.before = before
  }
}

/// The changes of a key, newest first, across its incarnations. What was refused, or wrote what was there already,
/// changed nothing and is not here.
public struct HistoryPage: Sendable, Hashable {
  public struct Change: Sendable, Hashable {
    public let revision: Revision
    public let agent: AgentID
    /// The host that acted for the agent.
    public let via: AgentID?
    public let timestamp: Timestamp
    public let type: CRDTType
    /// How many entries had changed the key in this incarnation, this one included.
    public let version: Int64
    /// Whether the key came into being with this change.
    public let isCreation: Bool
    /// What turns the value before into the value after. For a document write, it has whole top-level parts, and no
    /// operations if the query asked for patches.
    public internal(set) var content: StateChange.Content
    /// What was taken back, if the change is a rewind.
    public let rewind: RewindTarget?
    /// For a document write, the exact parts that changed.
    public internal(set) var patch: [DocumentChange] = []
    /// For a document write, up to 20 parts of the new value that rest on a guess of the merge.
    public internal(set) var combined: [CombinedChange] = []
    /// Set if the change is a run of several entries, of which it is the last.
    package internal(set) var firstRevision: Revision?
    /// If the query combines runs, the exact step of a change that is typing or streaming.
    var textStep: DocumentChange?
    /// The patch in the form that the history index stores.
    var documentPatch: DocumentPatch?
    /// Set if the content or the patch must still be read from the journal.
    var journalContent: JournalContent?
  }

  public let key: StateKey
  public let changes: [Change]
  /// What to give as `before` for the page after this one; nil: this is the last that can be read.
  public let next: Revision?
  /// Changes up to here can no longer be read.
  public let horizon: Revision
  /// How far the swarm had come.
  public let revision: Revision
}
