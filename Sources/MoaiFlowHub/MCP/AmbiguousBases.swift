import MoaiCRDT
import MoaiFlow
import Synchronization

/// Lets a released program continue after its base was refused as ambiguous.
///
/// Such a program reads a key again and passes the revision, which still is that of its own merged write. It would be
/// refused for ever. So if an agent was refused and has then read the whole value, that revision means the value it read.
final class AmbiguousBases: Sendable {
  private struct Reader: Hashable {
    let epoch: Epoch
    let agent: AgentID
    let key: StateKey
  }

  private enum Progress {
    case refused
    case read(revision: StateValue?, cursor: StateValue?, base: StateValue?)
  }

  /// Forgetting a reader costs it one more refusal.
  private static let limit = 4_096

  private let readers = Mutex<[Reader: Progress]>([:])

  func noteRefusal(of key: StateKey, to agent: AgentID, in epoch: Epoch) {
    readers.withLock { readers in
      if readers.count >= AmbiguousBases.limit { readers = [:] }
      readers[Reader(epoch: epoch, agent: agent, key: key)] = .refused
    }
  }

  /// - Parameter isTrimmed: whether the key's last write is behind the horizon, which makes its revision ambiguous.
  func noteRead(_ reading: StateObject, of key: StateKey, by agent: AgentID, in epoch: Epoch, isTrimmed: Bool) {
    let reader = Reader(epoch: epoch, agent: agent, key: key)
    readers.withLock { readers in
      if isTrimmed {
        if readers.count >= AmbiguousBases.limit { readers = [:] }
      } else {
        guard case .refused? = readers[reader] else { return }
      }
      readers[reader] = .read(revision: reading["revision"], cursor: reading["cursor"], base: reading["base"])
    }
  }

  /// The exact base that a revision or cursor means for this agent, if it is known.
  func base(for given: StateValue, of key: StateKey, by agent: AgentID, in epoch: Epoch) -> StateValue? {
    let progress = readers.withLock { $0[Reader(epoch: epoch, agent: agent, key: key)] }
    guard case .read(let revision, let cursor, let base)? = progress else { return nil }
    return given == revision || given == cursor ? base : nil
  }
}
