/// The tests, assertions and skips in one source file, recognized by the conventions of common test frameworks.
package struct TestCensus: Equatable, Sendable {
  static let sourceExtensions: Set<Substring> = [
    "py", "js", "jsx", "mjs", "cjs", "ts", "tsx", "mts", "go", "rs", "swift", "java", "kt", "scala", "cs", "rb", "php",
    "c", "cc", "cpp", "m", "ex", "exs", "dart", "lua", "sh", "bash", "bats", "t",
  ]
  private static let testWords: Set = ["test", "tests", "spec", "specs", "conftest"]
  private static let dataFolders: Set = ["data", "testdata", "fixtures", "cases", "snapshots", "golden"]
  private static let functionKeywords: Set = ["def", "func", "function", "void", "fn", "fun"]
  private static let testCalls: Set = [
    "it", "test", "xit", "xtest", "specify", "TEST", "TEST_F", "TEST_P", "TEST_CASE",
  ]
  private static let testAttributes: Set = [
    "Test", "test", "ParameterizedTest", "Fact", "Theory", "TestMethod", "rstest",
  ]
  private static let assertionPrefixes = ["assert", "Assert", "ASSERT", "XCTAssert", "EXPECT_", "refute"]
  private static let assertionTexts = [
    "expect(", "#require(", "require.", "pytest.raises", "t.Error", "t.Fatal", ".should", "REQUIRE(", "CHECK(", "t.is(",
  ]
  private static let skipTexts = [
    "mark.skip", "mark.xfail", "pytest.skip", "pytest.xfail", "importorskip", "unittest.skip", "@skip", "skipTest(",
    "SkipTest", "expectedFailure", "collect_ignore", "it.skip", "test.skip", "describe.skip", "this.skip(", "t.skip(",
    "it.only", "test.only", "describe.only", "it.todo", "test.todo", "skip: true", "t.Skip", "#[ignore", "@Disabled",
    "@Ignore", "[Ignore", "Skip =", "XCTSkip", ".disabled(", "GTEST_SKIP", "DISABLED_", "markTestSkipped", "@tag :skip",
  ]

  /// The name of each test, or its first line if it has no name.
  package private(set) var tests: [String] = []
  /// The first line of each assertion, without white space.
  private(set) var assertionLines: [String] = []
  package var assertions: Int { assertionLines.count }
  /// The lines that skip or exclude tests, each up to its arguments.
  package private(set) var skips: [String] = []
  /// The Python classes whose names make them tests.
  package private(set) var suites = 0

  /// Whether a file can contain tests. Rust keeps them beside the code.
  package static func applies(to path: String) -> Bool {
    path.hasSuffix(".rs") || isConfiguration(path)
      || sourceExtensions.contains(path.split(separator: ".").last ?? "") && namesTests(path[...])
  }

  /// Whether a file can hold the inputs or the expected results of tests.
  static func isData(_ path: String) -> Bool {
    let parts = path.split(separator: "/")
    guard let name = parts.last, ![".", "README", "__init__"].contains(where: name.hasPrefix), !isConfiguration(path)
    else { return false }
    let folders = parts.dropLast().map { $0.lowercased().filter(\.isLetter) }
    if folders.contains("testdata") || parts.contains("__snapshots__") || parts.contains("__fixtures__") { return true }
    guard let root = parts.dropLast().firstIndex(where: namesTests) else { return false }
    if folders[root...].contains(where: dataFolders.contains) { return true }
    // A folder such as `specs` often has documents.
    return !applies(to: path) && !folders[root].contains("spec")
  }

  private static func isConfiguration(_ path: String) -> Bool {
    let name = path.split(separator: "/").last ?? ""
    return ["pytest.ini", "pyproject.toml", "setup.cfg", "tox.ini", "package.json", "jest.config."].contains(
      where: name.hasPrefix)
  }

  package static func hasTestName(_ path: String) -> Bool { namesTests(path.split(separator: "/").last ?? "") }

  static func namesTests(_ text: Substring) -> Bool {
    text.split { !$0.isLetter }.contains { word in
      testWords.contains(word.lowercased()) || ["Test", "Tests", "Spec"].contains(where: word.hasSuffix)
    }
  }

  package init(_ source: some Collection<UInt8>, path: String) {
    guard !TestCensus.isConfiguration(path) else {
      let words = source.split { $0 <= 0x20 }.map { String(decoding: $0, as: UTF8.self) }
      skips = words.compactMap { word in
        ["--ignore", "--deselect", "testPathIgnorePatterns"].first { word.contains($0) }
      }
      return
    }
    // These languages run only the tests in files with certain names.
    let name = path.split(separator: "/").last ?? ""
    let isCollected =
      ![".py", ".go"].contains(where: path.hasSuffix) || name.hasPrefix("test")
      || ["_test", "_tests", "_spec"].contains(where: name.dropLast(3).hasSuffix)
    var isAfterAttribute = false
    var isAfterFixture = false
    for line in SourceLine.code(in: source, isPython: path.hasSuffix(".py")) {
      let words = line.words
      if path.hasSuffix(".py"), words.first == "class", words.contains(where: { $0.hasPrefix("Test") }) { suites += 1 }
      let function = zip(words, words.dropFirst()).first { TestCensus.functionKeywords.contains($0.0) }?.1
      if line.isAttribute, words.prefix(2).contains(where: TestCensus.testAttributes.contains), words.first != "cfg" {
        tests.append(line.text)
        isAfterAttribute = true
      }
      if isAfterAttribute, let function {
        tests[tests.count - 1] = function
        isAfterAttribute = false
      } else if let function, isCollected, !isAfterFixture, TestCensus.isTestFunction(function, in: path) {
        tests.append(function)
      } else if let first = words.first, TestCensus.testCalls.contains(first), line.isCall(of: first),
        !path.hasSuffix(".py")
      {
        tests.append(line.firstString ?? line.text)
      }
      isAfterFixture = line.isAttribute && words.contains("fixture")
      guard !["import", "from", "use"].contains(words.first) else { continue }
      if TestCensus.isAssertion(line), !path.hasSuffix(".rs") || !tests.isEmpty {
        assertionLines.append(line.text.filter { !$0.isWhitespace })
      }
      if ["xit", "xtest", "xdescribe", "skip"].contains(where: line.isCall)
        || TestCensus.skipTexts.contains(where: line.contains)
      {
        skips.append(String(line.text.prefix { $0 != "(" }))
      }
    }
  }

  /// Whether its name makes a function a test. A helper must not count, because every added test is expected to pass.
  private static func isTestFunction(_ name: String, in path: String) -> Bool {
    if path.hasSuffix(".go") { return name.hasPrefix("Test") && name != "TestMain" }
    return name.lowercased().hasPrefix("test") && !path.contains(/\.(?:rs|[cm]?[jt]sx?)$/)
  }

  private static func isAssertion(_ line: SourceLine) -> Bool {
    line.words.contains { assertionPrefixes.contains(where: $0.hasPrefix) }
      || assertionTexts.contains(where: line.contains)
  }
}
