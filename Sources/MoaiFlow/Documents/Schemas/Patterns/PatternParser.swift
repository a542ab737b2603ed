/// The structure of a regular expression.
indirect enum PatternSyntax: Sendable {
  enum Anchor: Sendable { case start, end, wordBoundary, notWordBoundary }

  case scalar(ScalarClass)
  case anchor(Anchor)
  case sequence([PatternSyntax])
  case choice([PatternSyntax])
  /// A nil maximum is unbounded.
  case repetition(PatternSyntax, minimum: Int, maximum: Int?)
  case lookahead(PatternSyntax, isNegated: Bool)

  /// Whether every alternative begins with `^`.
  var isAnchored: Bool {
    switch self {
    case .anchor(.start): true
    case .sequence(let parts): parts.first?.isAnchored ?? false
    case .choice(let options): options.allSatisfy(\.isAnchored)
    default: false
    }
  }
}

/// Why a pattern is refused.
struct PatternError: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}

/// Reads a regular expression. It refuses backreferences, lookbehind and flags.
struct PatternParser {
  /// How many groups may enclose another. It bounds the stack.
  private static let depthLimit = 24

  private var rest: ArraySlice<Unicode.Scalar>
  private var depth = 0

  static func parse(_ source: String) throws(PatternError) -> PatternSyntax {
    var parser = PatternParser(rest: Array(source.unicodeScalars)[...])
    let syntax = try parser.choice()
    guard parser.rest.isEmpty else { throw PatternError("the pattern has a ) without a (") }
    return syntax
  }

  private mutating func skip(_ text: String) -> Bool {
    guard rest.starts(with: text.unicodeScalars) else { return false }
    rest = rest.dropFirst(text.unicodeScalars.count)
    return true
  }

  /// Takes the text before the next `end`, and skips that.
  private mutating func text(upTo end: Unicode.Scalar) throws(PatternError) -> String {
    guard let index = rest.firstIndex(of: end) else { throw PatternError("the pattern lacks a \(end)") }
    defer { rest = rest[(index + 1)...] }
    return String(String.UnicodeScalarView(rest[..<index]))
  }

  private mutating func choice() throws(PatternError) -> PatternSyntax {
    var options: [PatternSyntax] = []
    repeat {
      var parts: [PatternSyntax] = []
      while let next = rest.first, next != "|", next != ")" { parts.append(try repetition(of: try atom())) }
      options.append(parts.count == 1 ? parts[0] : .sequence(parts))
    } while skip("|")
    return options.count == 1 ? options[0] : .choice(options)
  }

  // MARK: Repetition

  private mutating func repetition(of atom: PatternSyntax) throws(PatternError) -> PatternSyntax {
    guard let (minimum, maximum) = try quantifier() else { return atom }
    // A lazy quantifier accepts the same texts.
    _ = skip("?")
    return .repetition(atom, minimum: minimum, maximum: maximum)
  }

  private mutating func quantifier() throws(PatternError) -> (minimum: Int, maximum: Int?)? {
    if skip("*") { return (0, nil) }
    if skip("+") { return (1, nil) }
    if skip("?") { return (0, 1) }
    let counts = rest.dropFirst().prefix { "0"..."9" ~= $0 || $0 == "," }
    // Any other brace is a literal.
    guard rest.first == "{", !counts.isEmpty, rest[counts.endIndex...].first == "}" else { return nil }
    rest = rest[(counts.endIndex + 1)...]
    let parts = counts.split(separator: ",", omittingEmptySubsequences: false)
    let numbers = parts.map { Int(String(String.UnicodeScalarView($0))) }
    let maximum = numbers[numbers.count - 1]
    guard parts.count <= 2, let minimum = numbers[0], maximum.map({ $0 >= minimum }) ?? parts[1].isEmpty else {
      throw PatternError("a repetition count must be {n}, {n,} or {n,m} with n at most m")
    }
    return (minimum, maximum)
  }

  // MARK: Atoms

