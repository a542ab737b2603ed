import Foundation

/// Finds processes through Linux's `/proc`. On other systems it finds none.
enum ProcessTable {
  /// The children of a process, their children, and so on.
  static func descendants(of root: pid_t) -> [pid_t] {
    var children: [pid_t: [pid_t]] = [:]
    for process in all {
      // The fields after the name are the state and the parent. The name may contain any byte.
      let status = read("/proc/\(process)/stat")
      guard let nameEnd = status.lastIndex(of: UInt8(ascii: ")")) else { continue }
      let fields = String(decoding: status[nameEnd...].prefix(32), as: UTF8.self).split(separator: " ")
      if fields.count > 2, let parent = pid_t(fields[2]) { children[parent, default: []].append(process) }
    }
    var found = [root]
    var index = 0
    while index < found.count {
      found += children.removeValue(forKey: found[index]) ?? []
      index += 1
    }
    return Array(found.dropFirst())
  }

  /// Kills the processes that inherited an environment variable with this value.
  ///
  /// This is the fallback for commands whose supervisor was itself killed.
  static func killProcesses(with variable: String, equalTo value: String) {
    let entry = Array("\(variable)=\(value)".utf8)[...]
    for _ in 0..<100 {
      let marked = all.filter { $0 != getpid() && read("/proc/\($0)/environ").split(separator: 0).contains(entry) }
      if marked.isEmpty { return }
      for process in marked { kill(process, SIGKILL) }
      usleep(10_000)
    }
  }

  private static var all: [pid_t] {
    ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).compactMap { pid_t($0) }
  }

  /// Files in `/proc` report a size of zero, so they must be read to their end.
  private static func read(_ path: String) -> [UInt8] {
    let file = open(path, O_RDONLY | O_CLOEXEC)
    guard file >= 0 else { return [] }
    defer { close(file) }
    var (contents, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 4_096))
    while case let count = Foundation.read(file, &buffer, buffer.count), count > 0 { contents += buffer[..<count] }
    return contents
  }
}
