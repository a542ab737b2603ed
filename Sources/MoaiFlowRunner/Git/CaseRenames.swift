import Foundation
import MoaiFlow
import MoaiFlowWorkspace

/// The tracked files and folders whose letter case on disk differs from the index. With `core.ignoreCase`, git misses them.
struct CaseRenames {
  private let checkout: Checkout
  /// The output of `git ls-files --stage`.
  private let entries: [String]
  /// The path on disk of each tracked file and folder.
  private var spellings = ["": ""]

  init(in checkout: Checkout) throws(WorkspaceError) {
    self.checkout = checkout
    entries = try checkout.git.output(["ls-files", "-z", "--stage"]).fields
    var tracked: [String: Set<String>] = [:]
    for entry in entries {
      var folder = ""
      for name in PathName.components(of: entry.afterTab) {
        tracked[folder, default: []].insert(name)
        folder += "/" + name
      }
    }
    for (folder, names) in tracked.sorted(by: { $0.key.utf8.count < $1.key.utf8.count }) {
      guard let place = spellings[folder], PrivateFiles.status(of: checkout.folder + place)?.isFolder == true else {
        continue
      }
      let listed = Set(PrivateFiles.names(in: checkout.folder + place))
      // A repository can track two spellings of one name. Neither is a rename of the other.
      let untracked = Dictionary(grouping: listed.subtracting(names)) { $0.lowercased() }
      for name in names {
        let spelling =
          listed.contains(name) ? name : untracked[name.lowercased()]?.min()?.precomposedStringWithCanonicalMapping
        spellings["\(folder)/\(name)"] = "\(place)/\(spelling ?? name)"
      }
    }
  }

  /// Nil if the path has not been renamed.
  func pathOnDisk(of path: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
    let tracked = "/" + String(decoding: path, as: UTF8.self)
    return spellings[tracked].flatMap { $0 == tracked ? nil : ArraySlice($0.utf8.dropFirst()) }
  }

  /// Gives the index the names on disk.
  func stage() throws(WorkspaceError) {
    var removals: [String] = []
    var additions: [String] = []
    for entry in entries {
      guard let path = spellings["/" + entry.afterTab]?.dropFirst(), path != entry.afterTab else { continue }
      removals.append("0" + entry.drop { $0 != " " })
      additions.append("\(entry.prefix { $0 != "\t" })\t\(path)")
    }
    guard !removals.isEmpty else { return }
    try checkout.git.run(["update-index", "-z", "--index-info"], input: (removals + additions).nulSeparated)
  }

  /// Gives the disk the names in the index. A folder with ignored files would keep its old name through a reset.
  func undo() throws(WorkspaceError) {
    for (tracked, path) in spellings.filter({ $0 != $1 }).sorted(by: { $0.key.utf8.count > $1.key.utf8.count }) {
      let source = checkout.folder + path
      let target = PathName.of(PathName.components(of: tracked).last ?? "", in: PathName.folder(of: source))
      guard rename(source, target) == 0 else { throw WorkspaceError("cannot rename \(source)", code: errno) }
    }
  }
}
