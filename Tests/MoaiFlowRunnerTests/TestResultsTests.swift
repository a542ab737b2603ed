import MoaiFlowRunner
import Testing

@Suite struct TestResultsTests {
  /// Each output has one passed test, one skipped test and one failure with the given name.
  private static let outputs: [(failure: String, text: String)] = [
    (
      "test_a.py::Cart::test_total",
      """
      FAILED test_a.py::Cart::test_total - AssertionError: 1 != 2
      ============== 1 failed, 1 passed, 1 xfailed in 62.02s (0:01:02) ===============
      """
    ),
    ("test_b.py", "ERROR test_b.py\n1 passed, 1 skipped, 2 warnings, 1 error in 0.02s"),
    (
      "test_a.Cart.test_total",
      "==========\nFAIL: test_total (test_a.Cart)\nRan 3 tests in 0.001s\n\nFAILED (failures=1, expected failures=1)"
    ),
    ("totals up", "    not ok 1 - totals up\nnot ok 2 - later # TODO\n# pass 1\n# fail 1\n# skipped 0\n# todo 1"),
    ("totals up", "  ✖ totals up (0.41ms)\nℹ pass 1\nℹ skipped 1\n✖ failing tests:\n✖ totals up (0.41ms)"),
    (
      "cart › totals up",
      """
      FAIL ./a.test.js
        ● Console
        ● cart › totals up
      Test Suites: 1 failed, 4 passed, 5 total
      Tests:       1 failed, 1 skipped, 1 passed, 3 total
      """
    ),
    (
      "a.test.ts > cart > totals up",
      """
       FAIL  a.test.ts > cart > totals up
       Test Files  1 failed | 4 passed (5)
            Tests  1 failed | 1 passed | 1 skipped (3)
      """
    ),
    (
      "TestBad",
      "--- PASS: TestOk (0.00s)\n--- FAIL: TestBad (0.00s)\n--- SKIP: TestLater (0.00s)\nFAIL\tshop/a\t0.004s"
    ),
    (
      "cart::bad",
      """
      test cart::bad ... FAILED
      ---- cart::bad stdout ----
      test result: FAILED. 1 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out; finished in 0.12s
      test result: ok. 0 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.00s
      """
    ),
    (
      "Cart.testBad",
      """
      Test Case 'Cart.testOk' started at 2026-01-01 10:00:00.000
      Test Case 'Cart.testOk' passed (0.001 seconds)
      Test Case 'Cart.testBad' failed (0.001 seconds)
      Test Case '-[Shop.Cart testLater]' skipped (0.001 seconds).
      ✔ Test run with 0 tests in 0 suites passed after 0.001 seconds.
      """
    ),
    (
      "bad()",
      """
      ✔ Test "adds up" passed after 0.001 seconds.
      ➜ Test later() skipped: "not yet"
      ✘ Test bad() recorded an issue at Cart.swift:7:9: Expectation failed: 1 == 2
      ✘ Test bad() failed after 0.001 seconds with 1 issue.
      ✘ Test run with 3 tests in 1 suite failed after 0.001 seconds with 1 issue.
      """
    ),
    (
      "bad",
      """
      1/3 Test #1: ok ...............................   Passed    0.00 sec
      2/3 Test #2: bad ..............................***Failed    0.00 sec
      3/3 Test #3: off ..............................***Not Run (Disabled)   0.00 sec
      """
    ),
  ]

  private func read(_ text: String) -> TestResults { TestResults(lines: text.split(separator: "\n").map(String.init)) }

  // Arguments are printed, and these outputs would look like results of this suite.
  @Test(arguments: outputs.indices) func eachToolsCountsAndFailuresAreRead(index: Int) {
    let (failure, text) = TestResultsTests.outputs[index]
    #expect(read(text).counts == TestCounts(passed: 1, skipped: 1))
    #expect(read(text).failures == [failure])
  }

