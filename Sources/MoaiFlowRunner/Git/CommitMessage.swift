import MoaiFlow

/// The line of a commit message that identifies landed work.
struct Trailer: Hashable, Sendable, CustomStringConvertible {
  /// The format that makes `git log` print the trailers of a commit, separated by tabs.
  static let format = "%(trailers:key=Moai-Task,key=Moai-Source,unfold,separator=%x09)"

  let description: String

  init(task: TaskID) { description = "Moai-Task: \(task)" }

  /// Identifies work that belongs to no task.
  init(source: ObjectID) { description = "Moai-Source: \(source)" }
}

extension LoggedCommit {
  var task: TaskID? { trailers.lazy.compactMap { TaskID(String($0.trimmingPrefix("Moai-Task: "))) }.first }
}

/// The description of the commit that an attempt lands.
package struct CommitMessage: Sendable {
  private static let width = 72
  static let subjectMarker = "COMMIT:"

  var text: String
  var task: TaskID?
  /// `NAME <ADDRESS>`. Nil for the user's git identity.
  var author: String?
  /// The commit that `land` lands. A later landing of the same branch merges only what follows it.
  var source: ObjectID?
  /// The subject to try if a hook rejects the message.
  var fallbackSubject: String?

  var fullText: String { "\(text)\n\n\(trailers.joined(separator: "\n"))\n" }

  var withFallbackSubject: CommitMessage? {
    guard let fallbackSubject, fallbackSubject != text.prefix(while: { $0 != "\n" }) else { return nil }
    return CommitMessage(
      text: CommitMessage.subject(fallbackSubject) + text.drop { $0 != "\n" }, task: task, author: author,
      source: source)
  }

  /// Git ignores everything below a scissors line, including the trailers.
  private static func subject(_ text: String) -> String {
    text.harmless.replacing("- >8 -", with: "-").replacing(LoggedCommit.revertPrefix, with: "Revert ")
  }

  var trailers: [String] {
    [source.map(Trailer.init(source:)), task.map(Trailer.init(task:))].compactMap { $0?.description }
  }

  /// An agent's summary as the body of a message. It closes no issue, mentions nobody and skips no CI.
  package static func body(of summary: String) -> String {
    var lines: [String] = []
    var hasRemainder = false
    var isInCode = false
    for raw in summary.inertInCommit.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline) {
      var line = String(raw).replacing("\t", with: "  ").harmless
      let text = line.drop(while: \.isWhitespace)
      if text.hasPrefix("```") { isInCode.toggle() }
      // The end of a wrapped line joins the next line of its paragraph.
      if hasRemainder, !isInCode, !text.isEmpty, !text.contains(/^(?:[-*+>|#]+ |\d+[.)] |```)/) {
        line = "\(lines.removeLast()) \(text)"
      }
      let parts = wrapped(line)
      hasRemainder = parts.count > 1
      lines += parts
    }
    return lines.map(defused).joined(separator: "\n")
  }

  /// Quotes a line that would count as a trailer, a revert or the end of a message.
  static func defused(_ line: String) -> String {
    let text = line.drop(while: \.isWhitespace)
    let key = text.prefix { $0.isLetter || $0.isNumber || $0 == "-" }
    let isTrailer = key.dropFirst().contains("-") && text[key.endIndex...].drop(while: \.isWhitespace).first == ":"
    let hasMeaning = ["Moai-", "---", LoggedCommit.revertPrefix].contains(where: text.hasPrefix) || text.contains(">8")
    return isTrailer || hasMeaning ? "> " + text.replacing(":", with: " -", maxReplacements: 1) : line
  }

  /// Commit hooks often limit the length of a line.
  private static func wrapped(_ line: String) -> [String] {
    var lines: [String] = []
    var rest = line[...]
    while rest.dropFirst(width).first != nil,
      let space = rest.prefix(width + 1).drop(while: \.isWhitespace).lastIndex(of: " ")
        ?? rest.dropFirst(width).firstIndex(of: " ")
    {
      lines.append(String(rest[..<space]))
      rest = rest[space...].drop(while: \.isWhitespace)
    }
    return lines + [String(rest)]
  }
}

extension CommitMessage {
  init(title: String, of submission: Submission, task: TaskID) {
    let body = submission.summary.split(separator: "\n", omittingEmptySubsequences: false).filter {
      CommitMessage.subject(in: $0) == nil
    }
    self.init(
      text: "\(CommitMessage.subject(title))\n\n\(CommitMessage.body(of: body.joined(separator: "\n")))", task: task,
      fallbackSubject: submission.subject?.inertInCommit)
  }

  /// The subject that a summary proposes.
  static func subject(in summary: Substring) -> String? {
    let line = summary.split(whereSeparator: \.isNewline).map { $0.drop(while: " *`".contains) }.last {
      $0.hasPrefix(subjectMarker)
    }
    return line.map {
      String($0.dropFirst(subjectMarker.count).drop(while: " *".contains).filter { $0 != "`" }.prefix(200))
    }.flatMap { $0.isEmpty ? nil : $0 }
  }
}
