import Foundation
import Testing

/// Keeps the Swift blocks of the manual identical to the examples that this target compiles and runs.
@Suite struct PublishedExamplesTests {
  private let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()

  @Test(arguments: [
    "start/PythonQuickstart.md", "start/SwiftQuickstart.md", "state/ConflictResolution.md", "state/Copies.md",
    "state/History.md", "state/Merge.md", "state/Offline.md", "state/PlainKeys.md", "state/Sync.md",
    "state/TypedDocuments.md", "work/Votes.md", "reference/Swift.md", "../README.md",
  ])
  func everySwiftBlockIsATestedExample(page: String) throws {
    var examples: Set<String> = []
    for name in try FileManager.default.contentsOfDirectory(atPath: folder.path) where name.hasSuffix(".swift") {
      let file = folder.appendingPathComponent(name)
      examples.formUnion(try blocks(in: file, from: "// example begins", to: "// example ends"))
    }
    let root = folder.deletingLastPathComponent().deletingLastPathComponent()
    let published = try blocks(in: root.appendingPathComponent("docs/\(page)"), from: "```swift", to: "```")
    let untested = published.filter { !examples.contains($0) && !$0.hasPrefix("// swift-tools-version") }
    #expect(untested.isEmpty, "Copy each block between the example marks of the page's test.")
  }

  /// Returns the code between each pair of marker lines, without indentation, blank lines and imports.
  private func blocks(in file: URL, from opening: String, to closing: String) throws -> [String] {
    var blocks: [String] = []
    var current: [String]?
    for indented in try String(contentsOf: file, encoding: .utf8).components(separatedBy: "\n") {
      let line = indented.trimmingCharacters(in: .whitespaces)
      if line == opening {
        current = []
      } else if line == closing, let lines = current {
        blocks.append(lines.joined(separator: "\n"))
        current = nil
      } else if !line.isEmpty, !line.hasPrefix("import ") {
        current?.append(line)
      }
    }
    #expect(current == nil, "The last block of \(file.lastPathComponent) is not closed.")
    return blocks
  }
}
