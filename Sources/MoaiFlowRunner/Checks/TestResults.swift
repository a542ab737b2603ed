import MoaiFlow

/// The numbers of tests that a check has passed and skipped.
package struct TestCounts: Equatable, Sendable, CustomStringConvertible {
  /// Without `-v`, Go reports only packages.
  package enum Unit: String, Sendable { case test, package }

  package var passed: Int
  /// Includes expected failures and tests that are marked as to do.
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
  /// The failing tests. If a tool names none, these are the failing files or packages.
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

  /// Whether these results prove less than earlier ones. Results that have disappeared count as zero passed tests.
  package func isWeaker(than earlier: TestResults) -> Bool {
    guard let before = earlier.counts, !isTruncated else { return false }
    guard let counts else { return before.passed > 0 }
    guard counts.unit == before.unit else { return false }
    // A failing run may have stopped before it reached the skipped tests.
    return counts.passed < before.passed || counts.skipped > before.skipped && earlier.failures.isEmpty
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

  var summary: String { counts?.description ?? "no test results" }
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
