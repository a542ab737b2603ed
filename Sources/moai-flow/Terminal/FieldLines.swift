/// What is known of one thing: a name and a text a line, separated by a tab in a pipe.
struct FieldLines {
  private var lines: [(name: String, text: String)] = []

  /// Leaves the line out if there is no text.
  mutating func add(_ name: String, _ text: String?) {
    if let text { lines.append((name, text)) }
  }

  func write() throws(Failure) {
    let width = lines.map(\.name.count).max() ?? 0
    for (name, text) in lines {
      let padding = String(repeating: " ", count: width - name.count + 2)
      try Terminal.write(Terminal.isInteractive ? Terminal.dimmed(name) + padding + text : "\(name)\t\(text)")
    }
  }
}
