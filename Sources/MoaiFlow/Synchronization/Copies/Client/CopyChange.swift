import MoaiCRDT

/// A change that the swarm has confirmed for a ``SynchronizedCopy``, or the outcome of one of the copy's own edits.
public struct CopyChange: Sendable, Hashable {
  /// The steps that changed the swarm's value. After a long gap, there is one step with the whole value.
  public let patch: [DocumentChange]
  public let cursor: Cursor
  /// The author. Nil for changes that the copy has missed, which arrive as one.
  public internal(set) var agent: AgentID?
  /// Whether the change decides an edit of this copy.
  public internal(set) var isOwn = false
  /// The edits of this copy that a concurrent write has hidden or ignored. A document has none.
  public internal(set) var lost: [LostEdit] = []
  /// Why the swarm rejected an edit of this copy. The copy has undone it.
  public internal(set) var rejection: Refusal?
  /// The parts of the new value that rest on a guess of the merge. Changes that arrive as one list none.
  public internal(set) var combined: [CombinedChange] = []
}

/// The changes of a ``SynchronizedCopy``. It ends when the copy closes, and throws if the copy fails.
///
/// A reader that falls 1,000 changes behind gets one change with the whole value instead.
public struct CopyChanges: AsyncSequence, Sendable {
  static let backlog = 1_000

  /// Keeps the copy open while its changes are read.
  let owner: any Sendable
  let link: CopyLink
  let copy: ReplicaID
  let mailbox: Mailbox<CopyChange>

  /// Only one iterator may read the sequence.
  public func makeAsyncIterator() -> Iterator { Iterator(changes: self, mailbox: mailbox) }

  public struct Iterator: AsyncIteratorProtocol {
    let changes: CopyChanges
    var mailbox: Mailbox<CopyChange>
    var ready: ArraySlice<CopyChange> = []

    public mutating func next() async throws(SwarmError) -> CopyChange? { try await next(isolation: #isolation) }

    public mutating func next(isolation actor: isolated (any Actor)?) async throws(SwarmError) -> CopyChange? {
      while ready.isEmpty {
        switch await mailbox.take() {
        case .elements(let changes): ready = changes[...]
        case .poked: continue
        case .overflowed:
          mailbox = Mailbox(capacity: CopyChanges.backlog)
          await changes.link.subscribe(mailbox, to: changes.copy, isBehind: true)
        case .ended(let error):
          if let error { throw error }
          return nil
        }
      }
      return ready.popFirst()
    }
  }
}

/// The losses and changes that a copy reports to its program.
struct CopyReports {
  private static let lossLimit = 100

  private(set) var lost: [LostEdit] = []
  /// A reader that leaves its loop does not unsubscribe.
  private var readers: [WeakReference<Mailbox<CopyChange>>] = []

  var hasReaders: Bool { !readers.isEmpty }

  mutating func subscribe(_ mailbox: Mailbox<CopyChange>) {
    var reader = WeakReference<Mailbox<CopyChange>>()
    reader.object = mailbox
    readers = readers.filter { $0.object != nil } + [reader]
  }

  mutating func note(_ change: CopyChange) {
    if !change.lost.isEmpty { lost = (lost + change.lost).suffix(CopyReports.lossLimit) }
    guard change.isOwn || !change.patch.isEmpty || !change.lost.isEmpty else { return }
    readers.removeAll { $0.object?.put(change) != true }
  }

  mutating func end(_ error: SwarmError?) {
    for reader in exchange(&readers, with: []) { reader.object?.end(error) }
  }
}