  @Test func theListOfFailuresIsShortAndIndependentOfTheirOrder() {
    #expect(read("--- FAIL: TestB\n--- FAIL: TestA").failureList == "TestA, TestB")
    let name = String(repeating: "x", count: 100)
    #expect(read("--- FAIL: B\(name)\n--- FAIL: A\(name)").failureList == "A\(name) and 1 more")
  }

  @Test func theExcerptOfAPythonFailureIncludesItsException() {
    let frames = String(repeating: "  File \"a.py\", line 1\n", count: 30)
    #expect(read("=====\nERROR: test_a (a.A)\n-----\nTraceback:\n\(frames)KeyError: 1").firstFailureLine == 23)
    #expect(read("header\ndef test_a():\n>   assert 0\nE   assert 0\nFAILED a.py::test_a").firstFailureLine == 1)
  }

  @Test func goCountsPackagesWithoutItsVerboseOption() {
    let results = read("ok  \tshop/a\t(cached)\nok  \tshop/b\t0.1s [no tests to run]\nFAIL\tshop/c [build failed]")
    #expect(results.counts == TestCounts(passed: 1, unit: .package))
    #expect(results.failures == ["shop/c"])
  }

  @Test(arguments: [
    "All good", "ERROR: cannot connect", "3 files checked in 2s", "99999999999999999999 passed in 1s", "Tests: done",
  ])
  func unknownOutputHasNoResults(text: String) { #expect(read(text) == TestResults()) }

  @Test(arguments: [
    ("3 passed, 1 skipped in 1s", false), ("4 passed in 1s", false), ("2 passed, 1 skipped in 1s", true),
    ("9 passed, 2 skipped in 1s", true), ("", true), ("[9 bytes omitted]\n1 passed in 1s", true),
    ("3 passed, 1 skipped, 1 deselected in 1s", true), ("ok  \tshop/a\t0.1s", true),
    ("FAILED a.py::test_new\n1 failed, 3 passed, 1 skipped in 1s", true),
  ])
  func fewerPassesOrMoreSkipsAreWeaker(text: String, isWeaker: Bool) {
    #expect((read(text).weakness(comparedTo: read("3 passed, 1 skipped in 1s")) != nil) == isWeaker)
  }

  @Test func addedTestsMustPassToo() {
    #expect(read("4 passed in 1s").weakness(comparedTo: read("3 passed in 1s"), added: 1) == nil)
    #expect(read("4 passed in 1s").weakness(comparedTo: read("3 passed in 1s"), added: 2) != nil)
  }

  @Test func aTestThatAlreadyFailedIsNoFinding() {
    #expect(read("not ok 1 - a").weakness(comparedTo: read("not ok 1 - a")) == nil)
  }

  @Test func onlyTheLastAttemptOfARepeatedCTestCounts() {
    let results = read(
      """
      1/3 Test #1: flaky ............................***Failed    0.00 sec
          Test #1: flaky ............................   Passed    0.00 sec
          Test #2: late .............................   Passed    0.00 sec
      2/3 Test #2: late .............................Subprocess aborted***Exception:   0.00 sec
          Test #3: steady ...........................   Passed    0.00 sec
      3/3 Test #3: steady ...........................   Passed    0.00 sec
      """)
    #expect(results.counts == TestCounts(passed: 2) && results.failures == ["late"])
  }

  @Test func aCTestThatAnotherReplacesIsNamed() {
    let before = read("1/1 Test #1: old ....   Passed    0.00 sec")
    #expect(before.weakness(comparedTo: before, added: 3) == nil)
    #expect(read("1/1 Test #1: new ....   Passed    0.00 sec").weakness(comparedTo: before)?.hasSuffix("old") == true)
  }

  @Test(arguments: [".sss.", "a (A.a) ... ok\nb (A.b) ... ok"])
  func skippedSubtestsDoNotCancelPassedTests(progress: String) {
    #expect(read("\(progress)\n-----\nRan 3 tests in 0.0s\nOK (skipped=3)").counts == TestCounts(passed: 2, skipped: 3))
  }
}
