import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub
import MoaiFlowSQLite
import MoaiFlowWorkspace
import Synchronization

/// Finds the hub of a data folder, and starts one if none runs. It follows the folder if the project is renamed or moved.
final class FolderHub: Sendable {
  /// How long a hub may take to start. One with a large folder takes about a second.
  private static let startTimeout = Duration.seconds(20)
  private static let checkInterval = Duration.milliseconds(500)
  /// The longest pause between two attempts to start a hub, in check intervals.
  private static let longestBackoff = 16

  private let folder: TrackedFolder
  private let token: String?
  /// The value of the hub's `--idle-exit`.
  private let idleExit: String
  /// The last hub that this process started.
  private let started = Mutex<ChildProcess?>(nil)

  init(folder: String, token: String?, idleExit: String) throws {
    try DataFolder(path: folder).requireFolder(
      "start a hub with 'moai-flow serve --engine', and pass its URL with --hub")
    try FolderHub.create(folder)
    self.folder = try TrackedFolder(folder)
    self.token = token
    self.idleExit = idleExit
  }

  /// A path to the folder that stays valid in this process.
  var stablePath: String { folder.stablePath }

  /// The folder's absolute path, for messages.
  var path: String { folder.currentPath ?? stablePath }

  func client() async throws -> HubClient {
    let deadline = ContinuousClock.now + FolderHub.startTimeout
    var unreachableCount = 0
    while true {
      if let hub = await HubClient.live(in: stablePath, token: token) { return hub }
      // A hub that is shutting down looks unreachable for a moment too.
      if let hub = UnreachableHub(folder: stablePath) {
        unreachableCount += 1
        if !hub.isListening && unreachableCount > 25 || ContinuousClock.now > deadline { throw hub.failure }
      } else {
        try startIfNeeded()
      }
      guard ContinuousClock.now < deadline else {
        throw Failure(
          .engine, "the hub for \(path) did not start; see \(path)/hub.log, or run 'moai-flow serve --data \(path)'")
      }
      try await Task.sleep(for: .milliseconds(200))
    }
  }

  /// Starts a new hub whenever the current one has ended, until the task is cancelled. Existing clients find the new one.
  func supervise() async {
    var (checks, failures, nextAttempt) = (0, 0, 0)
    while (try? await Task.sleep(for: FolderHub.checkInterval)) != nil {
      checks += 1
      // Connecting is cheap. Only a request shows whether the port still belongs to this folder's hub.
      let isListening = HubAddress(folder: stablePath).url.flatMap(LocalPort.of).map(LocalPort.isServed) ?? false
      if isListening, failures == 0, !checks.isMultiple(of: 10) { continue }
      guard checks >= nextAttempt else { continue }
      if await HubClient.place(in: stablePath) != nil {
        failures = 0
      } else if !Task.isCancelled {
        if UnreachableHub(folder: stablePath) == nil { try? startIfNeeded() }
        nextAttempt = checks + min(1 << min(failures, 8), FolderHub.longestBackoff)
        failures += 1
      }
    }
  }

  /// If several processes start a hub at once, one hub gets the folder's lock and the others exit.
  private func startIfNeeded() throws {
    try started.withLock { hub in
      guard hub?.isRunning != true else { return }
      let path = try folder.restore(creating: FolderHub.create)
      try DataFolder(path: path).requireOwnPlace()
      var options = ChildProcess.Options(errors: .appended(toFile: PathName.of("hub.log", in: path)))
      options.isDetached = true
      let arguments = ["serve", "--data", path, "--port", "\(FolderHub.port(for: path))", "--idle-exit", idleExit]
      hub = try ChildProcess([CurrentProgram.launchPath] + arguments, options)
    }
  }

  private static func create(_ folder: String) throws {
    guard FileKind(at: folder) != .folder || access(folder, W_OK) == 0 else { return }
    do { try SQLiteStore.makeFolder(folder) } catch {
      throw Failure(
        .engine,
        "cannot create the data folder \(folder); check the path and its permissions, or pass another folder with --data"
      )
    }
  }

  /// The same port for each hub of a folder, so that an open dashboard reconnects. If it is taken, 0 selects any free port.
  static func port(for folder: String) -> Int {
    var hash = StableHash()
    hash.combine(bytes: Array(folder.utf8))
    let port = LocalPort.range.lowerBound + Int(hash.finalize() % UInt64(LocalPort.range.count))
    return LocalPort.isFree(port) ? port : 0
  }
}
