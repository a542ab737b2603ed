import Foundation

/// An agent's claim and summary at the end of a turn.
package struct AgentReport: Equatable, Sendable {
  package enum Claim: Equatable, Sendable {
    case done
    case needsNoChange(reason: String)
    /// The agent gives up.
    case blocked(reason: String)
  }

  static let blockedMarker = "BLOCKED"
  static let noChangeMarker = "NO CHANGE"
  private static let decoration = CharacterSet(charactersIn: " \t*_`#-")

  package var claim: Claim
  package var summary: String

  package init(_ claim: Claim = .done, summary: String = "") {
    self.claim = claim
    self.summary = summary
  }

  /// Reads a client's closing reply.
  package init(reply: String) {
    self.init(summary: reply, blocked: nil, noChange: AgentReport.reason(after: AgentReport.noChangeMarker, in: reply))
  }

  /// Models also give up without the marker. A plain admission in the summary or in `noChange` counts as blocked.
  package init(summary: String, blocked: String?, noChange: String?) {
    self.init(summary: summary.trimmingCharacters(in: .whitespacesAndNewlines))
    if let reason = blocked ?? AgentReport.blockedReason(in: summary) {
      claim = .blocked(reason: reason.isEmpty ? "the agent gave no reason" : reason)
    } else if let line = AgentReport.prose(of: summary).first(where: AgentReport.disownsWork) {
      claim = .blocked(reason: line)
    } else if let noChange, !noChange.isEmpty {
      claim = AgentReport.admitsFailure(noChange) ? .blocked(reason: noChange) : .needsNoChange(reason: noChange)
    }
  }

  /// The report as it may be stored: without known secrets, and within the size limits.
  func redacted(by redactor: Redactor) -> AgentReport {
    func clean(_ text: String, bytes: Int = 1_000) -> String { redactor.redact(text).shortened(bytes: bytes) }
    let claim: Claim =
      switch claim {
      case .done: .done
      case .needsNoChange(let reason): .needsNoChange(reason: clean(reason))
      case .blocked(let reason): .blocked(reason: clean(reason).oneLine(bytes: .max))
      }
    return AgentReport(claim, summary: clean(summary, bytes: RunnerLimits.summaryBytes))
  }

  static func blockedReason(in text: String) -> String? {
    let reason = reason(after: blockedMarker, in: text)
    return ["no", "none", "nothing", "na"].contains(reason?.lowercased().filter(\.isLetter)) ? nil : reason
  }

  /// The rest of the last line that starts with the marker, or else the following line.
  private static func reason(after marker: String, in text: String) -> String? {
    let lines = prose(of: text)
    for (index, whole) in lines.enumerated().reversed() {
      let hasLabel = whole.prefix(6).lowercased() == "status"
      let line = hasLabel ? whole.dropFirst(6).drop { ":* ".contains($0) } : whole[...]
      // Elsewhere, "Blocked:" is more likely a part of a list.
      let isProminent = hasLabel || index == 0 || index == lines.count - 1
      guard line.hasPrefix(marker) || isProminent && line.prefix(marker.count).uppercased() == marker else { continue }
      let rest = line.dropFirst(marker.count).drop { " *_`".contains($0) }
      guard rest.hasPrefix("- ") || rest.first.map(":–—".contains) ?? true else { continue }
      let reason = rest.dropFirst().drop { " *_".contains($0) }.trimmingCharacters(in: CharacterSet(charactersIn: " *"))
      return reason.isEmpty ? lines.dropFirst(index + 1).first ?? "" : reason
    }
    return nil
  }

  /// The lines outside code blocks, without leading Markdown. A code block that ends the text counts as prose.
  private static func prose(of text: String) -> [String] {
    var lines: [String] = []
    var block: [String] = []
    var isInBlock = false
    for raw in text.split(whereSeparator: \.isNewline) {
      let line = String(raw.unicodeScalars.drop(while: decoration.contains))
      if raw.drop(while: \.isWhitespace).hasPrefix("```") {
        isInBlock.toggle()
      } else if isInBlock {
        block.append(line)
      } else if !line.isEmpty {
        lines.append(line)
        block = []
      }
    }
    return lines + block
  }

  /// Lower case, with one spelling for all ways to say "cannot".
  private static func normalized(_ text: String) -> String {
    text.prefix(2_000).lowercased().replacing("’", with: "'").replacing("*", with: "").replacing("i'm", with: "i am")
      .replacing(/can't|can not|couldn't|could not|(?:am |was )?(?:unable|not able) to|wasn't able to/, with: "cannot")
  }

  private static func disownsWork(_ line: String) -> Bool {
    guard ["merge", "task", "implementation"].contains(where: line.lowercased().contains) else { return false }
    return normalized(line).contains(
      /(?:^|[.!;:] |please |so |stub, )(?:do not|don't) merge(?: this\b| it\b|[.!:]|$)|(?:this|stub and) (?:should|must) not be merged|\bi cannot (?:finish|complete|do) th(?:is|e) (?:task|implementation)/
    )
  }

  private static func admitsFailure(_ reason: String) -> Bool {
    normalized(reason).contains(
      /^(?:impossible|not possible|blocked(?: (?:on|by|because|until|as|since|due|waiting|pending|without)\b|(?! ?[a-z_])))|(?:i am|task is) (?:blocked|impossible)|(?:^|\bi )cannot (?!find any|reproduce)|cannot (?:be done|be completed|proceed)/
    )
  }
}
