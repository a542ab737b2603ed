/// Splits a shell script into simple commands, well enough to recognize the common ways of changing a file.
///
/// It understands quoting, operators, redirections, comments and here-documents. It expands nothing, and accepts any input.
package struct ShellScanner {
  package struct Word: Equatable, Sendable {
    package var text = ""
    /// Whether it contains a variable or a command substitution, so that its value is unknown.
    package var isDynamic = false
    /// Whether it contains an unquoted wildcard.
    package var isGlob = false
  }

  package struct Command: Equatable, Sendable {
    package var words: [Word] = []
    /// The files that its output is redirected to.
    package var outputs: [Word] = []
    /// The text of its here-documents.
    package var input = ""
    /// How many subshells enclose it.
    package var depth = 0
  }

  /// The role of the next word.
  private enum Role: Equatable {
    case argument, output, ignored
    case delimiter(stripsTabs: Bool)
  }

  private let bytes: [UInt8]
  private var index = 0
  private var commands: [Command] = []
  private var command = Command()
  private var word: Word?
  private var text: [UInt8] = []
  private var role = Role.argument
  private var depth = 0
  /// Here-documents that begin on the next line, with the index of their command.
  private var documents: [(delimiter: [UInt8], stripsTabs: Bool, command: Int)] = []

  package static func commands(in script: String) -> [Command] {
    var scanner = ShellScanner(bytes: Array(script.utf8))
    while scanner.index < scanner.bytes.count { scanner.scanNext() }
    scanner.endCommand()
    return scanner.commands
  }

  private init(bytes: [UInt8]) { self.bytes = bytes }

  private mutating func scanNext() {
    let byte = bytes[index]
    index += 1
    switch Unicode.Scalar(byte) {
    case " ", "\t", "\r": endWord()
    case "\n":
      endCommand()
      readDocuments()
    case "&" where take(">"): beginOutput()
    case ";", "&", "|", "`": endCommand()
    case "(", ")":
      endCommand()
      depth = max(0, depth + (byte == UInt8(ascii: "(") ? 1 : -1))
    case ">": beginOutput()
    case "<":
      endWord()
      role = take("<") && !take("<") ? .delimiter(stripsTabs: take("-")) : .ignored
    case "#" where word == nil: _ = read(until: "\n", consuming: false)
    case "\\":
      guard index < bytes.count else { return }
      if bytes[index] != UInt8(ascii: "\n") { append([bytes[index]]) }
      index += 1
    case "'": append(read(until: "'", consuming: true))
    case "\"": scanDoubleQuoted()
    default:
      append([byte])
      if byte == UInt8(ascii: "$") { word?.isDynamic = true }
      if byte == UInt8(ascii: "*") || byte == UInt8(ascii: "?") || byte == UInt8(ascii: "{") { word?.isGlob = true }
    }
  }

  private mutating func scanDoubleQuoted() {
    append([])
    while index < bytes.count, !take("\"") {
      if take("\\") {
        guard index < bytes.count else { return }
        if !"\"\\$`".utf8.contains(bytes[index]) { text.append(UInt8(ascii: "\\")) }
      } else if bytes[index] == UInt8(ascii: "$") || bytes[index] == UInt8(ascii: "`") {
        word?.isDynamic = true
      }
      text.append(bytes[index])
      index += 1
    }
  }

  private mutating func beginOutput() {
    // A number directly before the operator is a file descriptor.
    if word != nil, !text.isEmpty, text.allSatisfy({ (0x30...0x39).contains($0) }) { (word, text) = (nil, []) }
    endWord()
    _ = take(">") || take("|")
    role = take("&") ? .ignored : .output
  }

  private mutating func readDocuments() {
    for document in documents {
      var body: [UInt8] = []
      while index < bytes.count {
        let line = read(until: "\n", consuming: true)
        if line.drop(while: { document.stripsTabs && $0 == 0x09 }).elementsEqual(document.delimiter) { break }
        body += line + [UInt8(ascii: "\n")]
      }
      if document.command < commands.count { commands[document.command].input += String(decoding: body, as: UTF8.self) }
    }
    documents = []
  }

  private mutating func append(_ part: [UInt8]) {
    word = word ?? Word()
    text += part
  }

  private mutating func endWord() {
    guard var finished = word else { return }
    finished.text = String(decoding: text, as: UTF8.self)
    switch role {
    case .argument: command.words.append(finished)
    case .output: command.outputs.append(finished)
    case .delimiter(let stripsTabs): documents.append((text, stripsTabs, commands.count))
    case .ignored: break
    }
    (word, text, role) = (nil, [], .argument)
  }

  private mutating func endCommand() {
    endWord()
    command.depth = depth
    if !command.words.isEmpty || !command.outputs.isEmpty { commands.append(command) }
    (command, role) = (Command(), .argument)
  }

  private mutating func take(_ character: Unicode.Scalar) -> Bool {
    guard index < bytes.count, bytes[index] == UInt8(ascii: character) else { return false }
    index += 1
    return true
  }

  private mutating func read(until character: Unicode.Scalar, consuming: Bool) -> [UInt8] {
    let end = bytes[index...].firstIndex(of: UInt8(ascii: character)) ?? bytes.count
    defer { index = min(bytes.count, end + (consuming ? 1 : 0)) }
    return Array(bytes[index..<end])
  }
}
