import Foundation

/// A running process, distinguished from a later one with the same process id.
package struct ProcessIdentity: Hashable, Sendable, CustomStringConvertible {
  private let number: pid_t
  /// The start time, in the system's own unit.
  private let start: Int64

  package var description: String { "\(number).\(start)" }

  /// Nil if there is no such process, if it has exited, or if this user cannot see it.
  package init?(_ number: Int32) {
    guard let process = SystemProcess(number), !process.isZombie else { return nil }
    self.number = number
    start = process.start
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
