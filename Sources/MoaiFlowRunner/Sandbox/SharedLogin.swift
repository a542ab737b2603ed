import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// Keeps a sandboxed client's copy of the login equal to the user's, during one turn.
///
/// A refresh token works once, so new tokens must reach the user and the other agents at once. Only complete tokens
/// leave the sandbox. A client that logs out or deletes its copy does not affect the user.
final class SharedLogin {
  /// Where a client stores its tokens.
  struct Format {
    static let claude = Format(
      file: ".credentials.json", tokens: "claudeAiOauth", accessToken: "accessToken", refreshToken: "refreshToken",
      hasOtherSecrets: true)
    static let codex = Format(
      file: "auth.json", tokens: "tokens", accessToken: "access_token", refreshToken: "refresh_token",
      hasOtherSecrets: false)

    let file: String
    let tokens: String
    let accessToken: String
    let refreshToken: String
    /// Whether the file also holds the keys of MCP servers and plugins.
    let hasOtherSecrets: Bool
  }

  /// Clients refresh a token this many seconds before it expires.
  private static let refreshMargin = 300.0
  /// The longest that clients wait for another one to refresh the login.
  private static let refreshWait = Duration.seconds(30)
  private static let interval = Duration.milliseconds(50)

  /// Whether the user or another agent changed the login during the turn.
  private(set) var wasReplaced = false
  private let format: Format
  private let userFolder: String
  private let copyFile: String
  /// The login that both sides last had.
  private var agreed: StateObject?
  private var lastCheck = SuspendingClock.now
  /// The user's login folder, which is open and locked while this client is the one that refreshes.
  private var refreshLock: CInt?

  init(_ format: Format, userFolder: String, privateFolder: String) {
    self.format = format
    self.userFolder = userFolder
    copyFile = PathName.of(format.file, in: privateFolder)
  }

  private var userFile: String { PathName.of(format.file, in: userFolder) }

  /// Creates the copy. If the login has expired, one client starts first, so that the refresh token is spent only once.
  func begin(stop: StopSignal) throws {
    try PrivateFiles.remove(copyFile)
    let deadline = SuspendingClock.now + SharedLogin.refreshWait
    try synchronize()
    while needsRefresh, SuspendingClock.now < deadline, !takeLock() {
      try stop.throwIfRaised()
      Thread.sleep(forTimeInterval: 0.05)
      try synchronize()
    }
    try synchronize()
    wasReplaced = false
  }

  /// Call this often while the client runs. After an error, the next call tries again.
  func step(hasResponse: Bool) {
    guard SuspendingClock.now - lastCheck >= SharedLogin.interval else { return }
    lastCheck = .now
    try? synchronize()
    if refreshLock != nil, hasResponse || !needsRefresh { releaseLock() }
  }

  /// Stores the last refresh, and deletes the copy.
  func end() throws(WorkspaceError) {
    defer { releaseLock() }
    try synchronize()
    try PrivateFiles.remove(copyFile)
  }

  private func synchronize() throws(WorkspaceError) {
    guard let stored = SmallFile.json(userFile)?.objectValue else {
      // Codex empties the file while it saves. Only a missing file means that the user has logged out.
      if FileKind(at: userFile) == .none, agreed.take() != nil { try PrivateFiles.remove(copyFile) }
      return
    }
    let login = format.hasOtherSecrets ? stored.keeping([format.tokens]) : stored
    guard login == agreed else {
      try PrivateFiles.write(JSONWriter.bytes(.object(login)), to: copyFile)
      agreed = login
      wasReplaced = true
      return
    }
    guard let copy = readCopy(), isRefresh(copy.at(format.tokens), of: login[format.tokens] ?? .null) else { return }
    let changes = (copy.objectValue ?? .empty).keeping(
      [format.tokens] + (format.hasOtherSecrets ? [] : ["last_refresh"]))
    try store(changes.fields.reduce(stored) { $0.setting($1.name, to: $1.value) })
    agreed = changes.fields.reduce(login) { $0.setting($1.name, to: $1.value) }
  }

  private func isRefresh(_ new: StateValue, of old: StateValue) -> Bool {
    let present = [format.accessToken, format.refreshToken].filter { !old.at($0).string.isEmpty }
    return new != old && !present.isEmpty && present.allSatisfy { !new.at($0).string.isEmpty }
      && new.at("account_id") == old.at("account_id")
  }

  /// A command can put a link or a pipe in the copy's place at any moment.
  private func readCopy() -> StateValue? {
    let file = open(copyFile, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW)
    guard file >= 0 else { return nil }
    defer { close(file) }
    var bytes = [UInt8](repeating: 0, count: 64 << 10)
    let count = read(file, &bytes, bytes.count)
    return count > 0 ? try? JSONParser().parse(Array(bytes[..<count])) : nil
  }

  private func store(_ login: StateObject) throws(WorkspaceError) {
    let bytes = JSONWriter.bytes(.object(login))
    do { try PrivateFiles.write(bytes, to: FileKind.real(userFile) ?? userFile) } catch {
      // A file that is mounted into a container cannot be replaced.
      guard let file = FileHandle(forWritingAtPath: userFile), (try? file.write(contentsOf: bytes)) != nil,
        (try? file.truncate(atOffset: UInt64(bytes.count))) != nil
      else { throw error }
    }
  }

  private var needsRefresh: Bool {
    guard let tokens = agreed?[format.tokens], !tokens.at(format.refreshToken).string.isEmpty else { return false }
    let expiry =
      tokens.at("expiresAt").number.map { $0 / 1_000 } ?? SharedLogin.expiry(of: tokens.at(format.accessToken).string)
    return expiry ?? .infinity < Date().timeIntervalSince1970 + SharedLogin.refreshMargin
  }

  /// The time at which a JSON Web Token expires, in seconds since 1970.
  private static func expiry(of token: String) -> Double? {
    guard let claims = token.split(separator: ".").dropFirst().first else { return nil }
    let padding = String(repeating: "=", count: (4 - claims.count % 4) % 4)
    let bytes = Data(base64Encoded: String(claims).replacing("-", with: "+").replacing("_", with: "/") + padding)
    return bytes.flatMap { try? JSONParser().parse(Array($0)) }?.at("exp").number
  }

  /// Returns false only if another client has the lock. Some file systems cannot lock a folder.
  private func takeLock() -> Bool {
    let folder = open(userFolder, O_RDONLY | O_CLOEXEC)
    guard folder >= 0 else { return true }
    guard flock(folder, LOCK_EX | LOCK_NB) == 0 else {
      let isTaken = errno == EWOULDBLOCK
      close(folder)
      return !isTaken
    }
    refreshLock = folder
    return true
  }

  private func releaseLock() {
    if let folder = refreshLock.take() { close(folder) }
  }
}
