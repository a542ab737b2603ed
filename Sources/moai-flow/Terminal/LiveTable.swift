/// A table that is drawn again in its place on a terminal; in a pipe each line is printed when it is new.
struct LiveTable {
  private var drawn = 0
  private var width = 0
  private var printed: Set<[String]> = []

  init() {}

  /// - Parameter clock: the column of what time alone changes, which makes no line new.
  mutating func show(_ table: TextTable, clock: Int? = nil) throws(Failure) {
    guard Terminal.isInteractive else {
      for line in news(of: table, clock: clock) { try Terminal.write(line) }
      return
    }
    try show(lines: table.lines(isInteractive: true, width: Terminal.width))
  }

  /// Draws lines that fit the terminal's width in place of the previous ones.
  mutating func show(lines: [String]) throws(Failure) {
    let width = Terminal.width
    var lines = lines
    // What has left the screen cannot be drawn again.
    let room = max(2, Terminal.height - 1)
    if lines.count > room {
      let left = lines.count - room + 1
      lines = lines.prefix(room - 1) + [Terminal.dimmed("… and \(left) more")]
    }
    // Up to where it began, and everything below it away. On a screen of another width that place is unknown.
    let restart = drawn == 0 ? "" : width == self.width ? "\u{1B}[\(drawn)A\u{1B}[J" : "\u{1B}[H\u{1B}[2J"
    try Terminal.write(restart + lines.joined(separator: "\n"))
    (drawn, self.width) = (lines.count, width)
  }

  /// Erases the table, so that other lines can be printed in its place.
  mutating func clear() throws(Failure) {
    guard drawn > 0 else { return }
    if Terminal.width == width { try Terminal.write(Array("\r\u{1B}[\(drawn)A\u{1B}[J".utf8)) }
    drawn = 0
  }

  /// The lines that were not there the last time.
  mutating func news(of table: TextTable, clock: Int?) -> [String] {
    let rows = table.rows.map { row in row.enumerated().filter { $0.offset != clock }.map(\.element) }
    defer { printed = Set(rows) }
    return zip(rows, table.lines(isInteractive: false, width: 0)).filter { !printed.contains($0.0) }.map(\.1)
  }
}
