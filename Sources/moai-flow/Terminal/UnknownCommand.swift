import ArgumentParser

/// A word on the command line where a command should stand, and that is none.
struct UnknownCommand {
  let word: String
  /// What was meant, perhaps.
  let nearest: String?

  /// Words that people try, and the commands that they mean.
  private static let topLevel = [
    "mail": "inbox", "messages": "inbox", "dashboard": "open", "ui": "open", "start": "serve", "kill": "stop",
    "shutdown": "stop", "clean": "prune", "gc": "prune", "find": "search", "grep": "search", "history": "log",
    "uninstall": "init --undo", "plan": "tasks plan", "retry": "tasks retry", "add": "tasks add", "list": "tasks list",
    "show": "tasks show",
  ]
  private static let synonyms = [
    "edit": "change", "import": "plan", "view": "show", "ls": "list", "new": "add", "done": "complete",
    "comment": "note", "rm": "remove",
  ]

  /// - Parameter words: what follows the program's name.
  /// - Returns: nil: the words lead to a command.
  init?(in words: ArraySlice<String>) {
    var command: any ParsableCommand.Type = MoaiFlowCommand.self
    for word in words {
      let below = command.configuration.subcommands
      guard !below.isEmpty, !word.hasPrefix("-") else { return nil }
      if let next = below.first(where: { UnknownCommand.name(of: $0) == word }) {
        command = next
        continue
      }
      let names = below.filter { $0.configuration.shouldDisplay }.map { UnknownCommand.name(of: $0) }
      let near = names.map { (name: $0, distance: UnknownCommand.distance(word, $0)) }.min { $0.distance < $1.distance }
      // A command that discards data is never suggested for a word that is merely similar.
      let similar = near.flatMap {
        $0.distance * 2 <= word.count && ($0.name != "skip" || $0.distance == 1) ? $0.name : nil
      }
      nearest =
        (command == MoaiFlowCommand.self ? UnknownCommand.topLevel : UnknownCommand.synonyms)[word]
        .flatMap { names.contains(String($0.prefix { $0 != " " })) ? $0 : nil } ?? similar
      // Where a command is meant if none is named, the word may be an argument too many of that.
      if nearest == nil, command.configuration.defaultSubcommand != nil { return nil }
      self.word = word
      return
    }
    return nil
  }

  var message: String { "Unknown command '\(word)'" + (nearest.map { ". Did you mean '\($0)'?" } ?? "") }

  private static func name(of command: any ParsableCommand.Type) -> String {
    command.configuration.commandName ?? command._commandName
  }

  /// How many characters have to be put in, taken out or replaced (Levenshtein 1966).
  private static func distance(_ one: String, _ other: String) -> Int {
    let other = Array(other)
    var row = Array(0...other.count)
    for (index, character) in one.enumerated() {
      var diagonal = row[0]
      row[0] = index + 1
      for column in other.indices {
        let replaced = diagonal + (character == other[column] ? 0 : 1)
        diagonal = row[column + 1]
        row[column + 1] = min(replaced, diagonal + 1, row[column] + 1)
      }
    }
    return row[other.count]
  }
}
