import Foundation
import MoaiCRDT
import MoaiFlow

/// `moai-flow merge` as a git merge driver. Git treats any failure as a conflict, and then shows the file `ours`.
struct MergeDriver {
  let base: String
  let ours: String
  let theirs: String
  /// The file's path in the repository.
  let path: String

  static func isTemporaryFileOfGit(_ path: String) -> Bool { path.hasPrefix(".merge_file_") }

  static func write(_ bytes: [UInt8], to path: String) throws(Failure) {
    do { try Data(bytes).write(to: URL(filePath: path)) } catch {
      throw Failure(.engine, "\(path) cannot be written: \(error.localizedDescription)")
    }
  }

  func run(rules: MergeRules) throws(Failure) {
    let original = try text(of: base)
    // Git gives an empty base for a file that both sides added.
    let merge = FileMerge(
      base: original.count == 0 ? nil : original, ours: try text(of: ours), theirs: try text(of: theirs),
      format: DocumentFormat(fileName: path), style: .markers, rules: rules)
    try MergeDriver.write(merge.text, to: ours)
    guard merge.conflictCount > 0 else { return }
    throw Failure(.no, "\(path): " + (merge.conflictCount == 1 ? "1 conflict" : "\(merge.conflictCount) conflicts"))
  }

  /// A file's exact bytes. Another encoding is refused, because the result would be converted.
  private func text(of file: String) throws(Failure) -> UTF8String {
    let limit = MergeCommand.limits.bytes
    let data: Data?
    do { data = try FileHandle(forReadingFrom: URL(filePath: file)).read(upToCount: limit + 1) } catch {
      throw Failure(.usage, "\(file) cannot be read: \(error.localizedDescription)")
    }
    guard let text = FileMerge.text(of: Array(data ?? Data())) else {
      throw Failure(.no, "\(path) is not UTF-8 text of at most \(limit >> 20) MiB; merge it by hand")
    }
    return text
  }
}
