/// Decides which large merges run. Each swarm runs one at a time, and the swarms take turns.
struct MergeQueue<Ticket: Sendable>: Sendable {
  struct Job: Sendable {
    /// Nil for the merges that belong to no swarm.
    let swarm: Epoch?
    let bytes: Int
    let ticket: Ticket
  }

  private let byteLimit: Int
  /// The job on each thread.
  private var running: [Job?]
  /// The next job of each swarm that has none running, in the order of their turns.
  private var ready: ArraySlice<Job> = []
  /// The later jobs of each swarm that has a running or ready one. The limits on requests bound their number.
  private var later: [Epoch?: ArraySlice<Job>] = [:]

  /// - Parameter byteLimit: the total size of the running jobs. A larger job runs alone.
  init(threads: Int, byteLimit: Int) {
    running = Array(repeating: nil, count: threads)
    self.byteLimit = byteLimit
  }

  /// - Returns: the jobs to start.
  mutating func add(_ job: Job) -> [(ticket: Ticket, thread: Int)] {
    if later[job.swarm] == nil {
      later[job.swarm] = []
      ready.append(job)
    } else {
      later[job.swarm]?.append(job)
    }
    return startJobs()
  }

  /// - Returns: the jobs to start.
  mutating func finishJob(on thread: Int) -> [(ticket: Ticket, thread: Int)] {
    guard let job = running[thread].take() else { preconditionFailure("thread \(thread) has no job") }
    if let next = later[job.swarm]?.popFirst() { ready.append(next) } else { later[job.swarm] = nil }
    return startJobs()
  }

  /// No job passes a job that does not fit yet, which could otherwise wait forever.
  private mutating func startJobs() -> [(ticket: Ticket, thread: Int)] {
    var started: [(ticket: Ticket, thread: Int)] = []
    while let job = ready.first, let thread = running.firstIndex(where: { $0 == nil }) {
      let used = running.reduce(0) { $0 + ($1?.bytes ?? 0) }
      guard used == 0 || used + job.bytes <= byteLimit else { break }
      running[thread] = ready.removeFirst()
      started.append((job.ticket, thread))
    }
    return started
  }
}
