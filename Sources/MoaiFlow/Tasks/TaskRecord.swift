public import MoaiCRDT

/// What the journal knows of a task.
///
/// The table of tasks has up to 2.7 slots for each record, so the parts that a waiting task lacks are boxed.
public struct TaskRecord: Sendable, Hashable {
  public var specification: TaskSpecification { request.specification }
  private var request: Request
  public var author: AgentID { request.author }
  /// Journal time, in milliseconds since 1970; so are all instants here.
  public var createdAt: Int64 { request.createdAt }
  public internal(set) var state = TaskState.waiting
  /// How often it was given out, releases not counted.
  public internal(set) var attempt: Int64 = 0
  /// Before this nobody gets it: what its maker asked for, or a failed attempt.
  public internal(set) var notBefore: Int64?
  /// When it is given up; nil: never, or whoever requeued it when that had passed has overruled it.
  public internal(set) var deadline: Int64?
  /// When it became ready the last time; nil: it never was.
  public internal(set) var readyAt: Int64?
  public internal(set) var lease: TaskLease? {
    get { boxedLease?.value }
    set { boxedLease = newValue.map { .value($0) } }
  }
  private var boxedLease: Boxed<TaskLease>?
  public internal(set) var result: StateValue?
  /// The newest attempts that came to nothing, oldest first, at most 5.
  public internal(set) var failures: [TaskFailure] = []
  /// The entry that ended it, and the lease under which that was done.
  public internal(set) var end: TaskEnd? {
    get { boxedEnd?.value }
    set { boxedEnd = newValue.map { .value($0) } }
  }
  private var boxedEnd: Boxed<TaskEnd>?
  /// The last entry that changed it.
  public internal(set) var revision: Revision

  /// The short ID: 1 for the swarm's first task. Nil for a task of an earlier release, until the next task is added.
  public internal(set) var number: Int?
  /// The last ten notes, oldest first.
  public internal(set) var notes: [TaskNote] = []
  /// The task whose `spawn` has added it, while that task is kept.
  public internal(set) var parent: TaskID? {
    get { boxedParent?.value }
    set { boxedParent = newValue.map { .value($0) } }
  }
  private var boxedParent: Boxed<TaskID>?
  /// Cancelled tasks that it waits for and that are forgotten.
  var lostDependencies = 0
  /// Whether only a claim that declares steps can take it. The ready queue depends on it, so do not change it while the
  /// task is ready.
  var usesSteps = false

  /// How the vote went for which it waits.
  enum Approval: UInt8, Sendable {
    case open, given, refused

    init(_ decision: Decision?) {
      switch decision {
      case nil: self = .open
      case .approved: self = .given
      case .rejected, .timeout, .withdrawn: self = .refused
      }
    }
  }

  var approval = Approval.open

  static let failureLimit = 5

  /// The parts that never change. They are on the heap, because records are copied often.
  private final class Request: Sendable, Hashable {
    let specification: TaskSpecification
    let author: AgentID
    let createdAt: Int64

    init(_ specification: TaskSpecification, by author: AgentID, at time: Int64) {
      self.specification = specification
      self.author = author
      createdAt = time
    }

    static func == (left: Request, right: Request) -> Bool {
      left === right
        || (left.specification, left.author, left.createdAt) == (right.specification, right.author, right.createdAt)
    }

    func hash(into hasher: inout Hasher) { hasher.combine(specification) }
  }

  /// Tasks before it that are not completed, and how many of these never will be by themselves. Worked out from the others.
  var missing = 0
  var broken = 0

  /// The same task with something else to do.
  func changed(to specification: TaskSpecification) -> TaskRecord {
    var new = TaskRecord(specification, by: author, at: revision, createdAt)
    (new.state, new.attempt, new.failures, new.end, new.readyAt) = (state, attempt, failures, end, readyAt)
    (new.number, new.notes) = (number, notes)
    new.usesSteps = usesSteps
    new.parent = parent
    return new
  }

  /// Only the newest failure of an unfinished task keeps its traceback.
  mutating func dropFailureDetail() {
    if failures.last?.detail != nil { failures[failures.count - 1].detail = nil }
  }

  /// The same task in the same state, for any agent.
  var unassigned: TaskRecord {
    var (record, wanted) = (self, specification)
    wanted.agent = nil
    record.request = Request(wanted, by: author, at: createdAt)
    return record
  }

  init(_ specification: TaskSpecification, by author: AgentID, at revision: Revision, _ time: Int64) {
    request = Request(specification, by: author, at: time)
    notBefore = specification.notBefore
    deadline = specification.deadline
    self.revision = revision
  }
}

/// Who holds a task, and until when.
public struct TaskLease: Sendable, Hashable {
  public let agent: AgentID
  /// The entry that gave it.
  public let epoch: Epoch
  public let revision: Revision
  public internal(set) var expiresAt: Int64
  public internal(set) var milliseconds: Int64
}

/// An attempt that came to nothing.
public struct TaskFailure: Sendable, Hashable {
  public let attempt: Int64
  public let agent: AgentID?
  public let reason: UTF8String
  public let time: Int64
  /// The traceback, if the worker has sent one. Only a task's newest failure keeps it.
  public internal(set) var detail: String?
}

/// How a task ended.
public struct TaskEnd: Sendable, Hashable {
  public let revision: Revision
  public let time: Int64
  /// How it was completed; nil: it was not.
  public let completion: TaskCompletion?

  package init(revision: Revision, time: Int64, completion: TaskCompletion?) {
    self.revision = revision
    self.time = time
    self.completion = completion
  }
}

/// What is told again when somebody completes a task again under the same lease.
public struct TaskCompletion: Sendable, Hashable {
  public let agent: AgentID
  public let token: LeaseToken
  /// What the writes did that it came with.
  public let keys: [KeyResult]
  /// Of everything that it said; 0: nobody has kept it.
  let requestHash: UInt64
}

extension TaskState {
  /// Whether it takes part no more, unless somebody requeues it.
  public var isFinal: Bool { self == .completed || self == .dead || self == .cancelled }

  /// Whether it is completed or cancelled. A dead task is not settled, because it needs a person's decision.
  package var isSettled: Bool { self == .completed || self == .cancelled }
}
