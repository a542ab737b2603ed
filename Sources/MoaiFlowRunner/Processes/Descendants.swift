import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Finds and kills the processes that the commands of a slot have started.
///
/// Under a subreaper, parent IDs lead to all of them. Without one, an orphan is recognized by an earlier sighting, its
/// session, the slot's mark in its environment or its working folder. A process that has none of these escapes.
struct Descendants {
  private let slot: String
  private let mark: String?
  /// Nil after the supervisor has died.
  private var supervisor: SystemProcess?
  /// The start times of the processes that were last seen, by their IDs.
  private var known: [Int32: Int64] = [:]
  /// The sessions that descendants created. An ID is dropped when its session is empty, because it can then be reused.
  private var sessions: Set<Int32> = []
  private var searchesFolder = false

  private var recordFile: String { PathName.of("processes", in: slot) }

  /// For the supervisor, which has just started a command in a new session.
  init(of command: Int32, in slot: String, hasSubreaper: Bool) {
    self.slot = slot
    mark = hasSubreaper ? nil : ProcessInfo.processInfo.environment[CommandRunner.markVariable]
    supervisor = SystemProcess(getpid())
    sessions = [command]
    searchesFolder = !hasSubreaper
  }

  private init(recordedIn slot: String, mark: String) {
    self.slot = slot
    self.mark = mark
    for line in SmallFile.text(recordFile)?.split(separator: "\n") ?? [] {
      let fields = line.split(separator: " ")
      if fields.count == 2, let id = Int32(fields[0]) { known[id] = Int64(fields[1]) }
    }
  }

  /// Cleans up after a supervisor that was itself killed.
  static func killAbandoned(in slot: Slot, mark: String) {
    var descendants = Descendants(recordedIn: slot.folder, mark: mark)
    descendants.killAll()
  }

  /// Records the current descendants in the slot, before they lose their parents.
  mutating func track() {
    let before = known
    _ = find(includingStrays: false)
    if known != before { try? PrivateFiles.write(known.map { "\($0) \($1)\n" }.joined().utf8, to: recordFile) }
  }

  /// - Parameter anyRemain: an exact test, if there is one. A scan can miss a process that forks and exits.
  mutating func killAll(while anyRemain: (() -> Bool)? = nil) {
    // A process may never die if it is in uninterruptible sleep or has become root.
    let deadline = ContinuousClock.now + .seconds(10)
    while ContinuousClock.now < deadline, anyRemain?() != false {
      let stopped = stopAll()
      for process in stopped { kill(process.id, SIGKILL) }
      if anyRemain == nil, stopped.allSatisfy(\.isZombie) { break }
      usleep(2_000)
    }
    unlink(recordFile)
  }

  /// A stopped process cannot fork, and its children keep their parent.
  private mutating func stopAll() -> [SystemProcess] {
    var stopped: Set<Int32> = []
    var found: [SystemProcess] = []
    for _ in 0..<20 {
      found = find(includingStrays: true)
      let new = found.filter { stopped.insert($0.id).inserted }
      if new.isEmpty { break }
      for process in new { kill(process.id, SIGSTOP) }
    }
    return found
  }

  private mutating func find(includingStrays: Bool) -> [SystemProcess] {
    let all = SystemProcess.all.filter { $0.id != getpid() }
    let children = Dictionary(grouping: all, by: \.parent)
    let members = Dictionary(grouping: all, by: \.session)
    var pending = all.filter {
      $0.parent == supervisor?.id || known[$0.id] == $0.start || sessions.contains($0.session)
        || includingStrays && isStray($0)
    }
    var found: [SystemProcess] = []
    known = [:]
    while let process = pending.popLast() {
      guard known.updateValue(process.start, forKey: process.id) == nil else { continue }
      found.append(process)
      // Only the session that a process leads counts. A stray may be a member of the user's session.
      pending += children[process.id, default: []] + members[process.id, default: []]
    }
    sessions = sessions.union(known.keys).filter { members[$0] != nil }
    return found
  }

  private func isStray(_ process: SystemProcess) -> Bool {
    guard process.start >= supervisor?.start ?? 0 else { return false }
    if let mark, process.hasVariable(CommandRunner.markVariable, equalTo: mark) { return true }
    // A user's shell in the clone has a parent and a terminal. An editor or tmux server has HOME, but not the mark.
    return searchesFolder && process.parent == 1 && !process.hasTerminal
      && process.workingFolder.flatMap { PathName.relative($0, to: slot) } != nil
      && !process.hasVariable("HOME", equalTo: ProcessInfo.processInfo.environment["HOME"] ?? "")
  }
}
