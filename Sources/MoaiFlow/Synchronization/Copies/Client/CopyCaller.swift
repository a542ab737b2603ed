import Synchronization

/// The task that edits or flushes a copy.
struct CopyCaller: Sendable, Equatable {
  /// One run of a worker's handler. Unlike a task, it shows when it has ended.
  final class Handler: Sendable {
    fileprivate static let current = TaskLocal<Handler?>(wrappedValue: nil)
    fileprivate let isRunning = Atomic(true)
  }

  /// Nil outside a task. A later task can get the number of one that has ended.
  let task: Int?
  var handler: Handler?

  static var current: CopyCaller {
    CopyCaller(task: withUnsafeCurrentTask { $0?.hashValue }, handler: Handler.current.get())
  }

  static func runAsHandler<Result>(_ body: () async throws -> Result) async rethrows -> Result {
    let handler = Handler()
    defer { handler.isRunning.store(false, ordering: .relaxed) }
    return try await Handler.current.withValue(handler, operation: body)
  }

  /// Whether this caller belongs to a running handler, and the other caller does not belong to it.
  func isInRunningHandler(apartFrom other: CopyCaller) -> Bool {
    handler !== other.handler && handler?.isRunning.load(ordering: .relaxed) == true
  }

  static func == (left: CopyCaller, right: CopyCaller) -> Bool {
    left.task == right.task && left.handler === right.handler
  }
}
