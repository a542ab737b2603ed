import MoaiCRDT

/// Files of a project, by a path or a pattern as `.gitignore` has them.
///
/// `src/a.swift` is that file, `src` and `src/` are all below that folder, `*.md` is any such file in any folder, and `docs/**/*.md` any
/// below `docs`. `*` and `?` match no slash.
///
/// Two things are otherwise than there. A plain name is the one at the top of the project, and not any of that name: else `README.md` would
/// meet every folder, since each may hold one; `**/README.md` says that. And a pattern cannot take anything back (`!`).
///
/// Some frameworks call files `app/[id]/page.tsx`, which is also a pattern for one letter. It covers both.
public struct FilePattern: Sendable, Hashable, CustomStringConvertible {
  let text: UTF8String
  private let automaton: PathAutomaton
  /// What its text is called as a path, in UTF-8 and with a slash behind it.
  private let literal: [UInt8]

  public var description: String { text.string }

  /// Bytes of a pattern at most. Comparing two costs the product of their lengths.
  static let byteLimit = 512
  /// Signs in it that stand for any number of others. Each makes a comparison as much longer as the other pattern is.
  static let starLimit = 16

  /// Creates one pattern. Use ``expanding(_:)`` for text from a person or a model, which may stand for several.
  ///
  /// A leading `./`, repeated slashes and trailing spaces are dropped, and classes such as `[[:digit:]]` are supported.
  ///
  /// - Throws: if the text is empty, too long, outside the project, or lists alternatives in braces.
  public init(_ text: String) throws(NameError) {
    guard !FilePattern.hasBraceGroup(text) else {
      throw FilePattern.refusal("lists alternatives in braces; use FilePattern.expanding(_:), or give each of them")
    }
    try self.init(stored: try FilePattern.normalized(text))
    guard !hasHiddenSyntax else {
      throw FilePattern.refusal(
        "has a combining character next to its leading slash or first wildcard; name its folder instead")
    }
  }

  /// A pattern as an entry has it. By its text was decided what it excludes, also where that has several slashes, and replays need the same
  /// answer for ever.
  init(stored text: String) throws(NameError) {
    func refuse(_ problem: String) -> NameError { NameError(kind: "file pattern", problem: problem) }
    guard !text.isEmpty, text != "/" else { throw refuse("must name a file or a folder inside the project") }
    guard text.utf8.count <= FilePattern.byteLimit else {
      throw refuse("must have at most \(FilePattern.byteLimit) bytes, not \(text.utf8.count)")
    }
    guard text.utf8.count(where: { $0 == UInt8(ascii: "*") }) <= FilePattern.starLimit else {
      throw refuse("must have at most \(FilePattern.starLimit) stars")
    }
    guard !text.hasPrefix("!") else {
      throw refuse("cannot begin with !, because reservations do not support negated patterns")
    }
    guard !text.unicodeScalars.contains(where: { $0.properties.generalCategory == .control }) else {
      throw refuse("cannot have control characters")
    }
    let segments = text.split(separator: "/")
    guard !segments.isEmpty, !segments.contains(where: { $0 == ".." || $0 == "." }) else {
      throw refuse("must be relative to the project root, without . and ..")
    }
    self.text = UTF8String(text)
    automaton = PathAutomaton(text)
    literal = Array((segments.joined(separator: "/") + "/").utf8)
  }

  /// Whether a file is one of them, or lies below a folder that is.
  ///
  /// - Parameter path: from the top of the project, without a slash at its beginning.
  public func matches(_ path: String) -> Bool {
    // Behind a slash stands what lies below a folder, and not that itself.
    let whole = path + (text.string.hasSuffix("/") ? "" : "/")
    if whole.utf8.starts(with: literal) { return true }
    // Comparing characters makes the composed and the decomposed spelling of a letter equal, as they are on macOS.
    if literal.contains(where: { $0 >= 0x80 }), whole.starts(with: String(decoding: literal, as: UTF8.self)) {
      return true
    }
    return automaton.matches(path)
  }

