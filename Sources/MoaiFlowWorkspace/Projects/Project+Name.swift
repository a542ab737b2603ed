import MoaiFlow

extension Project {
  /// The name of the project that a data folder belongs to, for people. Nil for a folder outside any project.
  package static func name(ofDataFolder folder: String) -> String? {
    let parts = PathName.components(of: FileKind.real(folder) ?? folder)
    guard let own = parts.lastIndex(where: { $0 == ".git" || $0 == folderName }), own > 0 else { return nil }
    return String(parts[own - 1])
  }
}