  private mutating func atom() throws(PatternError) -> PatternSyntax {
    guard try quantifier() == nil else { throw PatternError("a quantifier in the pattern has nothing to repeat") }
    if skip("^") || skip(#"\A"#) { return .anchor(.start) }
    if skip("$") || skip(#"\z"#) || skip(#"\Z"#) { return .anchor(.end) }
    if skip(#"\b"#) { return .anchor(.wordBoundary) }
    if skip(#"\B"#) { return .anchor(.notWordBoundary) }
    if skip(".") { return .scalar(.anyButLineBreak) }
    if skip("(") { return try group() }
    if skip("[") { return .scalar(try bracketedClass()) }
    return .scalar(try member())
  }

  private mutating func group() throws(PatternError) -> PatternSyntax {
    guard depth < PatternParser.depthLimit else {
      throw PatternError("the pattern nests more than \(PatternParser.depthLimit) groups")
    }
    if skip("?<=") || skip("?<!") { throw PatternError("lookbehind is not supported") }
    let isNegated = skip("?!")
    let isLookahead = isNegated || skip("?=")
    if !isLookahead, skip("?<") || skip("?P<") {
      _ = try text(upTo: ">")
    } else if !isLookahead, !skip("?:"), rest.first == "?" {
      throw PatternError("flags such as (?i) are not supported; write [Aa] to match both cases")
    }
    depth += 1
    let body = try choice()
    depth -= 1
    guard skip(")") else { throw PatternError("the pattern lacks a )") }
    return isLookahead ? .lookahead(body, isNegated: isNegated) : body
  }

  private mutating func bracketedClass() throws(PatternError) -> ScalarClass {
    let isNegated = skip("^")
    var members: [ScalarClass] = []
    while !skip("]") {
      guard !rest.isEmpty else { throw PatternError("the pattern lacks a ]") }
      guard !rest.starts(with: ["[", ":"]) else {
        throw PatternError(#"classes such as [:alpha:] are not supported; write \[ for a bracket"#)
      }
      var member = try member()
      if let low = member.onlyScalar, rest.first == "-", rest.dropFirst().first != "]" {
        rest = rest.dropFirst()
        guard let high = try self.member().onlyScalar, low <= high else {
          throw PatternError("a range in the pattern must go from a character up to another")
        }
        member = .range(low...high)
      }
      members.append(member)
    }
    return isNegated ? .not(.union(members)) : .union(members)
  }

  /// A literal character or an escape.
  private mutating func member() throws(PatternError) -> ScalarClass {
    let isEscaped = skip("\\")
    guard let scalar = rest.popFirst() else { throw PatternError("the pattern ends too early") }
    guard isEscaped else { return .scalar(scalar.value) }
    if let known = ScalarClass.escapes[scalar] { return known }
    switch scalar {
    case "x": return .scalar(try hexadecimal(digits: 2))
    case "u":
      let unit = try hexadecimal(digits: 4)
      guard 0xD800..<0xDC00 ~= unit, skip(#"\u"#) else { return .scalar(unit) }
      return .scalar(0x10000 + (unit & 0x3FF) << 10 + (try hexadecimal(digits: 4)) & 0x3FF)
    case "c":
      guard let letter = rest.popFirst(), letter.isASCII, letter.properties.isAlphabetic else { break }
      return .scalar(letter.value % 32)
    case "p", "P":
      guard skip("{") else { break }
      let name = try text(upTo: "}")
      guard let property = ScalarClass.property(named: name) else {
        throw PatternError("the Unicode property \(name.shortened(to: 40)) is not supported")
      }
      return scalar == "p" ? property : .not(property)
    case "1"..."9", "k": throw PatternError("backreferences are not supported")
    default: if !ScalarClass.word.contains(scalar) || scalar == "_" { return .scalar(scalar.value) }
    }
    throw PatternError("the escape \\\(scalar) is not supported")
  }

  private mutating func hexadecimal(digits count: Int) throws(PatternError) -> UInt32 {
    let isBraced = skip("{")
    let digits = isBraced ? try text(upTo: "}") : String(String.UnicodeScalarView(rest.prefix(count)))
    if !isBraced { rest = rest.dropFirst(count) }
    guard isBraced || digits.utf8.count == count, digits.allSatisfy(\.isHexDigit), let value = UInt32(digits, radix: 16)
    else { throw PatternError("an escape in the pattern needs \(count) hexadecimal digits") }
    return value
  }
}
