import Foundation

/// Reads the default output of pytest, unittest, Node, Jest, Vitest, Go, Cargo, XCTest, Swift Testing and CTest.
///
/// A check can run several tools, so every line is offered to every format.
struct TestOutputReader {
  private struct Line {
    let raw: String
    let words: [String]

    /// Empty past the end.
    subscript(index: Int) -> String { index < words.count ? words[index] : "" }

    func text(from index: Int) -> String { words.dropFirst(index).joined(separator: " ") }

    /// The sum of the numbers before these labels, as in "2 passed, 1 skipped".
    func count(_ labels: String...) -> Int {
      zip(words, words.dropFirst()).reduce(0) { sum, pair in
        labels.contains(String(pair.1.prefix(while: \.isLetter))) ? sum + (TestOutputReader.number(pair.0) ?? 0) : sum
      }
    }
  }

  private struct ProgramResult {
    enum Outcome { case passed, skipped, failed }

    let name: String
    let outcome: Outcome
  }

  private static let failureLimit = 1_000

  private var counts: TestCounts?
  private var passedPackages: Int?
  private var failingTests: [String] = []
  private var failingFiles: [String] = []
  private var firstFailureLine: Int?
  /// The last result of each test in each run of CTest, which can repeat tests. Nil before its first result.
  private var programs: [String: ProgramResult]?
  private var programRun = 0
  /// The passed tests that unittest has shown one by one since its last summary.
  private var shownPasses = 0
  private var isInFirstTraceback = false
  private var isTruncated = false
  private var index = 0
  private var previous = Line(raw: "", words: [])

  var results: TestResults {
    var results = TestResults()
    var counts = counts
    var failingTests = failingTests
    if let programs {
      func names(_ outcome: ProgramResult.Outcome) -> [String] {
        programs.values.filter { $0.outcome == outcome }.map(\.name).sorted()
      }
      counts = TestCounts(
        passed: (counts?.passed ?? 0) + names(.passed).count, skipped: (counts?.skipped ?? 0) + names(.skipped).count)
      failingTests += Set(names(.failed)).sorted().prefix(TestOutputReader.failureLimit)
      results.passedPrograms = Set(names(.passed))
    }
    results.counts = isTruncated ? nil : counts ?? passedPackages.map { TestCounts(passed: $0, unit: .package) }
    results.failures = failingTests.isEmpty ? failingFiles : failingTests
    results.firstFailureLine = firstFailureLine
    results.isTruncated = isTruncated
    return results
  }

  mutating func read(_ text: String) {
    defer { index += 1 }
    let line = Line(raw: text, words: text.utf8.split { $0 <= 0x20 }.map { String(decoding: $0, as: UTF8.self) })
    guard !line.words.isEmpty else { return }
    if line[0].hasPrefix("["), line.words.dropFirst() == ["bytes", "omitted]"] { isTruncated = true }
    readPytest(line)
    readUnittest(line)
    readNode(line)
    readJestAndVitest(line)
    readGo(line)
    readCargo(line)
    readXCTest(line)
    readSwiftTesting(line)
    readCTest(line)
    previous = line
  }

  /// Larger numbers are not counts, and could overflow a sum.
  private static func number(_ word: some StringProtocol) -> Int? { UInt32(word).map(Int.init) }

  private mutating func add(passed: Int = 0, skipped: Int = 0) {
    counts = TestCounts(passed: (counts?.passed ?? 0) + passed, skipped: (counts?.skipped ?? 0) + skipped)
  }

  /// - Parameter isExplained: whether the cause of the failure follows this line.
  private mutating func fail(test name: String, isExplained: Bool = true) {
    if isExplained { firstFailureLine = firstFailureLine ?? index }
    guard !name.isEmpty, failingTests.count < TestOutputReader.failureLimit, !failingTests.contains(name) else {
      return
    }
    failingTests.append(name)
  }

  private mutating func fail(file name: String) {
    guard failingFiles.count < TestOutputReader.failureLimit, !failingFiles.contains(name) else { return }
    failingFiles.append(name)
  }

