import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// A project with a home folder of its own, in which no coding agent is installed but those that a test names.
final class SetupFolder {
  private let folder: TemporaryFolder
  /// Without links: so the program says it, too.
  let path: String
  let home: String
  private let programs: String
  var moai: MoaiFlowProcess

  /// - Parameters:
  ///   - programs: what is on the PATH beside this program.
  ///   - isOnPath: whether this program is.
  ///   - name: the project's.
  init(programs: [String] = [], isOnPath: Bool = true, name: String = "my project") throws {
    let temporary = try TemporaryFolder()
    folder = temporary
    let real = try #require(realpath(temporary.path, nil))
    defer { free(real) }
    let root = String(cString: real)
    (path, home, self.programs) = (root + "/" + name, root + "/home", root + "/bin")
    for folder in [path, home, self.programs] {
      try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
    }
    moai = MoaiFlowProcess(folder)
    let program = try MoaiFlowProcess.program().path
    for name in programs + (isOnPath ? ["moai-flow"] : []) {
      try FileManager.default.createSymbolicLink(atPath: self.programs + "/" + name, withDestinationPath: program)
    }
    moai.environment = [
      "HOME": home, "PATH": self.programs + ":/usr/bin:/bin", "COLUMNS": "80", "CLAUDE_PROJECT_DIR": "",
      "CLAUDE_CODE_SESSION_ID": "", "CODEX_HOME": "", "XDG_DATA_HOME": "",
    ]
    moai.workingFolder = path
  }

  deinit {
    // The hub that an agent has started would stay for ten minutes.
    for folder in [path + "/.moai-flow", home + "/.local/share/moai-flow"] {
      let lock = (try? String(contentsOfFile: folder + "/swarms.lock", encoding: .utf8)) ?? ""
      if let process = lock.firstMatch(of: /process ([0-9]+)/).flatMap({ Int32($0.1) }) { kill(process, SIGTERM) }
    }
  }

  func write(_ name: String, _ text: String) throws {
    let file = URL(fileURLWithPath: path + "/" + name)
    try FileManager.default.createDirectory(at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
    try Data(text.utf8).write(to: file)
  }

  func text(_ name: String) throws -> String { try String(contentsOfFile: path + "/" + name, encoding: .utf8) }

  func json(_ name: String) throws -> StateValue { try JSONParser().parse(try text(name)) }

  /// Every file and folder below, with mode and content, but for the folder of the swarms.
  func everything() throws -> [String: String] {
    var found: [String: String] = [:]
    for name in try FileManager.default.subpathsOfDirectory(atPath: path) where !name.hasPrefix(".moai-flow/") {
      let file = path + "/" + name
      let kind = try FileManager.default.attributesOfItem(atPath: file)
      let mode = kind[.posixPermissions] as? Int ?? 0
      let data = kind[.type] as? FileAttributeType == .typeRegular ? FileManager.default.contents(atPath: file) : nil
      found[name] = "\(mode) \(data?.base64EncodedString() ?? "")"
    }
    return found
  }
}
