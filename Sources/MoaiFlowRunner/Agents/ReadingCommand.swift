import MoaiFlow
import MoaiFlowWorkspace

/// Decides from a command's own text whether it can only read, list and search files.
///
/// A client's summary of a command leaves parts out. For example, Codex calls `ls | xargs python3` a listing.
package enum ReadingCommand {
  /// No option makes these programs write a file or start another program.
  private static let programs: Set = ["cat", "cd", "grep", "head", "ls", "nl", "pwd", "tail", "wc"]

  /// - Parameter folder: the clone, whose programs the agent can change.
  package static func isReading(_ script: String, in folder: String) -> Bool {
    guard let commands = commands(in: script) else { return false }
    if commands.count == 1, case let words = commands[0], words.count == 3, ["-c", "-lc"].contains(words[1]),
      ["sh", "bash", "zsh"].contains(PathName.components(of: words[0]).last ?? ""),
      !words[0].contains("/")
        || words[0].hasPrefix("/") && !words[0].contains("/.") && PathName.relative(words[0], to: folder) == nil
    {
      return self.commands(in: words[2])?.allSatisfy(reads) ?? false
    }
    return commands.allSatisfy(reads)
  }

  private static func reads(_ words: [String]) -> Bool {
    guard let program = words.first else { return false }
    let arguments = words.dropFirst()
    func lacks(_ options: String...) -> Bool { !arguments.contains { options.contains(where: $0.hasPrefix) } }
    switch program {
    case "rg": return lacks("--pre", "--hostname-bin")
    case "find": return lacks("-exec", "-ok", "-delete", "-fprint", "-fls")
    case "sed":
      return words.count >= 3 && words[1] == "-n" && words[2].wholeMatch(of: /[0-9,$]+p(?:; ?[0-9,$]+p)*/) != nil
        && !words.dropFirst(3).contains { $0.hasPrefix("-") }
    default: return programs.contains(program)
    }
  }

  /// The words of the commands between `|`, `&&`, `||` and `;`. Nil if the shell would expand or redirect anything.
  private static func commands(in script: String) -> [[String]]? {
    var commands: [[String]] = [[]]
    var word: String?
    var quote: Unicode.Scalar?
    var rest = script.unicodeScalars[...]
    func append(_ scalar: Unicode.Scalar) { word = (word ?? "") + String(scalar) }
    func endWord() { if let text = word.take() { commands[commands.count - 1].append(text) } }
    while let scalar = rest.popFirst() {
      if scalar == quote {
        quote = nil
      } else if quote == "'" {
        append(scalar)
      } else if scalar == "\\" {
        guard let next = rest.popFirst(), next != "\n" else { return nil }
        if quote != nil, !"\"\\$`".unicodeScalars.contains(next) { append(scalar) }
        append(next)
      } else if quote != nil {
        guard scalar != "$", scalar != "`" else { return nil }
        append(scalar)
      } else if scalar == "'" || scalar == "\"" {
        quote = scalar
        word = word ?? ""
      } else if scalar == " " {
        endWord()
      } else if "|&;\n".unicodeScalars.contains(scalar) {
        if scalar == "&" || scalar == "|" && rest.first == "|" { guard rest.popFirst() == scalar else { return nil } }
        endWord()
        commands.append([])
      } else {
        guard scalar.properties.isAlphabetic || "0123456789-_./,:=+@%".unicodeScalars.contains(scalar) else {
          return nil
        }
        append(scalar)
      }
    }
    endWord()
    return quote == nil ? commands : nil
  }
}
