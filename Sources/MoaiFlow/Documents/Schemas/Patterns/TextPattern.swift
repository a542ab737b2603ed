import MoaiCRDT

/// A regular expression in the syntax of JSON Schema (ECMA-262), matched without backtracking.
///
/// Swift's `Regex` backtracks and cannot be interrupted, so one pattern such as `(a+)+$` could stall a hub. This type
/// follows all alternatives at once (Thompson 1968). It costs at most the text's length times the pattern's size, and
/// more only with lookahead. Every step is charged to a budget.
struct TextPattern: Sendable {
  enum Instruction: Sendable {
    case consume(ScalarClass)
    /// Continues with the next instruction, and also at the target.
    case fork(Int)
    case jump(Int)
    case anchor(PatternSyntax.Anchor)
    /// The lookahead's own program follows. The match continues at `next`.
    case lookahead(isNegated: Bool, next: Int)
    case accept
  }

  /// The most instructions for one pattern. A counted repetition has a copy of its body for each count.
  static let instructionLimit = 20_000

  let source: String
  private(set) var instructions: [Instruction] = []
  /// Whether a match can begin only at the start of a text.
  private let isAnchored: Bool

  init(_ source: String) throws(PatternError) {
    let syntax = try PatternParser.parse(source)
    self.source = source
    isAnchored = syntax.isAnchored
    var room = TextPattern.instructionLimit
    try emit(syntax, room: &room)
    instructions.append(.accept)
  }

  /// - Parameter room: how many more nodes may be emitted, including those without instructions.
  private mutating func emit(_ syntax: PatternSyntax, room: inout Int) throws(PatternError) {
    room -= 1
    guard room >= 0, instructions.count <= TextPattern.instructionLimit else {
      throw PatternError("the pattern is too large; use minLength or maxLength instead of a large repetition count")
    }
    switch syntax {
    case .scalar(let scalars): instructions.append(.consume(scalars))
    case .anchor(let anchor): instructions.append(.anchor(anchor))
    case .sequence(let parts): for part in parts { try emit(part, room: &room) }
    case .choice(let options):
      var exits: [Int] = []
      for option in options.dropLast() {
        let fork = reserve()
        try emit(option, room: &room)
        exits.append(reserve())
        instructions[fork] = .fork(instructions.count)
      }
      if let last = options.last { try emit(last, room: &room) }
      for exit in exits { instructions[exit] = .jump(instructions.count) }
    case .repetition(let body, let minimum, let maximum):
      for _ in 0..<minimum { try emit(body, room: &room) }
      var forks: [Int] = []
      for _ in 0..<(maximum.map { $0 - minimum } ?? 1) {
        forks.append(reserve())
        try emit(body, room: &room)
      }
      if maximum == nil { instructions.append(.jump(forks[0])) }
      for fork in forks { instructions[fork] = .fork(instructions.count) }
    case .lookahead(let body, let isNegated):
      let start = reserve()
      try emit(body, room: &room)
      instructions.append(.accept)
      instructions[start] = .lookahead(isNegated: isNegated, next: instructions.count)
    }
  }

  /// Adds a placeholder for an instruction whose target is not known yet.
  private mutating func reserve() -> Int {
    instructions.append(.accept)
    return instructions.count - 1
  }

  /// Whether the pattern matches anywhere in the text.
  func matches(_ text: UTF8String, within budget: inout ValidationBudget) throws(ValidationBudget.Exhausted) -> Bool {
    try budget.spend(8 + (text.count + instructions.count) / 8)
    var run = PatternRun(instructions, on: Array(text.string.unicodeScalars))
    return try run.accepts(from: 0, at: 0, isAnchored: isAnchored, within: &budget)
  }
}

/// The state of one match.
private struct PatternRun {
  private let instructions: [TextPattern.Instruction]
  private let text: [Unicode.Scalar]
  /// By instruction, the last step that reached it. A lookahead has instructions of its own, so it can share these.
  private var visits: [Int]
  private var steps = 0

  init(_ instructions: [TextPattern.Instruction], on text: [Unicode.Scalar]) {
    self.instructions = instructions
    self.text = text
    visits = Array(repeating: 0, count: instructions.count)
  }

  mutating func accepts(from entry: Int, at start: Int, isAnchored: Bool, within budget: inout ValidationBudget)
    throws(ValidationBudget.Exhausted) -> Bool
  {
    try budget.spend(8)
    var current = [entry]
    var following: [Int] = []
    for position in start...text.count {
      steps += 1
      let step = steps
      while let index = current.popLast() {
        guard visits[index] != step else { continue }
        visits[index] = step
        try budget.spend(1)
        switch instructions[index] {
        case .accept: return true
        case .consume(let scalars):
          try budget.spend(scalars.cost)
          if position < text.count, scalars.contains(text[position]) { following.append(index + 1) }
        case .fork(let target):
          current.append(target)
          current.append(index + 1)
        case .jump(let target): current.append(target)
        case .anchor(let anchor): if holds(anchor, at: position) { current.append(index + 1) }
        case .lookahead(let isNegated, let next):
          let isAhead = try accepts(from: index + 1, at: position, isAnchored: true, within: &budget)
          if isAhead != isNegated { current.append(next) }
        }
      }
      if !isAnchored { following.append(entry) }
      if following.isEmpty { break }
      swap(&current, &following)
    }
    return false
  }

  private func holds(_ anchor: PatternSyntax.Anchor, at position: Int) -> Bool {
    func isWord(_ index: Int) -> Bool { text.indices.contains(index) && ScalarClass.word.contains(text[index]) }
    return switch anchor {
    case .start: position == 0
    case .end: position == text.count
    case .wordBoundary: isWord(position - 1) != isWord(position)
    case .notWordBoundary: isWord(position - 1) == isWord(position)
    }
  }
}
