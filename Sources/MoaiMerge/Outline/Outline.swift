/// A text as a tree of parts. Each line that is not blank is one part, and the parts are in the order of the text.
struct Outline {
  struct Part {
    enum Kind: Int, CaseIterable {
      case root
      /// A Markdown heading, named by its text.
      case heading
      /// A list item, named by its text without marker, number and checkbox.
      case item
      /// A table row, named by its first cell.
      case row
      /// A key of YAML or TOML, or a TOML table. Its name identifies it only below its parent.
      case entry
      /// A YAML list item with keys, or a table in a TOML array. Only its content identifies it.
      case record
      /// Consecutive lines of prose.
      case paragraph
      /// A fenced block, or the further lines of a value. It has no structure inside.
      case verbatim
      case line
    }

    let kind: Kind
    /// The index of its first line.
    let line: Int
    /// False for a part that only groups other parts, such as a paragraph.
    var hasLine = true
    /// Whether it takes all lines up to the next section, so that it must come after its other siblings.
    var isSection = false
    var hasWord = true
    /// Whether it is a row whose name is a date or a time. A log can have several rows with that name.
    var isLogRow = false
    /// Whether it is a verbatim block with the elements of a value in brackets.
    var isCollection = false
    /// The number of a numbered step.
    var number: Int?
    /// Its own line, without indentation and step number.
    let text: Digest
    /// The name that identifies the part across edits.
    var name: Digest
    /// Its text and that of all parts below it.
    var content: Digest
    var parent = 0
    /// The index after the last part below it.
    var end = 0

    var isBlock: Bool { kind == .paragraph || kind == .verbatim }
    /// Whether siblings must have different names.
    var hasKey: Bool { kind == .heading || kind == .row || kind == .entry }
  }

  /// A place where the text is not well formed. Equal faults have the same key in each version.
  struct Fault {
    let part: Int
    let key: Digest
  }

  /// A TOML table, with a digest of each prefix of its dotted name.
  struct Table {
    let part: Int
    let prefixes: [Digest]
  }

  /// The text, as numbers of a ``LineTable``.
  let lines: [Int]
  /// The root is part 0.
  let parts: [Part]
  let faults: [Fault]
  let tables: [Table]

  func children(of part: Int) -> UnfoldSequence<Int, Int> {
    sequence(state: part + 1) { [parts] next in
      guard next < parts[part].end else { return nil }
      defer { next = parts[next].end }
      return next
    }
  }

  func hasChildren(_ part: Int) -> Bool { parts[part].end > part + 1 }

  /// The lines of a part and of the parts below it.
  func lineRange(of part: Int) -> Range<Int> { parts[part].line..<parts[parts[part].end - 1].line + 1 }
}

/// Builds an outline from parts in the order of the text. A part goes below the last open part of a lower rank.
struct OutlineBuilder {
  /// Deeper parts become siblings. This bounds the recursion of the merge.
  private static let depthLimit = 48

  private(set) var parts: [Outline.Part]
  private var open: [(part: Int, rank: Int)] = [(0, Int.min)]
  private var faults: [Outline.Fault] = []
  var tables: [Outline.Table] = []

  init(lineCount: Int) {
    parts = [Outline.Part(kind: .root, line: 0, hasLine: false, text: Digest(0), name: Digest(0), content: Digest(0))]
    parts.reserveCapacity(lineCount + lineCount / 4 + 1)
  }

  /// The rank of a line by its indentation. It is above the ranks of all sections, and leaves three ranks free.
  static func rank(atIndent indent: Int) -> Int { 1_000 + 4 * indent }

  /// - Returns: the index of the part.
  @discardableResult
  mutating func add(
    _ kind: Outline.Part.Kind, _ token: LineToken?, line: Int, rank: Int, isSection: Bool = false
  ) -> Int {
    while open[open.count - 1].rank >= rank || open.count > OutlineBuilder.depthLimit { close() }
    let salt = Digest(kind.rawValue)
    let text = token.map { salt.followed(by: $0.text) } ?? salt
    parts.append(
      Outline.Part(
        kind: kind, line: line, hasLine: token != nil, isSection: isSection, hasWord: token?.hasWord ?? true,
        isLogRow: kind == .row && token?.isDated == true, number: token?.number, text: text,
        name: token?.name.map(salt.followed) ?? text, content: text,
        parent: open[open.count - 1].part))
    open.append((parts.count - 1, rank))
    return parts.count - 1
  }

  /// Adds a block with the lines of a range that are not blank.
  mutating func addBlock(
    _ kind: Outline.Part.Kind, _ range: Range<Int>, of tokens: LineTokens, rank: Int, isCollection: Bool = false
  ) {
    // A block and its lines take two levels.
    while open.count >= OutlineBuilder.depthLimit { close() }
    guard let first = range.first(where: { tokens[$0].kind != .blank }) else { return }
    let block = add(kind, nil, line: first, rank: rank)
    parts[block].isCollection = isCollection
    for line in first..<range.upperBound {
      let token = tokens[line]
      if token.kind != .blank { add(.line, token.asText(isVerbatim: kind == .verbatim), line: line, rank: .max) }
    }
    close()
    close()
  }

  /// Adds consecutive comments. They belong to the line that follows them directly, if there is one.
  ///
  /// - Parameter rank: returns the rank of a line, and whether it starts a section.
  /// - Returns: the index of the next line that is neither blank nor a comment.
  mutating func addComments(
    from start: Int, of tokens: LineTokens, before end: Int, rank: (Int) -> (rank: Int, isSection: Bool)
  ) -> Int {
    let next = (start..<end).first { tokens[$0].kind != .blank && tokens[$0].kind != .comment } ?? end
    let following = next < end ? rank(next) : (rank: 0, isSection: false)
    let attached = next == end ? end : (start..<next).last { tokens[$0].kind == .blank } ?? start
    for line in start..<next where tokens[line].kind == .comment {
      let own = line < attached ? max(rank(line).rank, following.rank) : following.rank
      var token = tokens[line]
      // Equal comments above different lines are different parts.
      if line >= attached {
        token.name = token.text.followed(by: tokens[next].name ?? tokens[next].text).followed(
          by: tokens[next].kind == .item ? tokens[next].text : token.text)
      }
      add(.line, token, line: line, rank: own, isSection: line >= attached && following.isSection)
      close()
    }
    return next
  }

  /// Records that the latest part, or the given one, breaks a rule of the format.
  mutating func noteFault(at part: Int? = nil) {
    let part = part ?? parts.count - 1
    faults.append(.init(part: part, key: parts[part].name))
  }

  mutating func closeAll() { while open.count > 1 { close() } }

  consuming func finish(lines: [Int]) -> Outline {
    closeAll()
    parts[0].end = parts.count
    return Outline(lines: lines, parts: parts, faults: faults, tables: tables)
  }

  private mutating func close() {
    let part = open.removeLast().part
    let parent = parts[part].parent
    parts[part].end = parts.count
    if parts[part].isBlock || parts[part].kind == .record { parts[part].name = parts[part].content }
    parts[parent].content = parts[parent].content.followed(by: parts[part].content)
  }
}
