import Foundation
import MoaiFlow
import MoaiFlowSetup

/// A file that belongs to somebody else's program, and that `init` may change only if it is plainly this user's own.
struct SetupFile {
  /// Bytes of a file that is read at most. The largest, in which Claude Code keeps what it knows of all projects, have some millions.
  private static let limit = 64 << 20

  let path: String

  private var draft: String { path + ".moai-flow" }

  /// What a process has left that was killed while it wrote.
  func removeDraft() { unlink(draft) }

  /// What is in it; nil: it is not there.
  ///
  /// - Throws: why it must stay as it is.
  func read(below root: String) throws(SetupProblem) -> [UInt8]? {
    try refuseLinks(between: root)
    try requireWritableFolder()
    var status = stat()
    guard lstat(path, &status) == 0 else {
      guard errno == ENOENT else { throw SetupProblem("cannot be read: \(String(cString: strerror(errno)))") }
      return nil
    }
    switch status.st_mode & S_IFMT {
    case S_IFLNK:
      let target = FileKind.real(path) ?? "a missing file"
      throw SetupProblem("is a link to \(target), which other programs may use, too")
    case S_IFREG: break
    default: throw SetupProblem("is not a file")
    }
    guard status.st_uid == geteuid() else { throw SetupProblem("belongs to another user") }
    guard status.st_nlink == 1 else {
      throw SetupProblem("has another hard link, which other programs may use, too")
    }
    // The system lets root write anyway.
    guard status.st_mode & S_IWUSR != 0, access(path, W_OK) == 0 else { throw SetupProblem("is read-only") }
    guard status.st_size <= SetupFile.limit else { throw SetupProblem("is larger than \(SetupFile.limit >> 20) MB") }
    guard let data = FileManager.default.contents(atPath: path) else { throw SetupProblem("cannot be read") }
    return Array(data)
  }

  /// The nearest folder that is there takes the new file, or the folders for it.
  private func requireWritableFolder() throws(SetupProblem) {
    var folder = PathName.folder(of: path)
    while folder != "/", FileKind(at: folder) == .none { folder = PathName.folder(of: folder) }
    guard access(folder, W_OK | X_OK) == 0 else { throw SetupProblem("cannot be written: \(folder) is read-only") }
  }

  /// A folder that is a link leads to files that others may use, too.
  private func refuseLinks(between root: String) throws(SetupProblem) {
    var folder = PathName.folder(of: path)
    while folder.utf8.count > root.utf8.count {
      var status = stat()
      if lstat(folder, &status) == 0 {
        let kind = status.st_mode & S_IFMT
        if kind == S_IFLNK {
          throw SetupProblem("is in the linked folder \(folder), which other programs may use, too")
        }
        guard kind == S_IFDIR else { throw SetupProblem("cannot be created: \(folder) is not a folder") }
      }
      folder = PathName.folder(of: folder)
    }
  }

  /// Puts new content in place of the old, whole or not at all; the file keeps its mode.
  ///
  /// - Parameters:
  ///   - old: what was read; nil: there was no file.
  ///   - new: nil: the file goes.
  /// - Throws: if it cannot be written, or has changed since it was read.
  func write(_ new: [UInt8]?, inPlaceOf old: [UInt8]?, below root: String) throws(SetupProblem) {
    if old == nil {
      let folder = PathName.folder(of: path)
      do { try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true) } catch {
        throw SetupProblem("cannot be created: \(error.localizedDescription)")
      }
    }
    if let new { try writeDraft(new) }
    defer { unlink(draft) }
    // Clients write their files while they run.
    guard try read(below: root) == old else {
      throw SetupProblem("was changed by another program; run this command again")
    }
    guard (new == nil ? unlink(path) : rename(draft, path)) == 0 else { throw cannotWrite }
    // Some file systems know no such thing, and the file is whole either way.
    _ = DiskFlush.flush(path: PathName.folder(of: path))
  }

  private func writeDraft(_ bytes: [UInt8]) throws(SetupProblem) {
    removeDraft()
    let file = open(draft, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0o666)
    guard file >= 0 else { throw cannotWrite }
    defer { close(file) }
    var status = stat()
    if lstat(path, &status) == 0 {
      // Who may not give it to the group keeps it from the group.
      if fchown(file, status.st_uid, status.st_gid) != 0 { status.st_mode &= ~(S_IRWXG | S_ISGID) }
      guard fchmod(file, status.st_mode & 0o7777) == 0 else { throw cannotWrite }
    }
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = rest.withUnsafeBytes { Foundation.write(file, $0.baseAddress, $0.count) }
      guard count > 0 || errno == EINTR else {
        let problem = cannotWrite
        unlink(draft)
        throw problem
      }
      rest = rest.dropFirst(max(0, count))
    }
    errno = DiskFlush.flush(file)
    guard errno == 0 else { throw cannotWrite }
  }

  private var cannotWrite: SetupProblem { SetupProblem("cannot be written: \(String(cString: strerror(errno)))") }
}