  /// `FAILED tests/test_a.py::test_b - assert 0` and `=== 1 failed, 2 passed in 0.02s ===`.
  private mutating func readPytest(_ line: Line) {
    // The exception follows the statement that raised it.
    if line.raw.hasPrefix("E   ") { firstFailureLine = firstFailureLine ?? max(0, index - 2) }
    if ["FAILED", "ERROR"].contains(line[0]), line[1].contains("::") || line[1].hasSuffix(".py") {
      fail(test: line.text(from: 1).components(separatedBy: " - ")[0])
    }
    // With `-v`, a second attempt shows its result.
    if line[1] == "PASSED" { failingTests.removeAll { $0 == line[0] } }
    let start = line[0].hasPrefix("=") ? 1 : 0
    guard TestOutputReader.number(line[start]) != nil || line[start] == "no",
      let end = line.words.firstIndex(of: "in"), line[end + 1].first?.isNumber == true,
      line.count("passed", "failed", "skipped", "xfailed", "xpassed", "error", "errors", "deselected") > 0
        || line.text(from: start).hasPrefix("no tests ran")
    else { return }
    add(passed: line.count("passed", "xpassed"), skipped: line.count("skipped", "xfailed", "deselected"))
  }

  /// `FAIL: test_b (test_a.Cart.test_b)`, and `OK (skipped=1)` after `Ran 3 tests in 0.001s`.
  private mutating func readUnittest(_ line: Line) {
    if isInFirstTraceback, previous.raw.hasPrefix(" "), !line.raw.hasPrefix(" ") {
      // A long traceback would push its exception out of the excerpt.
      firstFailureLine = firstFailureLine.map { max($0, index - CommandOutput.excerptLines + 1) }
      isInFirstTraceback = false
    }
    if ["FAIL:", "ERROR:"].contains(line[0]), previous[0].hasPrefix("=====") {
      isInFirstTraceback = firstFailureLine == nil
      let place = line[2].trimmingCharacters(in: CharacterSet(charactersIn: "()"))
      // Python 3.11 added the test's name to its class.
      fail(test: place.hasSuffix(line[1]) ? place : place.isEmpty ? line[1] : "\(place).\(line[1])")
    }
    if line.words.count == 1, line.raw.allSatisfy(".sxuEF".contains) { shownPasses += line.raw.count { $0 == "." } }
    if line.words.suffix(2) == ["...", "ok"] { shownPasses += 1 }
    guard previous[0] == "Ran", previous[2].hasPrefix("test"), let total = TestOutputReader.number(previous[1]),
      ["OK", "FAILED", "NO"].contains(line[0])
    else { return }
    var skipped = 0
    var failed = 0
    for entry in line.raw.split(whereSeparator: "(,)".contains) {
      let parts = entry.drop(while: \.isWhitespace).split(separator: "=")
      guard parts.count == 2, let count = TestOutputReader.number(parts[1]) else { continue }
      if ["skipped", "expected failures"].contains(parts[0]) { skipped += count } else { failed += count }
    }
    // Subtests and whole classes count as skipped or failed, but not in the total. The difference is then too small.
    add(passed: max(total - skipped - failed, min(total, shownPasses)), skipped: skipped)
    shownPasses = 0
  }

  /// `not ok 1 - name` and `# pass 2` in the TAP format, or `✖ name (0.4ms)` and `ℹ pass 2` in the spec format.
  private mutating func readNode(_ line: Line) {
    if ["#", "ℹ"].contains(line[0]), line.words.count == 3, let count = TestOutputReader.number(line[2]) {
      if line[1] == "pass" { add(passed: count) }
      if ["skipped", "todo"].contains(line[1]) { add(skipped: count) }
    } else if line[0] == "not", line[1] == "ok", !line.words.contains("TODO") {
      fail(test: line.text(from: line[3] == "-" ? 4 : 3))
    } else if line[0] == "✖", line.words.last?.hasSuffix("ms)") == true {
      fail(test: line.words.dropFirst().dropLast().joined(separator: " "), isExplained: false)
    } else if line[0] == "✖", line.text(from: 1) == "failing tests:" {
      firstFailureLine = firstFailureLine ?? index
    }
  }

  /// Jest prints `● cart › adds` and `Tests: 2 passed, 2 total`. Vitest prints `FAIL a.test.js > adds` and
  /// `Tests 2 passed (2)`.
  private mutating func readJestAndVitest(_ line: Line) {
    if line[0] == "Tests:" && line.words.last == "total" || line[0] == "Tests" && previous[1] == "Files" {
      add(passed: line.count("passed"), skipped: line.count("skipped", "todo"))
    } else if line[0] == "●", line.raw.hasPrefix("  "), !failingFiles.isEmpty, line.text(from: 1) != "Console" {
      let name = line.text(from: 1)
      fail(test: name == "Test suite failed to run" ? failingFiles.last ?? name : name)
    } else if line[0] == "FAIL", line.words.contains(">") {
      fail(test: line.text(from: 1))
    } else if line[0] == "FAIL", line.words.count > 1 {
      // Go names a failing package in the same way.
      fail(file: line[1])
    }
  }

