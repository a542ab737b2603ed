import Foundation
import MoaiFlow
import Synchronization

/// Standard output and standard error as commands use them.
///
/// What is printed depends on whether a person reads it: tables and colours on a terminal, tab-separated fields without
/// decoration in a pipe.
enum Terminal {
  /// Whether standard output goes to a person.
  static let isInteractive = isatty(STDOUT_FILENO) == 1

  /// Colours: on a terminal only, and not if `NO_COLOR` is set (no-color.org).
  static let hasColour: Bool = {
    let environment = ProcessInfo.processInfo.environment
    return isInteractive && (environment["NO_COLOR"] ?? "").isEmpty && environment["TERM"] != "dumb"
  }()

  /// Columns that a line may take: the terminal's, or 80.
  static var width: Int {
    var size = winsize()
    guard isInteractive, ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_col >= 20 else { return 80 }
    return Int(size.ws_col)
  }

  /// Lines of the screen as it is now, or 24.
  static var height: Int {
    var size = winsize()
    guard isInteractive, ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0, size.ws_row > 0 else { return 24 }
    return Int(size.ws_row)
  }

  /// Writes a line to standard output at once. Characters that hide or reorder text are escaped.
  ///
  /// Tabs and escape sequences pass, so make users' text `harmless` before you lay it out. To print data unchanged,
  /// write its bytes.
  ///
  /// - Throws: ``Failure`` if it cannot be written (the disk that it goes to is full), or nobody reads it any more.
  static func write(_ line: String) throws(Failure) { try write(Array((line.harmlessKeepingLayout + "\n").utf8)) }

  static func write(_ bytes: [UInt8]) throws(Failure) {
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { Foundation.write(STDOUT_FILENO, $0.baseAddress, $0.count) }
      if count < 0, errno == EINTR { continue }
      if count < 0, errno == EAGAIN {
        // Whoever started the program may have made the pipe one that does not wait.
        var output = pollfd(fd: STDOUT_FILENO, events: Int16(POLLOUT), revents: 0)
        _ = poll(&output, 1, -1)
        continue
      }
      guard count > 0 else {
        let code = errno
        throw Failure(
          code == EPIPE ? .unread : .engine, "standard output cannot be written: \(String(cString: strerror(code)))")
      }
      rest = rest.dropFirst(count)
    }
  }

  /// Whether whoever read standard output has gone.
  static var isUnread: Bool {
    var output = pollfd(fd: STDOUT_FILENO, events: 0, revents: 0)
    return poll(&output, 1, 0) > 0 && Int32(output.revents) & (POLLERR | POLLHUP) != 0
  }

  /// One line on standard error, whatever the text holds.
  static func writeError(_ message: String) {
    try? FileHandle.standardError.write(contentsOf: Data((oneLine(message) + "\n").utf8))
  }

  private static let hasNotes = Atomic(true)

  /// What a person should know beside the result; it stays out of a pipe.
  static func note(_ text: String) {
    if hasNotes.load(ordering: .relaxed) { writeError(text) }
  }

  /// From now on standard error has nothing but what the command itself writes there: a model reads it.
  static func leaveOutNotes() { hasNotes.store(false, ordering: .relaxed) }

  static func dimmed(_ text: String) -> String {
    hasColour ? "\u{1B}[2m\(text)\u{1B}[0m" : text
  }

  /// The raw values are the codes of the escape sequences.
  enum Colour: Int { case red = 31, green, yellow }

  static func coloured(_ text: String, _ colour: Colour) -> String {
    hasColour ? "\u{1B}[\(colour.rawValue)m\(text)\u{1B}[0m" : text
  }

  static func bold(_ text: String) -> String {
    hasColour ? "\u{1B}[1m\(text)\u{1B}[0m" : text
  }

  /// Line feeds as spaces, other control characters as `\u{…}`, and the rest made harmless.
  private static func oneLine(_ text: String) -> String {
    var line = ""
    for scalar in text.unicodeScalars {
      switch scalar {
      case "\n": line += " "
      case _ where scalar.properties.generalCategory == .control:
        line += "\\u{" + String(scalar.value, radix: 16) + "}"
      default: line.unicodeScalars.append(scalar)
      }
    }
    return line.harmless
  }
}
