import Foundation
import MoaiFlow

/// Finds programs as a shell does.
package struct ProgramPath {
  private let folders: [String]

  package init(_ environment: [String: String]) {
    folders = (environment["PATH"] ?? "").split(separator: ":").map(String.init)
  }

  /// The path of an executable file, or nil. A name with a slash is a path itself.
  package func find(_ name: String) -> String? {
    let candidates = name.utf8.contains(UInt8(ascii: "/")) ? [name] : folders.map { PathName.of(name, in: $0) }
    return candidates.first { FileKind(at: $0) == .file && access($0, X_OK) == 0 }
  }
}