  /// The file or folder below which all matches lie. Empty if they can be anywhere in the project.
  package var fixedPrefix: String {
    let segments = text.string.split(separator: "/")
    guard text.string.hasPrefix("/") || segments.count > 1 || isPath else { return "" }
    var fixed: [String] = []
    for segment in segments {
      var (name, isEscaped) = (String.UnicodeScalarView(), false)
      for scalar in segment.unicodeScalars {
        if !isEscaped, scalar == "*" || scalar == "?" || scalar == "[" { return fixed.joined(separator: "/") }
        isEscaped = !isEscaped && scalar == "\\"
        if !isEscaped { name.append(scalar) }
      }
      fixed.append(String(name))
    }
    return fixed.joined(separator: "/")
  }

  /// Whether it surely matches whatever another one does. If both stand for several files, only equal ones count.
  func covers(_ other: FilePattern) -> Bool {
    guard self != other else { return true }
    let isPlain = isPath || text.string.hasSuffix("/**") && FilePattern.isPath(text.string.dropLast(3))
    return (isPlain || other.isPath) && matches(String(other.text.string.unicodeScalars.drop { $0 == "/" }))
  }

  /// Whether a combining character makes the automaton read the leading slash or a wildcard as part of a name.
  private var hasHiddenSyntax: Bool {
    let bytes = text.string.utf8
    let wildcards = bytes.contains(UInt8(ascii: "]")) ? "*?\\[" : "*?\\"
    return automaton.beginning.utf8.contains(where: wildcards.utf8.contains)
      || bytes.first == UInt8(ascii: "/") && text.string.first != "/"
  }

  /// Whether it stands for one file or folder.
  private var isPath: Bool { FilePattern.isPath(text.string) }

  private static func isPath(_ text: some StringProtocol) -> Bool { !text.utf8.contains { "*?[\\".utf8.contains($0) } }

  /// Whether there can be a file that both match as patterns. Replays need the same answer for ever, so a text that is also a path counts as a
  /// pattern alone.
  func overlaps(_ other: FilePattern) -> Bool { automaton.overlaps(other.automaton) }

  public static func == (left: Self, right: Self) -> Bool { left.text == right.text }
  public func hash(into hasher: inout Hasher) { hasher.combine(text) }
}

/// A pattern as a machine that reads paths sign by sign. Two patterns have a path in common if both machines can read one together.
private struct PathAutomaton: Sendable {
  private enum Signs: Sendable {
    case one(Unicode.Scalar)
    case all
    case allButSlash
    /// Never a slash.
    case set([ClosedRange<Unicode.Scalar>], isInverted: Bool)

    func contains(_ sign: Unicode.Scalar) -> Bool {
      switch self {
      case .one(let own): own == sign
      case .all: true
      case .allButSlash: sign != "/"
      case .set(let ranges, let isInverted): sign != "/" && ranges.contains { $0.contains(sign) } != isInverted
      }
    }

    /// Whether they may have a sign in common. Of inverted sets it is taken for granted.
    func meets(_ other: Signs) -> Bool {
      switch (self, other) {
      case (.one(let sign), _): other.contains(sign)
      case (_, .one(let sign)): contains(sign)
      case (.set(let own, false), .set(let theirs, false)):
        own.contains { range in theirs.contains { $0.overlaps(range) } }
      default: true
      }
    }
  }

  private struct Place: Sendable {
    var steps: [(signs: Signs, to: Int)] = []
    /// Where it may go without reading.
    var jumps: [Int] = []
  }

  private var places = [Place()]
  private var ends: Set<Int> = []
  /// What every path begins with, up to the first sign that may be one of several; empty if it may begin in any folder.
  private(set) var beginning = ""
  /// Of a pattern that names one path, or one folder.
  private var path: String?

  init(_ pattern: String) {
    var segments = pattern.split(separator: "/", omittingEmptySubsequences: true).map(String.init)
    let isPlain = !pattern.contains { "*?[\\".contains($0) }
    let isAnchored = pattern.hasPrefix("/") || segments.count > 1 || isPlain
    if isPlain { path = segments.joined(separator: "/") + "/" }
    let isFolder = pattern.hasSuffix("/")
    var at = 0
    if !isAnchored { at = anyFolders(from: at) }
    let isRest = segments.count > 1 && segments.last == "**"
    if isRest { segments.removeLast() }
    for (index, segment) in segments.enumerated() {
      if segment == "**", segments.count > 1 {
        at = anyFolders(from: at)
        continue
      }
      at = read(segment, from: at)
      if index < segments.count - 1 { at = step(.one("/"), from: at) }
    }
    if isAnchored { beginning = String(pattern.drop { $0 == "/" }.prefix { !"*?[\\".contains($0) }) }
    // All that lies below a folder is its.
    if !isFolder && !isRest { ends.insert(at) }
    let below = step(.all, from: step(.one("/"), from: at))
    places[below].steps.append((.all, below))
    ends.insert(below)
  }

