import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// A temporary project with one reserved file, for trying a client's guard hook without touching the real swarm.
final class GuardProbe {
  static let holder = "doctor"
  private static let file = "reserved.txt"

  private let site: SetupSite
  private let folder: String

  init(_ site: SetupSite) async throws {
    self.site = site
    let path = FileManager.default.temporaryDirectory.appendingPathComponent("moai-flow-doctor-\(UUID())").path
    try FileManager.default.createDirectory(
      atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
    folder = path
    let request = ReservationRequest(files: [try FilePattern(GuardProbe.file)], milliseconds: 600_000)
    try await DataFolder(path: PathName.of(Project.folderName, in: path)).writing(.default) {
      _ = try await $0.reservations(of: AgentID(GuardProbe.holder)).reserve(request)
    }
  }

  deinit { try? FileManager.default.removeItem(atPath: folder) }

  /// Runs a hook as a client would, for an edit of the reserved file. Nil if the hook refuses the edit, as it should.
  func problem(ofHook command: String) -> String? {
    var options = ChildProcess.Options()
    options.environment = site.environment.filter {
      !$0.key.hasPrefix("MOAI_FLOW_") && !ProjectQuery.variables.contains($0.key)
    }
    options.input = JSONWriter.bytes([
      "session_id": "doctor", "cwd": StateValue(folder), "tool_name": "Write",
      "tool_input": ["file_path": StateValue(GuardProbe.file)],
    ])
    do {
      let script = ["/bin/sh", "-c", "cd \"$0\" && " + command, site.root]
      let output = String(decoding: try ChildProcess.run(script, options, timeout: .seconds(10)).output, as: UTF8.self)
      return output.contains("deny") ? nil : "allows an edit of a reserved file"
    } catch {
      return "fails: \(error)"
    }
  }
}
