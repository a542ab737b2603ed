import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace
import Synchronization

/// Lets a sandboxed client share the user's login during one turn.
///
/// A refresh token works once, and the client's own lock covers only its private folder. The sandbox's proxy therefore
/// holds back each connection to the token server until the runner has the same lock in the user's folder. If another
/// client has refreshed meanwhile, the connection is refused, and the client finds the new tokens in its copy.
final class SharedLogin: Sendable {
  /// A request to the token server, and the user's locks that are held for it.
  private struct Refresh {
    let locks: [LoginLock]
    let client: Connection
    let login: StateObject?
    var deadline = SuspendingClock.now + SharedLogin.refreshLimit
  }

  private struct State {
    var copy: LoginCopy
    var refresh: Refresh?
    var lastCheck = SuspendingClock.now
    var hasEnded = false

    /// The client may have read its refresh token just before the copy was replaced.
    var mayHaveSpentToken: Bool { copy.replacedAt.map { .now - $0 < SharedLogin.replacementMargin } ?? false }

    mutating func endRefresh() {
      // A connection that stayed open would carry the next refresh past the lock.
      refresh?.client.end()
      refresh = nil
    }
  }

  /// The longest wait for the lock. Claude Code gives up a refresh after 30 s.
  private static let lockWait = Duration.seconds(20)
  private static let refreshLimit = Duration.seconds(60)
  /// How long a client may take to save its tokens after it has closed the connection.
  private static let saveWait = Duration.seconds(5)
  private static let replacementMargin = Duration.seconds(10)
  private static let interval = Duration.milliseconds(50)

  private let format: LoginFormat
  /// The folders that exist in the sandbox while the client refreshes. Empty if the client takes no such lock.
  private let privateLocks: [String]
  private let state: Mutex<State>

  init(_ copy: LoginCopy) {
    format = copy.format
    privateLocks = copy.format.refreshLocks.prefix(1).compactMap { kind -> String? in
      guard case .folder(let suffix) = kind else { return nil }
      return copy.privateFolder + suffix
    }
    state = Mutex(State(copy: copy))
  }

  /// Whether the user or another agent changed the login during the turn.
  var wasReplaced: Bool { state.withLock { $0.copy.replacedAt != nil } }

  private var mayBeRefreshing: Bool { privateLocks.allSatisfy { PrivateFiles.status(of: $0) != nil } }

  func begin() throws { try state.withLock { try $0.copy.create() } }

  /// Call this often while the client runs. After an error, the next call tries again.
  func step() {
    state.withLock { state in
      guard SuspendingClock.now - state.lastCheck >= SharedLogin.interval else { return }
      state.lastCheck = .now
      // The client saves before it unlocks, so its lock must be read before its tokens.
      let isOver = !mayBeRefreshing
      let isSaved = (try? state.copy.synchronize()) != nil
      guard let refresh = state.refresh else { return }
      for lock in refresh.locks { lock.sendHeartbeat() }
      let hasNewTokens = state.copy.agreed != refresh.login && !state.mayHaveSpentToken
      if isSaved && (isOver || hasNewTokens) || SuspendingClock.now > refresh.deadline { state.endRefresh() }
    }
  }

  /// Stores the last refresh, and deletes the copy.
  func end() throws {
    try state.withLock { state in
      state.hasEnded = true
      defer { state.endRefresh() }
      try state.copy.synchronize()
      try state.copy.delete()
    }
  }

  /// Calls `relay` for a connection of the sandbox. A refresh first waits for the user's lock, and may be refused.
  func admit(_ client: Connection, to endpoint: Endpoint, relay: () -> Void) {
    guard endpoint.host == format.tokenHost, mayBeRefreshing else { return relay() }
    guard beginRefresh(for: client) else { return client.respond(503, "Another client is refreshing the login") }
    relay()
    state.withLock { state in
      guard privateLocks.isEmpty, state.refresh?.client === client else { return }
      state.refresh?.deadline = .now + SharedLogin.saveWait
    }
  }

  private func beginRefresh(for client: Connection) -> Bool {
    let deadline = SuspendingClock.now + SharedLogin.lockWait
    while SuspendingClock.now < deadline {
      let decision = state.withLock { state -> Bool? in
        guard !state.hasEnded, !state.mayHaveSpentToken else { return false }
        guard state.refresh == nil, let locks = LoginLock.all(format.refreshLocks, in: state.copy.userFolder) else {
          return nil
        }
        guard (try? state.copy.synchronize()) != nil, !state.mayHaveSpentToken else { return false }
        state.refresh = Refresh(locks: locks, client: client, login: state.copy.agreed)
        return true
      }
      if let decision { return decision }
      Thread.sleep(forTimeInterval: 0.05)
    }
    return false
  }
}
