import Foundation
import MoaiCRDT
package import MoaiFlow
package import MoaiFlowSetup

/// What `init` has put where, so that `--undo` can take out that and nothing else.
///
/// It is written before the files are: after a crash it may name what never came in, and misses nothing that did.
package struct SetupRecord {
  /// What was put into one file, the oldest first.
  package struct File {
    /// From the folder that was set up on, or whole.
    package let name: String
    /// What the file began with; nil: it was there before.
    package var seed: [UInt8]?
    /// Folders that were made for it, the outermost first.
    package var folders: [String] = []
    package var pieces: [Piece] = []
  }

  package struct Piece {
    package let place: SetupPlace
    /// What was put there: if something else is, people have changed it.
    package let value: StateValue
    package let insertion: Insertion
    /// What led to another project, and comes back when this goes; nil: there was nothing.
    package var replaced: DisplacedPart?
  }

  private let path: String
  /// The folder that was set up; a project's swarms may be those of several worktrees.
  private let root: String
  /// What other folders have.
  private var others: [StateValue] = []
  /// Whether the folder of the swarms came with the first `init`: one that people have made themselves stays.
  package let madeFolder: Bool
  package var files: [File] = []

  /// - Parameters:
  ///   - folder: of the swarms.
  ///   - root: the folder that is set up, or "." if the data folder moves with it.
  ///   - isForUser: whether that is the home folder.
  package init(in folder: String, of root: String, isForUser: Bool) throws(WorkspaceError) {
    path = PathName.of(SetupRecord.name, in: folder)
    self.root = root
    guard FileManager.default.fileExists(atPath: path) else {
      let names = try? FileManager.default.contentsOfDirectory(atPath: folder)
      // People who make it themselves put nothing there.
      madeFolder = names.map { $0 == [SetupRecord.ignored] } ?? true
      return
    }
    let json = try SetupRecord.json(in: path)
    madeFolder = json["made"] == true
    for place in json["places"]?.arrayValue ?? [] {
      if place["folder"]?.stringValue == self.root {
        files = (place["files"]?.arrayValue ?? []).compactMap(File.init).filter { isForUser || $0.isInside }
      } else {
        others.append(place)
      }
    }
  }

  private static func json(in path: String) throws(WorkspaceError) -> StateValue {
    if let json = SmallFile.json(path), json["version"] == 1, json["places"]?.arrayValue != nil { return json }
    throw WorkspaceError(
      .refused,
      "this version of moai-flow cannot read its setup record \(path); delete the file and run this command again")
  }

  package subscript(name: String) -> File? {
    get { files.first { $0.name == name } }
    set {
      let place = files.firstIndex { $0.name == name } ?? files.count
      files.replaceSubrange(place..<min(place + 1, files.count), with: newValue.map { [$0] } ?? [])
    }
  }

  /// Whether nothing is set up any more, here or in another folder that shares the swarm.
  package var isEmpty: Bool { files.isEmpty && others.isEmpty }

  package func write() throws(WorkspaceError) {
    guard !isEmpty else {
      unlink(path)
      return
    }
    let own: [StateValue] = files.isEmpty ? [] : [["folder": StateValue(root), "files": .array(files.map(\.json))]]
    let json: StateValue = ["version": 1, "made": .bool(madeFolder), "places": .array(own + others)]
    let (file, folder) = (SetupFile(path: path), PathName.folder(of: path))
    let bytes = JSONWriter.bytes(json, style: .spaced) + [UInt8(ascii: "\n")]
    do { try file.write(bytes, inPlaceOf: try file.read(below: folder), below: folder) } catch {
      throw WorkspaceError(.system, "\(path) \(error)")
    }
  }
}

// MARK: JSON

extension SetupRecord.File {
  /// Whether all of it is below the folder that was set up. A project that was cloned may bring a record that names any file.
  fileprivate var isInside: Bool {
    ([name] + folders).allSatisfy { path in
      let parts = path.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
      return parts.allSatisfy { !$0.isEmpty && !$0.elementsEqual("..".utf8) }
    }
  }

