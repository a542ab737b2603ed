import MoaiCRDT

/// How long a swarm keeps completed and cancelled tasks, with their results.
///
/// The newest ``count`` tasks always stay. Older tasks stay for ``milliseconds``, as long as all finished tasks fit into
/// ``bytes``. A task that an unfinished task depends on always stays, and counts towards no limit.
public struct TaskRetention: Sendable, Hashable {
  public var count: Int64
  public var milliseconds: Int64
  /// A task counts as the JSON of its payload and result, plus 1 KiB.
  public var bytes: Int64

  public static let defaultCount: Int64 = 10_000
  public static let defaultMilliseconds: Int64 = 24 * 60 * 60 * 1000
  public static let defaultBytes: Int64 = 256 * 1024 * 1024

  public init(count: Int64 = defaultCount, milliseconds: Int64 = defaultMilliseconds, bytes: Int64 = defaultBytes) {
    self.count = count
    self.milliseconds = milliseconds
    self.bytes = bytes
  }

  /// The names of the settings under `limits`, in their stored order.
  static var settings: [(name: String, path: WritableKeyPath<TaskRetention, Int64>)] {
    [("finished_tasks", \.count), ("finished_task_ms", \.milliseconds), ("finished_task_bytes", \.bytes)]
  }
}
