import MoaiCRDT
import MoaiFlowTesting
import Testing

@testable import MoaiFlow

/// Patterns of files, as gitignore(5) has them.
@Suite struct FilePatternTests {
  @Test(
    "a pattern covers what git would",
    arguments: [
      ("src/a.swift", ["src/a.swift"], ["src/a.swiftx", "x/src/a.swift", "src"]),
      ("README.md", ["README.md"], ["README.md.txt", "docs/README.md"]),
      ("/README.md", ["README.md"], ["docs/README.md"]),
      ("**/README.md", ["README.md", "docs/README.md"], ["docs/README"]),
      ("src", ["src", "src/a", "src/b/c"], ["srca", "x/src/b"]),
      ("build/", ["build/a"], ["build", "x/build/a"]),
      ("*.md", ["a.md", "docs/b.md"], ["a.mdx", "md"]),
      ("docs/*.md", ["docs/a.md"], ["docs/x/a.md", "x/docs/a.md"]),
      ("docs/**/*.md", ["docs/a.md", "docs/x/y/a.md"], ["a.md"]),
      ("**/foo/bar", ["foo/bar", "x/foo/bar"], ["foo/x/bar"]),
      ("abc/**", ["abc/x", "abc/x/y"], ["abc"]),
      ("a?c", ["abc"], ["ac", "a/c"]),
      ("[a-c]x[!0-9]", ["bxz"], ["dxz", "bx1", "bx/"]),
      (#"a\*b"#, ["a*b"], ["axb"]),
      ("app/[id]/page.tsx", ["app/[id]/page.tsx", "app/i/page.tsx"], ["app/[x]/page.tsx", "x/app/[id]/page.tsx"]),
      ("/app/[...all]", ["app/[...all]", "app/[...all]/page.tsx"], ["app/[...all].ts"]),
      ("[id]/", ["[id]/a", "x/i/a"], ["[id]", "[id]a"]),
      ("**", ["a", "a/b"], []),
    ] as [(String, [String], [String])])
  func matching(pattern: String, covered: [String], others: [String]) throws {
    let pattern = try FilePattern(pattern)
    for path in covered { #expect(pattern.matches(path), "\(pattern) \(path)") }
    for path in others { #expect(!pattern.matches(path), "\(pattern) \(path)") }
  }

  @Test("names with brackets exclude each other if they are written alike, or one is a folder above")
  func brackets() throws {
    let page = try FilePattern("app/[id]/page.tsx")
    for other in ["app/[id]/page.tsx", "/app/[id]/page.tsx", "app/[id]", "app", "app/**/*.tsx"] {
      #expect(try page.overlaps(FilePattern(other)), "\(other)")
    }
    #expect(try !page.overlaps(FilePattern("app/[slug]/page.tsx")))
  }

  @Test(
    "§9.8 several slashes are one, but not in what is stored",
    arguments: ["src//*.swift", "src///*.swift", "//src//*.swift"])
  func slashes(text: String) throws {
    let file = try FilePattern("src/a.swift")
    let pattern = try FilePattern(text)
    #expect(pattern.overlaps(file) && pattern.matches("src/a.swift"))
    var writer = ByteWriter()
    ReservationRequest(files: [pattern, try FilePattern(stored: text)]).encode(into: &writer)
    var reader = ByteReader(writer.bytes)
    let stored = try ReservationRequest(from: &reader).files
    #expect(stored.map(\.description) == [text.hasPrefix("/") ? "/src/*.swift" : "src/*.swift", text])
    #expect(stored.map { $0.overlaps(file) } == [true, false])
  }

  @Test(
    "what is no pattern is refused with a reason",
    arguments: ["", "/", "!a", "../a", "a/./b", "a\nb", "a*b*c*d*e*f*g*h*i*j*k*l*m*n*o*p*q*r"])
  func refused(text: String) { #expect(throws: NameError.self) { try FilePattern(text) } }

  /// Every path of up to seven signs out of `a`, `b` and `/`.
  private static let paths: [String] = {
    var all = [""]
    var longest = [""]
    for _ in 0..<7 {
      longest = longest.flatMap { path in ["a", "b", "/"].map { path + $0 } }
      all += longest
    }
    return all.filter { !$0.isEmpty && !$0.hasPrefix("/") && !$0.hasSuffix("/") && !$0.contains("//") }
  }()

  @Test("two patterns overlap exactly if some path is covered by both", arguments: 0..<10 as Range<UInt64>)
  func overlap(seed: UInt64) throws {
    var random = SplitMix64(seed: seed)
    func pattern() throws -> FilePattern {
      while true {
        let segments = ["a", "b", "*", "?", "a*", "**", "[ab]"]
        let parts = (0...random.below(2)).prefix(2).map { _ in segments[random.below(segments.count)] }
        let text = ["", "/"][random.below(2)] + parts.joined(separator: "/") + ["", "", "/"][random.below(3)]
        if let pattern = try? FilePattern(text) { return pattern }
      }
    }
    for _ in 0..<30 {
      let (one, other) = (try pattern(), try pattern())
      let common = Self.paths.first { one.matches($0) && other.matches($0) }
      #expect(one.overlaps(other) == (common != nil), "\(one) and \(other): \(common ?? "none")")
      #expect(other.overlaps(one) == one.overlaps(other))
    }
  }

  @Test(
    "§9.10 who has some files of a pattern does not have all of them",
    arguments: [
      ("src", ["src", "src/a", "/src/a", "src/*.swift", "src/[id]/a"], ["src*", "*", "**/src", "srca"]),
      ("src/*", ["src/*", "src/a"], ["src", "src/**", "src/?/a"]),
      ("log?", ["log?", "log1", "log1/a"], ["log*", "log10", "log[12]"]),
      ("*/a", ["*/a", "b/a"], ["/a", "a"]),
      ("src/**", ["src/*.swift", "src/a"], ["src", "a/**"]),
    ] as [(String, [String], [String])])
  func covering(held: String, covered: [String], others: [String]) throws {
    let held = try FilePattern(held)
    for wanted in covered { #expect(held.covers(try FilePattern(wanted)), "\(held) \(wanted)") }
    for wanted in others { #expect(!held.covers(try FilePattern(wanted)), "\(held) \(wanted)") }
  }

  @Test("the longest patterns can be compared")
  func cost() throws {
    let parts = String(repeating: "*" + String(repeating: "a", count: 30), count: 16)
    let long = try [0, 7].map { try FilePattern(parts + "\($0)") }
    // A comparison that backtracks would never finish. One pattern can match the folder of the other's file.
    #expect(long.allSatisfy { $0.overlaps(long[1]) })
  }
}
