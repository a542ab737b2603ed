import MoaiCRDT

// People and models write patterns as their other tools accept them. The stored syntax must never change, because replay
// depends on it, so these spellings are translated into it before a pattern is stored.
extension FilePattern {
  /// The patterns that together cover the files that `text` can mean.
  ///
  /// - Braces list alternatives: `*.{ts,tsx}` gives `*.ts` and `*.tsx`.
  /// - Brackets are both a character class and a literal name, as in the Next.js route `app/[id]/**`.
  /// - Backslashes may separate folders, as on Windows.
  ///
  /// Expanding the result again adds nothing.
  ///
  /// - Throws: if the text is not a valid pattern, or has more than 64 alternatives.
  public static func expanding(_ text: String) throws(NameError) -> [FilePattern] {
    var patterns: [FilePattern] = []
    for alternative in try alternatives(in: text) {
      guard hasBalancedBraces(alternative) else {
        throw refusal("has an unmatched brace; close it, or escape it with a backslash if it is part of the name")
      }
      let pattern = try FilePattern(alternative)
      let literal = escapingBrackets(pattern.description)
      // `[...all]` is always a name. As a class it would conflict with any other name that shares a letter.
      let isName = pattern.description.contains("[...")
      let readings =
        (isName ? [] : [pattern]) + (literal == pattern.description ? [] : [try FilePattern(literal)])
      for reading in readings.isEmpty ? [pattern] : readings where !patterns.contains(reading) {
        patterns.append(reading)
      }
    }
    return patterns
  }

  /// A pattern text that matches exactly this path.
  package static func escaping(_ path: String) -> String {
    var text = String.UnicodeScalarView()
    for scalar in path.unicodeScalars {
      if "*?[\\{}".unicodeScalars.contains(scalar) { text.append("\\") }
      text.append(scalar)
    }
    if text.last == " " { text.insert("\\", at: text.index(before: text.endIndex)) }
    return String(text)
  }

  /// Expands braces and resolves backslashes. Each result has one meaning apart from its brackets.
  package static func alternatives(in text: String) throws(NameError) -> [String] {
    // Without this, a long text would cost time before it is refused.
    guard text.utf8.count <= 16 * byteLimit else { return [text] }
    var finished: [String] = []
    var pending = [Array(try normalized(text).unicodeScalars)]
    while let scalars = pending.popLast() {
      guard let group = firstBraceGroup(in: scalars) else {
        finished.append(String(String.UnicodeScalarView(scalars)))
        continue
      }
      let (head, tail) = (scalars[..<group.range.lowerBound], scalars[group.range.upperBound...])
      pending += group.choices.reversed().map { Array(head + $0 + tail) }
      guard finished.count + pending.count <= ReservationRequest.thingLimit else {
        throw refusal("expands to more than \(ReservationRequest.thingLimit) patterns; use a folder or a * instead")
      }
    }
    // `src\*.ts` is either an escaped star or a Windows path.
    let ambiguous = finished.filter { !$0.contains("/") && !$0.hasPrefix("\\") && $0.contains("\\*") }
    return finished + ambiguous.map { $0.replacing("\\", with: "/") }
  }

  /// Rewrites the spellings that have exactly one meaning.
  static func normalized(_ text: String) throws(NameError) -> String {
    guard !startsWithDrive(text) else { throw refusal("must be relative to the project root, without a drive letter") }
    var scalars = Array(text.unicodeScalars)
    while scalars.last == " ", scalars.dropLast().last != "\\" { scalars.removeLast() }
    // A backslash before an ordinary character escapes nothing, so it separates folders.
    var separators: [Int] = []
    var index = 0
    while index + 1 < scalars.count {
      if scalars[index] == "\\", !"*?[]\\{},!# ^-".unicodeScalars.contains(scalars[index + 1]) {
        separators.append(index)
      }
      index += scalars[index] == "\\" ? 2 : 1
    }
    if !separators.isEmpty, !scalars.contains("/") { separators = scalars.indices.filter { scalars[$0] == "\\" } }
    for index in separators { scalars[index] = "/" }

    var segments: [String] = []
    for segment in scalars.split(separator: "/").map({ String(String.UnicodeScalarView($0)) }) {
      if segment == "." && segments.isEmpty || segment == "**" && segments.last == "**" { continue }
      segments.append(segment.contains("[:") ? try replacingNamedClasses(in: segment) : segment)
    }
    let isFolder = scalars.last == "/" && !segments.isEmpty
    // `a/**/` covers the folders below `a`, but not its own files.
    if isFolder, segments.count > 1, segments.last == "**" { segments[segments.count - 1] = "*" }
    let isAnchored =
      scalars.first == "/" || startsWithDrive(segments.first ?? "")
      || scalars.starts(with: "./".unicodeScalars) && segments.count == 1
        && segments[0].contains { "*?[\\".contains($0) }
    return (isAnchored ? "/" : "") + segments.joined(separator: "/") + (isFolder ? "/" : "")
  }

