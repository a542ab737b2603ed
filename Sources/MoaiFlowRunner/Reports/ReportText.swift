import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// Turns text from agents, plans and file names into Markdown that reads as prose.
///
/// Each word that could become markup, a link or a mention is set as code. Only there does a forge leave it alone.
package enum ReportText {
  private static let markup = Set("@#<>[]\\`&|~$_*".unicodeScalars)

  /// One line of prose.
  package static func line(_ text: String) -> String {
    words(of: withoutLocalPaths(text.oneLine(bytes: RunnerLimits.summaryBytes)).withoutForgeCommands)
  }

  /// A quotation that keeps the paragraphs, lists and code blocks of a summary.
  package static func quotation(_ summary: String) -> String {
    var lines: [String] = []
    var code: [String]?
    // A squash merge can make the pull request's body a commit message.
    let text = withoutLocalPaths(summary).withoutForgeCommands
    for raw in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline) {
      let line = CommitMessage.defused(raw.replacing("\t", with: "  ").description)
      let start = line.drop(while: \.isWhitespace)
      if start.hasPrefix("```") {
        if let code { lines += block(code, as: "text") }
        code = code == nil ? [] : nil
      } else if code != nil {
        code?.append(line)
      } else {
        lines.append(start.hasPrefix("* ") ? "- " + words(of: String(start.dropFirst(2))) : words(of: line))
      }
    }
    if let code { lines += block(code, as: "text") }
    return lines.map { $0.isEmpty ? ">" : "> \($0)" }.joined(separator: "\n")
  }

  static func span(_ text: String) -> String {
    let line = text.oneLine(bytes: RunnerLimits.summaryBytes).harmless
    let fence = fence(around: line, atLeast: 1)
    let padding = fence.count > 1 || line.isEmpty ? " " : ""
    return fence + padding + line + padding + fence
  }

  static func block(_ lines: [String], as language: String) -> [String] {
    let fence = fence(around: lines.joined(separator: "\n"), atLeast: 3)
    return [fence + language] + lines.map(\.harmless) + [fence]
  }

  private static func fence(around text: String, atLeast length: Int) -> String {
    let longest = text.utf8.split { $0 != UInt8(ascii: "`") }.map(\.count).max() ?? 0
    return String(repeating: "`", count: max(length, longest + 1))
  }

  /// A code span counts as a part of one word, even if it contains spaces.
  private static func words(of line: String) -> String {
    line.matches(of: /(?:`[^`]+`|\S)+/).map { match in
      let word = match.output.contains("`") ? match.output : match.output.replacing("**", with: "")
      let opening = word.prefix { "(\"'".contains($0) }
      var core = word[opening.endIndex...]
      while let last = core.last, ".,;:!?)\"'".contains(last) { core = core.dropLast() }
      let closing = word[core.endIndex...]
      if let code = core.wholeMatch(of: /`([^`]+)`/) { return "\(opening)\(span(String(code.1)))\(closing)" }
      let isLink = ["://", "www.", "gh-"].contains(where: core.lowercased().contains)
      guard isLink || core.unicodeScalars.contains(where: markup.contains) else { return String(word).harmless }
      return "\(opening)\(span(String(core)))\(closing)"
    }.joined(separator: " ")
  }

  /// Drops the paths of logs, and shortens other paths of this machine to their last name.
  private static func withoutLocalPaths(_ text: String) -> String {
    guard text.contains("/") else { return text }
    return text.replacing(/\ \(output in \/[^\n]*?\.log\)/, with: "")
      .replacing(/(^|[\s('"`=])(\/[^\s\/]+\/[^\s\/]+)(?:\/[^\s\/'"`)]+)*\/(?=[^\s\/])/) { match in
        FileKind(at: String(match.2)) == .folder ? "\(match.1)…/" : String(match.0)
      }
  }
}
