import Foundation
import MoaiFlow

/// The `~` at the start of a path. A shell puts the home folder there, but bash does not in `--data=~/swarm`, and nobody does in the
/// JSON of a configuration.
package enum HomeFolder {
  /// The path that is meant. What is there under the very name is meant itself.
  package static func expanding(_ path: String) -> String {
    expanding(path, home: ProcessInfo.processInfo.environment["HOME"], in: ".")
  }

  /// - Parameters:
  ///   - home: nil or empty: there is none.
  ///   - folder: the one to which the path is relative.
  package static func expanding(_ path: String, home: String?, in folder: String) -> String {
    guard path == "~" || path.hasPrefix("~/"), !FileManager.default.fileExists(atPath: PathName.of(path, in: folder)),
      let home, !home.isEmpty
    else { return path }
    return home + path.dropFirst()
  }
}

extension HomeFolder {
  /// Whether the home folder is `folder` or inside it. Such a folder holds many projects and is not one itself.
  package static func isInside(_ folder: String, _ environment: [String: String]) -> Bool {
    let home = environment["HOME"].flatMap(FileKind.real) ?? "/"
    return PathName.relative(home, to: folder) != nil
  }

  /// The value of a variable if it is an absolute path. The XDG specification says to ignore a relative one.
  static func absolutePath(in variable: String, _ environment: [String: String]) -> String? {
    environment[variable].flatMap { $0.utf8.first == UInt8(ascii: "/") ? $0 : nil }
  }
}
