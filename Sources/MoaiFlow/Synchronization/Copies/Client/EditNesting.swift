import CMoaiSystem
import Synchronization

/// Refuses an edit inside another edit's closure if waiting for its copy's lock would never end.
enum EditNesting {
  /// For each thread in an edit, the copies that it has locked. It may still be waiting for the last one.
  private static let threads = Mutex<[UInt: [ObjectIdentifier]]>([:])

  static func enter(_ cell: CopyCell) throws(SwarmError) {
    let thread = moai_thread_id()
    let mayWait = threads.withLock { threads in
      // Follow the threads that wait for each other. Only this call could close a cycle, so the chain ends.
      var wanted: ObjectIdentifier? = ObjectIdentifier(cell)
      while let copy = wanted {
        if threads[thread]?.contains(copy) == true { return false }
        wanted = threads.values.first { $0.dropLast().contains(copy) }?.last
      }
      threads[thread, default: []].append(ObjectIdentifier(cell))
      return true
    }
    guard mayWait else {
      throw .invalid(field: "/value", "this edit would wait forever for the edit that contains it; make it afterwards")
    }
  }

  static func leave() {
    let thread = moai_thread_id()
    threads.withLock { threads in
      threads[thread]?.removeLast()
      if threads[thread] == [] { threads[thread] = nil }
    }
  }
}