  /// `--- FAIL: TestA (0.00s)`, and `ok`, a tab and a package.
  private mutating func readGo(_ line: Line) {
    if line.raw.hasPrefix("ok  \t") {
      passedPackages = (passedPackages ?? 0) + (line.raw.contains("[no tests to run]") ? 0 : 1)
    }
    guard line[0] == "---" else { return }
    switch line[1] {
    case "PASS:": add(passed: 1)
    case "SKIP:": add(skipped: 1)
    case "FAIL:": fail(test: line[2])
    default: break
    }
  }

  /// `---- cart::adds stdout ----` and `test result: ok. 2 passed; 0 failed; 1 ignored`.
  private mutating func readCargo(_ line: Line) {
    if line[0] == "test", line[1] == "result:" {
      add(passed: line.count("passed"), skipped: line.count("ignored", "filtered"))
    } else if line[0] == "test", line.words.suffix(2) == ["...", "FAILED"] {
      let name = line.words.dropFirst().dropLast(2).joined(separator: " ")
      fail(test: name.components(separatedBy: " - should panic")[0], isExplained: false)
    } else if line[0] == "----", line.words.suffix(2) == ["stdout", "----"] {
      fail(test: line.words.dropFirst().dropLast(2).joined(separator: " "))
    }
  }

  /// `Test Case 'Cart.testAdd' passed (0.001 seconds)`. The totals count failed assertions, not tests.
  private mutating func readXCTest(_ line: Line) {
    guard line[0] == "Test", line[1] == "Case", case let parts = line.raw.split(separator: "'"), parts.count == 3
    else { return }
    let name = parts[1].trimmingCharacters(in: CharacterSet(charactersIn: "-[]"))
    switch parts[2].split(separator: " ").first {
    case "passed":
      add(passed: 1)
      failingTests.removeAll { $0 == name }
    case "skipped": add(skipped: 1)
    case "failed":
      firstFailureLine = firstFailureLine ?? max(0, index - 1)
      fail(test: name)
    default: break
    }
  }

  /// `✘ Test adds() failed after 0.001 seconds`. The symbol depends on the system.
  private mutating func readSwiftTesting(_ line: Line) {
    guard line[1] == "Test", line[0].first?.isASCII == false, !["run", "case"].contains(line[2]) else { return }
    let text = line.text(from: 2)
    if text.contains(" passed after ") {
      add(passed: 1)
    } else if ["skipped", "skipped."].contains(line.words.last) || text.contains(" skipped: ") {
      add(skipped: 1)
    } else if text.contains(" recorded an issue") {
      firstFailureLine = firstFailureLine ?? index
    } else if let end = text.range(of: " failed after ") {
      fail(test: String(text[..<end.lowerBound]))
    }
  }

  /// `2/4 Test #2: name ......***Failed    0.00 sec`. Of a repeated test's lines, only one starts with `2/4`.
  private mutating func readCTest(_ line: Line) {
    if line[0] == "Test", line[1] == "project" { programRun += 1 }
    let start = line[0] == "Test" ? 0 : 1
    guard line[start] == "Test", line[start + 1].hasPrefix("#"), line.words.last == "sec" else { return }
    let text = line.words.dropFirst(start + 2).dropLast(2).joined(separator: " ")
    // An aborted test has its reason between the dots and the stars.
    let label = text.components(separatedBy: "***")[0].components(separatedBy: " ..")[0].replacing(
      /\ Passed$/, with: "")
    let isSkipped = text.contains("***Skipped") || text.contains("(Disabled)")
    let outcome: ProgramResult.Outcome = !text.contains("***") ? .passed : isSkipped ? .skipped : .failed
    if outcome == .failed { firstFailureLine = firstFailureLine ?? index }
    if programs == nil { programs = [:] }
    programs?["\(programRun) \(line[start + 1])"] = ProgramResult(
      name: label.trimmingCharacters(in: CharacterSet(charactersIn: ". ")), outcome: outcome)
  }
}
