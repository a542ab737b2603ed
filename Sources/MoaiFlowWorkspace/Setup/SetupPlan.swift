import Foundation
import MoaiFlow
import MoaiFlowSetup

/// What `init` or `--undo` will do to the files of a folder: worked out whole before anything is written.
package struct SetupPlan {
  package struct Change {
    package let name: String
    /// What of ours comes or goes, for people.
    package let purpose: String
    /// Nil: there is no file.
    package let old: [UInt8]?
    package let new: [UInt8]?
  }

  /// A file that stays as it is although it should change.
  package struct Problem {
    package let name: String
    /// The end of a sentence that begins with the name.
    package let reason: String
    /// What people can put in themselves; nil: they are to look themselves.
    package let byHand: String?
  }

  package let root: String
  package private(set) var changes: [Change] = []
  package private(set) var problems: [Problem] = []
  /// What people have written that stays, or may not be what they expect; a sentence each.
  package private(set) var remarks: [String] = []
  /// Other projects that entries named, or name again, and in which files.
  private var foreign: [String: Set<String>] = [:]
  /// How the record is to be once all is done.
  package private(set) var record: SetupRecord
  /// Of which files something may be left that an `init` began which was killed.
  private let begun: [SetupRecord.File]

  private init(_ root: String, _ record: SetupRecord) {
    self.root = root
    self.record = record
    begun = record.files
  }

  private func place(of name: String) -> SetupFile {
    SetupFile(path: name.hasPrefix("/") ? name : PathName.of(name, in: root))
  }

  // MARK: In

  /// Puts in what is not there yet.
  package static func putting(_ wishes: [SetupWish], into root: String, _ record: SetupRecord) -> SetupPlan {
    var plan = SetupPlan(root, record)
    for wish in wishes {
      do throws(SetupProblem) {
        try plan.put(wish)
      } catch {
        // People may have done as they were told.
        if plan.place(of: wish.name).hasAll(of: wish) { continue }
        plan.problems.append(Problem(name: wish.name, reason: "\(error)", byHand: wish.text))
      }
    }
    plan.remark { "entries for \($0) in \($1) now point to this project; '--undo' restores the old entries" }
    return plan
  }

  private mutating func put(_ wish: SetupWish) throws(SetupProblem) {
    let old = try place(of: wish.name).read(below: root)
    let seed = wish.newText
    var text = old ?? seed
    let known = record[wish.name]
    // A file that people have removed since begins anew.
    var file =
      (old == nil ? nil : known)
      ?? SetupRecord.File(
        name: wish.name, seed: old == nil ? seed : nil,
        // An `init` that was killed may have made some of them.
        folders: old == nil ? (known?.folders ?? []) + missingFolders(of: wish.name) : [])
    for part in wish.parts {
      let known = file.pieces.first { $0.place == part.place }
      var made = 0
      var replaced: DisplacedPart?
      if let value = try part.place.text(text).value(at: part.place) {
        if value == part.value.plain { continue }
        if let known, known.value == value {
          // It is ours, and says what was true when it was written.
          text = try part.place.removing(known.insertion, from: text)
          made = known.insertion.made
          replaced = known.replaced
        } else if value.isCopy(of: part.value.plain) {
          // An earlier version wrote it, or it came with a clone.
          let rest = try part.place.text(text).removing(part.place, made: 0)
          replaced = DisplacedPart(of: value, from: text, leaving: rest)
          text = rest
        } else {
          remarks.append(
            "\(wish.name) already has \(part.place), which differs from what 'init' writes and was not changed")
          continue
        }
      }
      let insertion = try part.place.text(text).insertion(of: part)
      text = insertion.applied(to: text)
      file.pieces.removeAll { $0.place == part.place }
      file.pieces.append(
        SetupRecord.Piece(
          place: part.place, value: part.value.plain,
          insertion: Insertion(offset: insertion.offset, text: insertion.text, made: max(made, insertion.made)),
          replaced: replaced))
    }
    guard text != old else { return }
    changes.append(
      Change(name: wish.name, purpose: wish.purpose, old: old, new: text))
    record[wish.name] = file
    noteForeign(file.pieces, in: wish.name)
  }

  /// - Parameter pieces: of a file, with what they replace.
  private mutating func noteForeign(_ pieces: [SetupRecord.Piece], in name: String) {
    for piece in pieces {
      guard let project = piece.replaced?.value.command.value(of: "--project"),
        project != piece.value.command.value(of: "--project"), FileKind.real(project) != root
      else { continue }
      foreign[project, default: []].insert(name)
    }
  }

  /// - Parameter text: gets a project, and the files.
  private mutating func remark(_ text: (String, String) -> String) {
    remarks += foreign.sorted { $0.key < $1.key }.map { project, names in
      text(project.harmless, names.sorted().joined(separator: ", "))
    }
  }

  /// The folders that a new file needs, the outermost first.
  private func missingFolders(of name: String) -> [String] {
    var missing: [String] = []
    var folder = PathName.folder(of: name)
    while folder != ".", folder != "/", FileKind(at: place(of: folder).path) == .none {
      missing.insert(folder, at: 0)
      folder = PathName.folder(of: folder)
    }
    return missing
  }

  // MARK: Out

  /// Takes out all that the record has.
  package static func takingOut(of root: String, _ record: SetupRecord) -> SetupPlan {
    var plan = SetupPlan(root, record)
    for file in record.files {
      do throws(SetupProblem) {
        try plan.takeOut(file)
      } catch {
        plan.problems.append(Problem(name: file.name, reason: "\(error)", byHand: nil))
      }
    }
    plan.remark { "entries in \($1) point to \($0) again" }
    return plan
  }

  private mutating func takeOut(_ known: SetupRecord.File) throws(SetupProblem) {
    guard let old = try place(of: known.name).read(below: root) else {
      record[known.name] = nil
      return
    }
    var text = old
    for piece in known.pieces.reversed() { text = try known.sharingContainers(piece).takenOut(of: text) }
    let isGone = known.seed.map { text == $0 || text.allSatisfy(\.isSpace) } ?? false
    if isGone || text != old {
      let purpose = SetupPlace.purpose(of: known.pieces.map(\.place))
      changes.append(Change(name: known.name, purpose: purpose, old: old, new: isGone ? nil : text))
      noteForeign(known.pieces, in: known.name)
    }
    record[known.name] = nil
  }

  // MARK: Doing it

  /// Writes the files, each whole or not at all, and gives those that could not be.
  package func write() -> [Problem] {
    var failed: [Problem] = []
    for change in changes {
      do throws(SetupProblem) {
        try place(of: change.name).write(change.new, inPlaceOf: change.old, below: root)
      } catch {
        failed.append(Problem(name: change.name, reason: "\(error)", byHand: nil))
      }
    }
    return failed
  }

  /// Removes what was made for files that are gone, or were never written: drafts, and folders if nothing else is in them.
  package func removeLeftovers() {
    for known in begun { place(of: known.name).removeDraft() }
    for folder in begun.flatMap(\.folders).reversed() { rmdir(place(of: folder).path) }
  }
}

