import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// A file or folder that a sandbox can see.
struct Mount: Sendable {
  enum Kind: Sendable { case readable, writable, empty }

  let kind: Kind
  let source: String
  let target: String

  /// A missing source is skipped.
  static func readable(_ source: String, at target: String? = nil) -> Mount {
    Mount(kind: .readable, source: source, target: target ?? source)
  }
  static func writable(_ source: String, at target: String) -> Mount {
    Mount(kind: .writable, source: source, target: target)
  }
  static func empty(_ target: String) -> Mount { Mount(kind: .empty, source: "", target: target) }

  var arguments: [String] {
    switch kind {
    case .readable: ["--ro-bind-try", source, target]
    case .writable: ["--bind", source, target]
    case .empty: ["--tmpfs", target]
    }
  }

  /// Bubblewrap creates mount points with the user's rights. A link that an earlier command left must not redirect that.
  static func removeLinks(toward mounts: [Mount], in scratch: [Mount]) {
    for outer in scratch {
      for relative in mounts.compactMap({ PathName.relative($0.target, to: outer.target) }) {
        var path = outer.source
        for name in PathName.components(of: relative) {
          chmod(path, 0o700)
          path = PathName.of(name, in: path)
          if FileKind.isLink(path) { unlink(path) }
          guard PrivateFiles.status(of: path)?.isFolder == true else { break }
        }
      }
    }
  }
}
