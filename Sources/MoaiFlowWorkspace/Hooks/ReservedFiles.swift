import Foundation
package import MoaiFlow

/// A swarm's reservations, seen from one session: which files it may not change, and why.
package struct ReservedFiles: Sendable {
  /// A file, and the other agent's reservation that covers it.
  package struct Conflict: Sendable {
    package let file: ProjectFile
    package let reservation: Reservation
    /// Whether the reservation is an ``EditReservation``.
    package let isEdit: Bool
  }

  /// The most entries that a search for reserved files looks at. It runs twice for each shell command.
  package static let scanLimit = 2_000
  /// Folders that a search for a pattern skips, because they would use up ``scanLimit``.
  private static let generatedFolders: Set = [
    "node_modules", "target", "build", "dist", "vendor", "venv", "__pycache__",
  ]

  package let own: [Reservation]
  package let others: [Reservation]

  package init(_ reservations: [Reservation], writers: Set<AgentID>) {
    own = reservations.filter { writers.contains($0.agent) }
    others = reservations.filter { !writers.contains($0.agent) }
  }

  /// The session's own reservation that covers a file, other than an edit reservation.
  package func ownReservation(of file: ProjectFile) -> Reservation? { own.first(coveringAnyOf: file.spellings) }

  package func conflict(over file: ProjectFile) -> Conflict? {
    // A session may edit a file that it holds, even if it shares the file or another session has just edited it.
    guard ownReservation(of: file) == nil else { return nil }
    if let reservation = others.first(coveringAnyOf: file.spellings) {
      return Conflict(file: file, reservation: reservation, isEdit: false)
    }
    let name = EditReservation.name(of: file)
    let folded = LetterCase.isIgnored(in: file.root) ? name.lowercased() : nil
    func isSame(_ other: String) -> Bool { folded == nil ? other == name : other.lowercased() == folded }
    guard let reservation = others.first(where: { $0.request.names.contains(where: isSame) }) else { return nil }
    return Conflict(file: file, reservation: reservation, isEdit: true)
  }

  /// The first conflict over a file, or over any existing file below it if it is a folder.
  package func conflict(overTree tree: ProjectFile) -> Conflict? {
    if !tree.name.isEmpty, let conflict = conflict(over: tree) { return conflict }
    guard FileKind(at: tree.path) == .folder else { return nil }
    return firstConflict(in: tree.root) { tree.name.isEmpty || PathName.relative($0, to: tree.name) != nil }
  }

  /// The first conflict over an existing file whose name is accepted by `isWanted`.
  package func firstConflict(in root: String, where isWanted: (String) -> Bool) -> Conflict? {
    scan(root).keys.filter(isWanted).sorted().lazy.compactMap { conflict(over: ProjectFile(name: $0, root: root)) }
      .first
  }

  /// The existing files that other agents' reservations may cover, by name. The result can include files that they do not.
  func scan(_ root: String) -> [String: FileStamp] {
    let edited = others.flatMap { EditReservation.files(heldBy: $0, in: root) }.map(\.name)
    let prefixes = others.flatMap(\.request.files).map(\.fixedPrefix)
    // Breadth first, and the longest names first, so that exact files are seen before any limit is reached.
    var queue = Set(edited + prefixes).sorted { ($1.utf8.count, $0) < ($0.utf8.count, $1) }
    var queued = Set(queue)
    var found: [String: FileStamp] = [:]
    var next = 0
    while next < queue.count {
      let name = queue[next]
      next += 1
      let path = PathName.joining(root, name)
      guard let stamp = FileStamp(path) else { continue }
      guard stamp.isFolder else {
        found[name] = stamp
        continue
      }
      guard queue.count < ReservedFiles.scanLimit else { continue }
      for entry in ReservedFiles.entries(of: path, limit: ReservedFiles.scanLimit - queue.count) {
        let child = name.isEmpty ? entry : name + "/" + entry
        if queued.insert(child).inserted { queue.append(child) }
      }
    }
    return found
  }

  private static func entries(of folder: String, limit: Int) -> [String] {
    guard let stream = opendir(folder) else { return [] }
    defer { closedir(stream) }
    var names: [String] = []
    while names.count < limit, let entry = readdir(stream) {
      let name = withUnsafePointer(to: &entry.pointee.d_name.0) { String(cString: $0) }
      let isHidden = name.utf8.first == UInt8(ascii: ".")
      let isFolder = Int(entry.pointee.d_type) == Int(DT_DIR) || name == "." || name == ".."
      if !(isFolder && (isHidden || generatedFolders.contains(name))) { names.append(name) }
    }
    return names
  }
}

extension ProjectFile {
  /// If the disk ignores letter case, ``PatternResolver`` also reserves a new file under its lowercase name.
  fileprivate var spellings: [String] { LetterCase.isIgnored(in: root) ? [name, name.lowercased()] : [name] }
}

extension [Reservation] {
  fileprivate func first(coveringAnyOf names: [String]) -> Reservation? {
    first { $0.request.files.contains { names.contains(where: $0.matches) } }
  }
}