extension SetupRecord.File {
  /// A piece that also removes the empty objects that other pieces created around it.
  ///
  /// After an upgrade, the piece that created an object may no longer be the last one in it.
  fileprivate func sharingContainers(_ piece: SetupRecord.Piece) -> SetupRecord.Piece {
    let own = piece.place.parts.containers
    let made = pieces.map { other -> Int in
      // The depth of the outermost object that it created. The file's root has depth 0.
      let depth = max(0, other.place.parts.containers.count + 1 - other.insertion.made)
      return other.insertion.made > 0 && own.starts(with: other.place.parts.containers.prefix(depth))
        ? own.count + 1 - depth : 0
    }
    let insertion = Insertion(offset: piece.insertion.offset, text: piece.insertion.text, made: made.max() ?? 0)
    return SetupRecord.Piece(place: piece.place, value: piece.value, insertion: insertion, replaced: piece.replaced)
  }
}

extension SetupRecord.Piece {
  /// A file without it, and with what it has replaced, unless people have changed it.
  fileprivate func takenOut(of bytes: [UInt8]) throws(SetupProblem) -> [UInt8] {
    guard let replaced else { return try place.removing(insertion, from: bytes) }
    let value = try place.text(bytes).value(at: place)
    // It never came in, or people have put the old one back.
    if value == replaced.value { return bytes }
    let rest = try place.removing(insertion, from: bytes)
    return value == self.value ? try place.restoring(replaced, in: rest) : rest
  }
}

extension SetupFile {
  /// Whether it has all that is wished for, wherever its text really is and whoever put it there.
  fileprivate func hasAll(of wish: SetupWish) -> Bool {
    guard FileKind(at: path) == .file, let data = FileManager.default.contents(atPath: path) else { return false }
    let text = Array(data)
    return wish.parts.allSatisfy { part in
      guard let value = try? part.place.text(text).value(at: part.place) else { return false }
      return value == part.value.plain
    }
  }
}

extension SetupWish {
  fileprivate var purpose: String {
    let allows = parts.contains {
      $0.value.plain["trust"] != nil || $0.value.plain["default_tools_approval_mode"] != nil
    }
    return SetupPlace.purpose(of: parts.map(\.place)) + (allows ? ", tool permission" : "")
  }

  /// What a new file begins with.
  package var newText: [UInt8] { seed.map { Array((TextStyle().json($0, indentation: "") + "\n").utf8) } ?? [] }

  /// All of it as a file of its own.
  fileprivate var text: String {
    var text = newText
    for part in parts {
      guard let insertion = try? part.place.text(text).insertion(of: part) else { continue }
      text = insertion.applied(to: text)
    }
    return String(decoding: text, as: UTF8.self)
  }
}

extension SetupPlace {
  /// What these are for, each once.
  fileprivate static func purpose(of places: [SetupPlace]) -> String {
    var purposes: [String] = []
    for place in places {
      let purpose =
        switch place {
        case .field, .table: "tools"
        case .element(let path, _):
          path.first == "hooks" ? "hooks" : path.first == "permissions" ? "tool permission" : "instructions"
        case .lines: "instructions"
        }
      if !purposes.contains(purpose) { purposes.append(purpose) }
    }
    return purposes.joined(separator: ", ")
  }
}
