package import MoaiFlow

package enum LetterCase {
  /// Whether a folder's disk treats `A.swift` and `a.swift` as one file.
  package static func isIgnored(in folder: String) -> Bool {
    for path in PathName.ancestry(of: folder) {
      guard let name = PathName.components(of: path).last, name.contains(where: \.isCased) else { continue }
      let other = name.contains(where: \.isUppercase) ? name.lowercased() : name.uppercased()
      guard let twin = FileStamp(PathName.of(other, in: PathName.folder(of: path)) + "/.") else { return false }
      return twin.inode == FileStamp(path + "/.")?.inode
    }
    return false
  }
}

extension FilePattern {
  /// The pattern that matches the same paths after they are lowercased.
  package var lowercased: FilePattern { (try? FilePattern(description.lowercased())) ?? self }
}
