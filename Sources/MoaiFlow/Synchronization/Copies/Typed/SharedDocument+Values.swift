import Synchronization

extension SharedDocument {
  /// The current value, followed by each new one. A slow reader skips to the newest.
  ///
  /// The sequence ends when the document or its swarm closes, or when the reading task is cancelled. It throws any
  /// other ``error``.
  public var values: Values { Values(document: self) }

  /// The type of ``SharedDocument/values``.
  public struct Values: AsyncSequence, Sendable {
    fileprivate let document: SharedDocument

    public func makeAsyncIterator() -> Iterator {
      let iterator = Iterator(document: document)
      var reader = WeakReference<Mailbox<Never>>()
      reader.object = iterator.changes
      document.readers.withLock { [reader] in $0 = $0.filter { $0.object != nil } + [reader] }
      return iterator
    }

    public struct Iterator: AsyncIteratorProtocol {
      fileprivate let document: SharedDocument
      fileprivate let changes = Mailbox<Never>(capacity: 0)
      fileprivate var last: StateValue?

      public mutating func next() async throws(SwarmError) -> Value? { try await next(isolation: #isolation) }

      public mutating func next(isolation actor: isolated (any Actor)?) async throws(SwarmError) -> Value? {
        while !Task.isCancelled {
          let view = document.cell.view
          if let shown = view.shown, shown != last {
            last = shown
            return try document.reading(of: shown).value
          }
          switch view.phase {
          case .closed, .failed(.closed): return nil
          case .failed(let error): throw error
          case .opening, .open, .closing: guard case .poked = await changes.take() else { return nil }
          }
        }
        return nil
      }
    }
  }
}