  private mutating func add() -> Int {
    places.append(Place())
    return places.count - 1
  }

  private mutating func step(_ signs: Signs, from place: Int) -> Int {
    let next = add()
    places[place].steps.append((signs, next))
    return next
  }

  /// No folder, or any number of them, each with its slash.
  private mutating func anyFolders(from place: Int) -> Int {
    let (inside, after) = (add(), add())
    places[place].jumps += [inside, after]
    places[inside].steps += [(.all, inside), (.one("/"), after)]
    return after
  }

  private mutating func read(_ segment: String, from start: Int) -> Int {
    let signs = Array(segment.unicodeScalars)
    var (at, index) = (start, 0)
    while index < signs.count {
      let sign = signs[index]
      index += 1
      switch sign {
      case "*":
        let run = add()
        places[at].jumps.append(run)
        places[run].steps.append((.allButSlash, run))
        at = run
      case "?": at = step(.allButSlash, from: at)
      case "\\" where index < signs.count:
        at = step(.one(signs[index]), from: at)
        index += 1
      case "[":
        guard let (set, end) = PathAutomaton.set(in: signs, from: index) else { fallthrough }
        at = step(set, from: at)
        index = end
      default: at = step(.one(sign), from: at)
      }
    }
    return at
  }

  /// - Returns: nil: no bracket closes it, so that it stands for itself.
  private static func set(in signs: [Unicode.Scalar], from start: Int) -> (Signs, end: Int)? {
    var index = start
    let isInverted = index < signs.count && (signs[index] == "!" || signs[index] == "^")
    if isInverted { index += 1 }
    var ranges: [ClosedRange<Unicode.Scalar>] = []
    let first = index
    while index < signs.count {
      let low = signs[index]
      if low == "]", index > first { return (.set(ranges, isInverted: isInverted), index + 1) }
      if index + 2 < signs.count, signs[index + 1] == "-", signs[index + 2] != "]" {
        let high = signs[index + 2]
        if low <= high { ranges.append(low...high) }
        index += 3
      } else {
        ranges.append(low...low)
        index += 1
      }
    }
    return nil
  }

  private func spread(_ set: Set<Int>) -> Set<Int> {
    var (found, left) = (set, Array(set))
    while let place = left.popLast() {
      for next in places[place].jumps where found.insert(next).inserted { left.append(next) }
    }
    return found
  }

  func matches(_ path: String) -> Bool {
    // Hooks compare a file with every reservation, and most differ in their first letters.
    guard zip(beginning.utf8, path.utf8).allSatisfy({ $0 == $1 }) || beginning.contains("//") else { return false }
    var current = spread([0])
    for sign in path.unicodeScalars {
      var next: Set<Int> = []
      for place in current { for step in places[place].steps where step.signs.contains(sign) { next.insert(step.to) } }
      if next.isEmpty { return false }
      current = spread(next)
    }
    return !ends.isDisjoint(with: current)
  }

  func overlaps(_ other: PathAutomaton) -> Bool {
    if let path, let theirs = other.path {
      return Array(path.utf8).starts(with: theirs.utf8) || Array(theirs.utf8).starts(with: path.utf8)
    }
    let common = zip(beginning.utf8, other.beginning.utf8)
    guard common.allSatisfy({ $0 == $1 }) else { return false }
    var found = Set([0])
    var left = [0]
    func visit(_ own: Int, _ theirs: Int) {
      let pair = own * other.places.count + theirs
      if found.insert(pair).inserted { left.append(pair) }
    }
    while let pair = left.popLast() {
      let (own, theirs) = pair.quotientAndRemainder(dividingBy: other.places.count)
      if ends.contains(own), other.ends.contains(theirs) { return true }
      for next in places[own].jumps { visit(next, theirs) }
      for next in other.places[theirs].jumps { visit(own, next) }
      for step in places[own].steps {
        for another in other.places[theirs].steps where step.signs.meets(another.signs) { visit(step.to, another.to) }
      }
    }
    return false
  }
}
