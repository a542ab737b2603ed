import Foundation

/// A running process, distinguished from a later one with the same process id.
package struct ProcessIdentity: Hashable, Sendable, CustomStringConvertible {
  private let number: pid_t
  /// The start time, in the system's own unit.
  private let start: Int

  package var description: String { "\(number).\(start)" }

  /// Nil if there is no such process, if it has exited, or if this user cannot see it.
  package init?(_ number: Int32) {
    #if canImport(Darwin)
      var info = kinfo_proc()
      var size = MemoryLayout<kinfo_proc>.stride
      var name = [CTL_KERN, KERN_PROC, KERN_PROC_PID, number]
      guard sysctl(&name, UInt32(name.count), &info, &size, nil, 0) == 0, size > 0 else { return nil }
      let time = info.kp_proc.p_un.__p_starttime
      start = time.tv_sec * 1_000_000 + Int(time.tv_usec)
    #else
      let file = open("/proc/\(number)/stat", O_RDONLY | O_CLOEXEC)
      guard file >= 0 else { return nil }
      defer { close(file) }
      var buffer = [UInt8](repeating: 0, count: 2_048)
      let line = buffer[..<max(0, read(file, &buffer, 2_048))]
      // proc(5): the program's name may contain anything. After it come the state and, as the 20th field, the start time.
      guard let nameEnd = line.lastIndex(of: UInt8(ascii: ")")) else { return nil }
      let fields = line[(nameEnd + 1)...].split(separator: UInt8(ascii: " "))
      guard fields.count >= 20, fields[0].first != UInt8(ascii: "Z"),
        let time = Int(String(decoding: fields[19], as: UTF8.self))
      else { return nil }
      start = time
    #endif
    self.number = number
  }

  init?(number text: String?) {
    guard let number = text.flatMap({ pid_t($0) }), number > 0 else { return nil }
    self.init(number)
  }

  /// Whether the process with this ``description`` still runs.
  static func isRunning(_ description: String) -> Bool {
    ProcessIdentity(number: description.split(separator: ".").first.map(String.init))?.description == description
  }
}