  private static func startsWithDrive(_ text: String) -> Bool {
    guard let letter = text.unicodeScalars.first, letter.isASCII, letter.properties.isAlphabetic else { return false }
    return text.unicodeScalars.dropFirst().starts(with: [":", "\\"])
  }

  static func hasBraceGroup(_ text: String) -> Bool {
    text.utf8.count <= byteLimit && firstBraceGroup(in: Array(text.unicodeScalars)) != nil
  }

  static func refusal(_ problem: String) -> NameError { NameError(kind: "file pattern", problem: problem) }

  /// A list such as `*.{ts,tsx}` that was split at its comma leaves two patterns that cover nothing.
  private static func hasBalancedBraces(_ text: String) -> Bool {
    // For each open brace: whether it is escaped, and so does not have to be closed.
    var open: [Bool] = []
    var isEscaped = false
    for byte in text.utf8 {
      if byte == UInt8(ascii: "{") { open.append(isEscaped) }
      if byte == UInt8(ascii: "}"), open.popLast() == nil, !isEscaped { return false }
      isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
    }
    return !open.contains(false)
  }

  /// The first closed `{…,…}`. Braces without a comma are ordinary characters, as in a shell.
  private static func firstBraceGroup(
    in scalars: [Unicode.Scalar]
  ) -> (range: Range<Int>, choices: [ArraySlice<Unicode.Scalar>])? {
    // For each open brace: its index, followed by those of its commas.
    var open: [[Int]] = []
    var index = 0
    while index < scalars.count {
      switch scalars[index] {
      case "\\": index += 1
      case "{": open.append([index])
      case "," where !open.isEmpty: open[open.count - 1].append(index)
      case "}":
        guard let marks = open.popLast(), marks.count > 1 else { break }
        return (marks[0]..<(index + 1), zip(marks, marks.dropFirst() + [index]).map { scalars[($0 + 1)..<$1] })
      default: break
      }
      index += 1
    }
    return nil
  }

  private static func replacingNamedClasses(in segment: String) throws(NameError) -> String {
    let classes = [
      ("digit", "0-9"), ("lower", "a-z"), ("upper", "A-Z"), ("alpha", "a-zA-Z"), ("alnum", "a-zA-Z0-9"),
      ("xdigit", "0-9a-fA-F"), ("space", " "), ("blank", " "),
    ]
    var rest = Array(segment.utf8)[...]
    var replaced: [UInt8] = []
    while let first = rest.first {
      let word = rest.dropFirst(2).prefix(16).prefix { Character(Unicode.Scalar($0)).isLetter }
      guard rest.starts(with: "[:".utf8), !word.isEmpty, rest[word.endIndex...].starts(with: ":]".utf8) else {
        // An escaped bracket starts no class.
        let length = first == UInt8(ascii: "\\") ? 2 : 1
        replaced += rest.prefix(length)
        rest = rest.dropFirst(length)
        continue
      }
      guard let (name, members) = classes.first(where: { rest.starts(with: "[:\($0.0):]".utf8) }) else {
        throw refusal("has a character class that is not supported; list the characters, as in [0-9]")
      }
      replaced += members.utf8
      rest = rest.dropFirst("[:\(name):]".utf8.count)
    }
    return String(decoding: replaced, as: UTF8.self)
  }

  /// Escapes the opening brackets of a pattern, unless all of them are clearly character classes.
  private static func escapingBrackets(_ pattern: String) -> String {
    var escaped = String.UnicodeScalarView()
    let scalars = Array(pattern.unicodeScalars)
    var index = 0
    var mayBeName = false
    while index < scalars.count {
      let length = scalars[index] == "\\" ? 2 : 1
      if scalars[index] == "[" {
        let contents = scalars[(index + 1)...].prefix { $0 != "]" && $0 != "/" }
        // `[!a]`, `[0-9]` and `*.[ch]` are not file names.
        let isRange = contents.count == 3 && contents.dropFirst().first == "-"
        let isExtension = scalars[..<index].reversed().starts(with: ".*".unicodeScalars)
        if contents.first != "!", contents.first != "^", !isRange, !isExtension { mayBeName = true }
        escaped.append("\\")
      }
      escaped.append(contentsOf: scalars[index..<min(index + length, scalars.count)])
      index += length
    }
    guard mayBeName else { return pattern }
    let name = String(escaped)
    guard startsWithDrive(name) else { return name }
    // Escaping made `c:[id]` look like a drive. The prefix avoids that, and matches the same files.
    return (escaped.dropLast().contains("/") ? "/" : "**/") + name
  }
}
