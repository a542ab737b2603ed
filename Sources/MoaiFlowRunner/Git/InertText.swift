// GitHub, GitLab and CI services act on some phrases in a pushed commit's message. An agent's text must trigger none.
extension String {
  /// The text without phrases that close an issue or skip CI. "Closes #3" becomes "Closes ref #3".
  var withoutForgeCommands: String {
    // A report can have thousands of lines, and most need no search.
    guard utf8.contains(where: "#-:[_".utf8.contains) else { return self }
    return replacing(
      /(?i)\b((?:clos|fix|resolv|implement)(?:e|es|ed|s|ing)?[*_]{0,3}:?[*_]{0,3}\s{0,20}(?:issues?\s{1,20})?)(?=[\[(<*_`]{0,3}(?:[\w.\/-]{0,200}#\d|gh-\d|https?:\/\/))/
        .wordBoundaryKind(.simple)
    ) { "\($0.1)\($0.1.last?.isWhitespace == true ? "" : " ")ref " }
    .replacing(/\[([^\[\]]{2,40})\]/) { match in
      let words = match.1.lowercased().split { !$0.isLetter }
      return words.count > 1 && (words.contains("skip") || words.contains("ci")) ? "(\(match.1))" : String(match.0)
    }
    .replacing("NO_CI", with: "NO CI")
  }

  /// The text without commands and mentions. "@name" becomes "@ name", unless it starts a code span.
  var inertInCommit: String {
    withoutForgeCommands.replacing(/(^|[^A-Za-z0-9`])@(?=[A-Za-z0-9])/) { "\($0.1)@ " }
  }
}
