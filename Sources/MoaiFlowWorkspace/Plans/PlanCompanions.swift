import Foundation
import MoaiFlow

/// Finds the documents that belong to a plan: those of its tool, and the Markdown files that it names.
package enum PlanCompanions {
  private static let limit = 100
  private static let extensions: Set<Substring?> = ["md", "txt", "yaml", "yml", "json", "graphql", "proto", "sql"]

  /// Returns real paths, all inside `root`.
  ///
  /// - Parameter root: the project, or the plan's folder if the plan is outside the project.
  package static func paths(of dialect: PlanDialect, text: String, at path: String, in root: String) -> [String] {
    let folder = PathName.folder(of: path)
    // The text of an issue must not choose which of the user's files an agent gets.
    let named = [.gitHub, .beads].contains(dialect) ? [] : mentions(in: text)
    var pending =
      ((dialect.companions + named).map { PathName.of($0, in: folder) } + named.map { PathName.of($0, in: root) })[...]
    var seen: Set = [path]
    var found: [String] = []
    while let next = pending.popFirst(), found.count < limit, seen.count < 10 * limit {
      guard let real = FileKind.real(next), PathName.relative(real, to: root) != nil, seen.insert(real).inserted else {
        continue
      }
      if let names = try? FileManager.default.contentsOfDirectory(atPath: real) {
        pending += names.filter { $0.first != "." }.sorted().prefix(limit).map { PathName.of($0, in: real) }
      } else if extensions.contains(real.split(separator: ".").last) {
        found.append(real)
      }
    }
    return found
  }

  private static func mentions(in text: String) -> [String] {
    let separators = Set("`\"'()[]<>,:;*#@".utf8)
    let words = text.utf8.prefix(256 << 10).split { $0 <= 0x20 || separators.contains($0) }.map {
      String(decoding: $0, as: UTF8.self)
    }
    return Array(
      Set(words.map { $0.hasSuffix(".") ? String($0.dropLast()) : $0 }.filter { $0.hasSuffix(".md") }).sorted().prefix(
        limit))
  }
}
