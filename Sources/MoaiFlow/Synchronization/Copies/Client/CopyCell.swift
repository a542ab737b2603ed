import Synchronization

enum CopyPhase: Sendable {
  case opening, open, closing, closed
  case failed(SwarmError)

  var failure: SwarmError? { if case .failed(let error) = self { error } else { nil } }
}

/// A copy's state behind a lock, so that its link and synchronous callers can share it.
///
/// An edit holds that lock while the program's closure runs. Readers use ``view``, which has its own lock.
final class CopyCell: Sendable {
  struct View: Sendable {
    var phase = CopyPhase.opening
    /// The shown value. It is kept current only if the cell has an observer.
    var shown: StateValue?
    fileprivate var observer: (@Sendable () -> Void)?
  }

  let rejections = Mutex(RejectionRouter())
  private let state: Mutex<CopyState>
  private let published = Mutex(View())

  init(_ state: CopyState) { self.state = Mutex(state) }

  var view: View { published.withLock { $0 } }

  /// Calls `observer` after each change of the view, without holding a lock.
  func observe(_ observer: @escaping @Sendable () -> Void) {
    published.withLock { $0.observer = observer }
    change { _ in }
  }

  /// Runs a closure that does not change the shown value.
  func withState<Result: Sendable>(_ body: (inout CopyState) -> Result) -> Result { state.withLock { body(&$0) } }

  /// Runs a closure that may change the shown value.
  func change<Result: Sendable, Failure>(_ body: (inout CopyState) throws(Failure) -> Result) throws(Failure) -> Result
  {
    var observer: (@Sendable () -> Void)?
    defer { observer?() }
    return try state.withLock { (state) throws(Failure) in
      let result = try body(&state)
      let old = view
      guard old.observer != nil else { return result }
      let shown = state.shown()
      published.withLock { $0.shown = shown }
      if shown != old.shown { observer = old.observer }
      return result
    }
  }

  /// Runs an edit, or throws if the copy is not open.
  func edit<Result: Sendable>(_ body: (inout CopyState) throws(SwarmError) -> Result) throws(SwarmError) -> Result {
    try EditNesting.enter(self)
    return try change { (state) throws(SwarmError) in
      defer { EditNesting.leave() }
      let phase = view.phase
      guard case .open = phase else { throw phase.failure ?? .closed }
      let next = state.value.lastNumber + 1
      defer { if state.value.lastNumber >= next { rejections.withLock { $0.noteEdit(next, by: .current) } } }
      return try body(&state)
    }
  }

  /// Waits for a running edit, so that no edit is recorded after the copy has begun to close.
  func enter(_ phase: CopyPhase) {
    state.withLock { _ in published.withLock { $0.phase = phase } }
    if case .closing = phase { return }
    view.observer?()
  }
}
