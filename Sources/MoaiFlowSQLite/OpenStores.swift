import Foundation
import Synchronization

/// The replica stores that this process holds, so that a new opening can wait for one that is closing.
enum OpenStores {
  private enum State { case open, closing }

  /// How long a store may take to begin closing. A dropped copy does that in a task of its own.
  private static let grace = Duration.milliseconds(250)
  private static let closingLimit = Duration.seconds(30)
  private static let states = Mutex<[String: State]>([:])

  static func realPath(of folder: String) -> String {
    guard let path = realpath(folder, nil) else { return folder }
    defer { free(path) }
    return String(cString: path)
  }

  static func didOpen(_ folder: String) { states.withLock { $0[folder] = .open } }
  static func willClose(_ folder: String) { states.withLock { if $0[folder] != nil { $0[folder] = .closing } } }
  static func didClose(_ folder: String) { states.withLock { $0[folder] = nil } }

  /// Returns once this process no longer holds the folder, or is not about to release it.
  static func waitForClosing(of folder: String) async {
    let (folder, start) = (realPath(of: folder), ContinuousClock.now)
    while let state = states.withLock({ $0[folder] }), .now < start + (state == .closing ? closingLimit : grace) {
      guard (try? await Task.sleep(for: .milliseconds(5))) != nil else { return }
    }
  }
}
