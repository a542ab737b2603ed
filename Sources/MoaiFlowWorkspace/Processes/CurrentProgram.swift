import Foundation
import MoaiFlow

/// The executable of this process, which may be upgraded, moved or deleted while the process runs.
///
/// `Bundle.main` traps on Linux once the file is gone, so nothing in `moai-flow` may use it.
package enum CurrentProgram {
  /// The executable's absolute path, without symbolic links. The file there may be another version or may not exist.
  package static var path: String {
    #if os(Linux)
      guard let link = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe") else {
        return FileKind.real(CommandLine.arguments[0]) ?? CommandLine.arguments[0]
      }
      let mark = " (deleted)"
      return link.hasSuffix(mark) && FileKind(at: link) == .none ? String(link.dropLast(mark.count)) : link
    #else
      return Bundle.main.executablePath.map { FileKind.real($0) ?? $0 } ?? CommandLine.arguments[0]
    #endif
  }

  /// The path to run for a new process of this program.
  ///
  /// After an upgrade this is the new version. After an uninstall on Linux it is the running image.
  package static var launchPath: String {
    let programs = ProgramPath(ProcessInfo.processInfo.environment)
    return [path, "/proc/self/exe", "moai-flow"].lazy.compactMap(programs.find).first ?? path
  }
}
