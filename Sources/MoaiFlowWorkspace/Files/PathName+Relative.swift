package import MoaiFlow

// Paths are compared by their bytes: Swift strings treat two spellings of an accented letter as equal, and Linux does not.
extension PathName {
  package static func same(_ path: String, _ other: String) -> Bool { path.utf8.elementsEqual(other.utf8) }

  /// The part of `path` below `folder`: empty for the folder itself, and nil for a path outside it.
  package static func relative(_ path: String, to folder: String) -> String? {
    if same(path, folder) { return "" }
    let prefix = of("", in: folder).utf8
    guard path.utf8.starts(with: prefix) else { return nil }
    return String(decoding: path.utf8.dropFirst(prefix.count), as: UTF8.self)
  }

  /// The inverse of ``relative(_:to:)``.
  package static func joining(_ folder: String, _ relative: String) -> String {
    relative.isEmpty ? folder : of(relative, in: folder)
  }

  package static func absolute(_ path: String, from folder: String) -> String {
    path.utf8.first == UInt8(ascii: "/") ? path : of(path, in: folder)
  }

  package static func components(of path: String) -> [String] {
    path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
  }

  /// An absolute path and all folders above it, nearest first.
  package static func ancestry(of path: String) -> [String] {
    Array(sequence(first: path) { same(folder(of: $0), $0) ? nil : folder(of: $0) })
  }
}
