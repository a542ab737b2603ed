import MoaiFlow

/// The numbers of tests that a check has passed and skipped.
package struct TestCounts: Equatable, Sendable, CustomStringConvertible {
  /// Without `-v`, Go reports only packages.
  package enum Unit: String, Sendable { case test, package }

  package var passed: Int
  /// Includes expected failures, tests that are marked as to do, and tests that a filter excludes.
  package var skipped: Int
  package var unit: Unit

  package init(passed: Int = 0, skipped: Int = 0, unit: Unit = .test) {
    self.passed = passed
    self.skipped = skipped
    self.unit = unit
  }

  package var description: String {
    "\(counted(passed, unit.rawValue)) passed" + (skipped > 0 ? ", \(skipped) skipped" : "")
  }
}

/// The test results in a check's output. Output in an unknown format has no counts and no failures.
package struct TestResults: Equatable, Sendable {
  private static let listBytes = 160

  /// The sum over all test tools that the check ran.
  package var counts: TestCounts?
  /// The names of CTest's passed tests. Each may be a program with many tests of its own. Nil for other tools.
  package var passedPrograms: Set<String>?
  /// The tests whose last attempt failed. If a tool names none, these are the failing files or packages.
  package var failures: [String] = []
  /// The index of the line that starts to explain the first failure.
  package var firstFailureLine: Int?
  /// Whether the middle of the output is missing, so that nothing can be counted.
  package var isTruncated = false

  package init() {}

  package init(lines: [String]) {
    var reader = TestOutputReader()
    for line in lines { reader.read(line) }
    self = reader.results
  }

  /// Says how the results of a passing check prove less than earlier ones. Nil if they do not.
  ///
  /// - Parameter added: how many more tests the source files have now.
  package func weakness(comparedTo earlier: TestResults, added: Int = 0) -> String? {
    var new = TestResults()
    new.failures = failures.filter { !earlier.failures.contains($0) }
    if !new.failures.isEmpty { return "The check passes, but its output names failing tests: \(new.failureList)" }
    guard let before = earlier.counts else { return nil }
    let comparison = "The check proves less with this work (\(summary)) than without it (\(earlier.summary))"
    guard let counts, counts.unit == before.unit else {
      return before.passed > 0 && counts?.unit != .test ? comparison : nil
    }
    // A failing run may have stopped before it reached the skipped tests.
    if counts.passed < before.passed || counts.skipped > before.skipped && earlier.failures.isEmpty {
      return comparison
    }
    if let lost = earlier.passedPrograms?.subtracting(passedPrograms ?? []), !lost.isEmpty {
      return
        "The check proves less with this work, because it no longer runs \(lost.sorted().map(\.harmless).summarized)"
    }
    guard counts.unit == .test, passedPrograms == nil, counts.passed < before.passed + added else { return nil }
    return
      "The check proves less than it should: this work adds \(counted(added, "test")) to \(before.passed), but only \(counts.passed) passed"
  }

  /// The first names that fit into a short sentence. They are sorted, because parallel tests fail in any order.
  package var failureList: String {
    var names: [String] = []
    for name in failures.sorted().prefix(5).map({ $0.harmless.shortened(bytes: TestResults.listBytes) }) {
      guard (names + [name]).joined().utf8.count <= TestResults.listBytes || names.isEmpty else { break }
      names.append(name)
    }
    let rest = failures.count - names.count
    return names.joined(separator: ", ") + (rest > 0 ? " and \(rest) more" : "")
  }

  var summary: String { counts?.description ?? (isTruncated ? "too much output to count" : "no test results") }
}

/// One run of the setup command and a check.
struct CheckRun: Sendable {
  var failure: CommandFailure?
  var tests = TestResults()
}

extension CheckRun {
  init(_ result: CommandRunner.Result) {
    self.init(failure: result.failure, tests: TestResults(lines: CommandOutput.lines(of: result.log)))
    guard failure != nil, case .exited = result.ending, !tests.failures.isEmpty else { return }
    failure?.summary = "failed in \(tests.failureList)"
    failure?.firstRelevantLine = tests.firstFailureLine
  }
}
