import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// A sandboxed client's copy of the user's login.
///
/// Only complete tokens pass in either direction. A client whose refresh is rejected empties its tokens, and that must
/// not replace good ones. A client that logs out or deletes its copy does not affect the user.
struct LoginCopy: Sendable {
  /// New tokens exist nowhere else, so after this time they are saved without the client's lock.
  private static let writeWait = Duration.seconds(2)

  let format: LoginFormat
  let userFolder: String
  let privateFolder: String
  /// When the copy last got another login from the user's file.
  private(set) var replacedAt: SuspendingClock.Instant?
  /// The login that both sides last had.
  private(set) var agreed: StateObject?

  init(_ format: LoginFormat, userFolder: String, privateFolder: String) {
    self.format = format
    self.userFolder = userFolder
    self.privateFolder = privateFolder
  }

  private var userFile: String { PathName.of(format.file, in: userFolder) }
  private var copyFile: String { PathName.of(format.file, in: privateFolder) }

  mutating func create() throws(WorkspaceError) {
    try delete()
    try synchronize()
    replacedAt = nil
  }

  func delete() throws(WorkspaceError) { try PrivateFiles.remove(copyFile) }

  mutating func synchronize() throws(WorkspaceError) {
    if let old = agreed, let copy = readCopy(), isRefresh(copy.at(format.tokens), of: old[format.tokens] ?? .null) {
      try store(copy, replacing: old)
    }
    guard let stored = SmallFile.json(userFile)?.objectValue else {
      // Codex may empty the file while it saves. Only a missing file means that the user has logged out.
      if FileKind(at: userFile) == .none, agreed.take() != nil { try delete() }
      return
    }
    let login = format.hasOtherSecrets ? stored.keeping([format.tokens]) : stored
    guard login != agreed, agreed == nil || !isEmptied(login) else { return }
    try PrivateFiles.write(JSONWriter.bytes(.object(login)), to: copyFile)
    agreed = login
    replacedAt = .now
  }

  private func tokens(of login: StateObject) -> [StateValue] {
    [format.accessToken, format.refreshToken].map { (login[format.tokens] ?? .null).at($0) }
  }

  private func isEmptied(_ login: StateObject) -> Bool { tokens(of: login).allSatisfy { $0.stringValue == "" } }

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

  /// Saves the copy's new tokens, unless the user has logged out or has other good tokens by now.
  private mutating func store(_ copy: StateValue, replacing old: StateObject) throws(WorkspaceError) {
    let deadline = SuspendingClock.now + LoginCopy.writeWait
    var lock = LoginLock(format.writeLock, in: userFolder)
    while lock == nil, SuspendingClock.now < deadline {
      Thread.sleep(forTimeInterval: 0.02)
      lock = LoginLock(format.writeLock, in: userFolder)
    }
    defer { withExtendedLifetime(lock) {} }
    guard let stored = SmallFile.json(userFile)?.objectValue, tokens(of: stored) == tokens(of: old) || isEmptied(stored)
    else { return }
    let changes = (copy.objectValue ?? .empty).keeping(
      [format.tokens] + (format.hasOtherSecrets ? [] : ["last_refresh"]))
    let bytes = JSONWriter.bytes(.object(changes.fields.reduce(stored) { $0.setting($1.name, to: $1.value) }))
    do { try PrivateFiles.write(bytes, to: FileKind.real(userFile) ?? userFile) } catch {
      // A file that is mounted into a container cannot be replaced.
      guard let file = FileHandle(forWritingAtPath: userFile), (try? file.write(contentsOf: bytes)) != nil,
        (try? file.truncate(atOffset: UInt64(bytes.count))) != nil
      else { throw error }
    }
    agreed = changes.fields.reduce(old) { $0.setting($1.name, to: $1.value) }
  }
}
