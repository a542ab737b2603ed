import MoaiFlowWorkspace

/// A command's log as plain lines.
enum CommandOutput {
  private static let lineBytes = 500
  static let excerptLines = 12

  /// The beginning of each line, without color codes.
  static func lines(of log: String) -> [String] {
    (SmallFile.read(log) ?? []).split { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }.map { line in
      var rest = line.prefix(4 * lineBytes)
      var text: [UInt8] = []
      while let escape = rest.firstIndex(of: 0x1B) {
        text += rest[..<escape]
        // A control sequence ends with its first letter.
        rest = rest[escape...].dropFirst(2).drop { $0 < 0x40 }.dropFirst()
      }
      return String(decoding: (text + rest).prefix(lineBytes), as: UTF8.self)
    }
  }

  /// A few lines for the terminal: those about the first failing test, or else the last ones.
  static func excerpt(of failure: CommandFailure) -> [String] {
    let all = lines(of: failure.log)
    let shown = failure.firstRelevantLine.map { all.dropFirst($0).prefix(excerptLines) } ?? all.suffix(excerptLines)
    return shown.map { "  | " + $0.replacing("\t", with: "  ").shortened(bytes: 300) }
  }
}
