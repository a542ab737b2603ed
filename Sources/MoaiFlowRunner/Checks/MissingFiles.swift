import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The untracked files of the user's checkout that a clone lacks. A check may pass for the user only because of them.
///
/// They are not copied to find out, because they may hold secrets that the user has not chosen to share.
struct MissingFiles {
  /// Tools put one of these into the folders that they can recreate.
  private static let cacheMarkers = ["CACHEDIR.TAG", "pyvenv.cfg", ".gitignore"]
  private static let cacheNames: Set = ["__pycache__", "node_modules", ".DS_Store", OptionsFile.name]
  private static let limit = 2_000

  /// The files that the check's output names. If it names none, all others, with the nearest first.
  private let paths: [String]

  /// - Parameter log: the output of a failed check. Nil if it only skipped tests, which rarely name what they lack.
  init(in clone: Checkout, of repository: ProjectRepository, log: String?) {
    let root = repository.checkout.root
    let listing = try? repository.git.output(["ls-files", "-z", "--others", "--directory", "--no-empty-directory"])
    let missing = (listing?.fields ?? []).prefix(MissingFiles.limit).filter { path in
      PrivateFiles.status(of: PathName.of(path, in: clone.folder)) == nil
        && !MissingFiles.cacheNames.contains(PathName.components(of: path).last ?? "")
    }
    let words = Set(
      (log.map { BoundedLog.excerpt(of: $0, bytes: RunnerLimits.promptExcerpt) } ?? "").split {
        $0.isWhitespace || "/'\"`:,()[]".contains($0)
      })
    let own = missing.filter { path in
      !MissingFiles.cacheMarkers.contains { FileKind(at: "\(root)/\(path)/\($0)") != .none }
    }
    let named = own.filter { words.contains(PathName.components(of: $0).last?[...] ?? "") }
    // An uncommitted plan is not an input of the tests.
    let likely = named.isEmpty ? own.filter { !$0.hasSuffix(".md") } : named
    func distance(_ path: String) -> [Int] {
      [path.hasPrefix(repository.subfolder) ? 0 : 1, PathName.components(of: path).count, path.hasSuffix("/") ? 1 : 0]
    }
    let ignored = Set(
      (try? repository.git.output(["ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"])
        .fields) ?? [])
    // A file that is neither tracked nor ignored is more likely unfinished work than an input of the tests.
    paths = likely.filter { log != nil || ignored.contains($0) }.sorted {
      distance($0).lexicographicallyPrecedes(distance($1))
    }
  }

  /// Nil if no file is missing.
  var advice: String? {
    paths.first.map { first in
      let names = paths.map(\.harmless).summarized
      let option = "--copy \(ShellWord.quoted(first.harmless))"
      return paths.count == 1
        ? "the clone lacks your untracked \(names), so pass \(option) if the check needs it"
        : "the clone lacks your untracked \(names), so pass each file that the check needs, as in \(option)"
    }
  }
}