  fileprivate init?(_ json: StateValue) {
    guard let name = json["name"]?.stringValue else { return nil }
    self.init(
      name: name, seed: json["seed"]?.stringValue.map { Array($0.utf8) },
      folders: json["folders"]?.arrayValue?.compactMap(\.stringValue) ?? [],
      pieces: json["pieces"]?.arrayValue?.compactMap(SetupRecord.Piece.init) ?? [])
  }

  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add("name", text: name)
    fields.add("seed", seed.map { StateValue(String(decoding: $0, as: UTF8.self)) })
    fields.add("folders", .array(folders.map { StateValue($0) }))
    fields.add("pieces", .array(pieces.map(\.json)))
    return fields.json
  }
}

extension SetupRecord.Piece {
  fileprivate init?(_ json: StateValue) {
    let path = json["path"]?.arrayValue?.compactMap(\.stringValue) ?? []
    let place: SetupPlace
    switch json["kind"]?.stringValue {
    case "field": place = .field(path)
    case "element": place = .element(path, holding: json["holding"]?.stringValue ?? "")
    case "table": place = .table(path)
    case "lines": place = .lines
    default: return nil
    }
    guard let offset = json["offset"]?.intValue, let text = json["text"]?.stringValue else { return nil }
    self.init(
      place: place, value: json["value"] ?? .null,
      insertion: Insertion(offset: Int(offset), text: Array(text.utf8), made: Int(json["made"]?.intValue ?? 0)),
      replaced: json["replaced"].flatMap(DisplacedPart.init))
  }

  fileprivate var json: StateValue {
    var fields = WireFields()
    let (kind, path, held): (String, [String], String?) =
      switch place {
      case .field(let path): ("field", path, nil)
      case .element(let path, let held): ("element", path, held)
      case .table(let path): ("table", path, nil)
      case .lines: ("lines", [], nil)
      }
    fields.add("kind", text: kind)
    fields.add("path", .array(path.map { StateValue($0) }))
    fields.add("holding", held.map { StateValue($0) })
    fields.add("value", value)
    fields.add("offset", integer: insertion.offset)
    fields.add("text", text: String(decoding: insertion.text, as: UTF8.self))
    fields.add("made", integer: insertion.made)
    fields.add("replaced", replaced?.json)
    return fields.json
  }
}

extension DisplacedPart {
  fileprivate init?(_ json: StateValue) {
    guard let value = json["value"], let offset = json["offset"]?.intValue, let text = json["text"]?.stringValue,
      let rest = json["rest"]?.intValue
    else { return nil }
    self.init(value: value, offset: Int(offset), text: Array(text.utf8), rest: Int(rest))
  }

  fileprivate var json: StateValue {
    var fields = WireFields()
    fields.add("value", value)
    fields.add("offset", integer: offset)
    fields.add("text", text: String(decoding: text, as: UTF8.self))
    fields.add("rest", integer: rest)
    return fields.json
  }
}

// MARK: The folder of the swarms

extension SetupRecord {
  private static let name = "setup.json"
  private static let ignored = ".gitignore"

  /// Whether a folder for swarms has none, and nothing else that somebody may miss.
  package static func isAlone(in folder: String) -> Bool {
    guard let names = try? FileManager.default.contentsOfDirectory(atPath: folder) else { return false }
    return names.allSatisfy { $0 == name || $0 == ignored }
      && (!names.contains(ignored)
        || FileManager.default.contents(atPath: PathName.of(ignored, in: folder)) == Data("*\n".utf8))
  }

  package static func removeFolder(_ folder: String) {
    for name in [name, ignored] { unlink(PathName.of(name, in: folder)) }
    rmdir(folder)
  }

  /// Takes what looks like ours for ours: see ``File/init(recognising:in:)``.
  package mutating func recognise(_ wishes: [SetupWish], in root: String) {
    for wish in wishes {
      let path = wish.name.hasPrefix("/") ? wish.name : PathName.of(wish.name, in: root)
      guard let text = try? SetupFile(path: path).read(below: root) else { continue }
      if let file = File(recognising: wish, in: text) { self[wish.name] = file }
    }
  }
}
