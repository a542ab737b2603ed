/// The parts of a path as the system sees it: bytes between slashes, whatever they spell.
///
/// NSString's path functions end the process on Linux for a path of one UTF-16 unit ("d"), URLs give `%`, `?` and `#` a
/// meaning, and a `Character` may hold a slash together with the combining mark behind it. What users type has all of these.
package enum PathName {
  private static let slash = UInt8(ascii: "/")

  /// The folder that holds what `path` names, as `dirname` has it: "." for a name alone, "/" for the root.
  package static func folder(of path: String) -> String {
    let bytes = Array(path.utf8)
    let name = bytes.lastIndex { $0 != slash }
    guard let name else { return bytes.isEmpty ? "." : "/" }
    guard let end = bytes[...name].lastIndex(of: slash) else { return "." }
    guard let last = bytes[..<end].lastIndex(where: { $0 != slash }) else { return "/" }
    return String(decoding: bytes[...last], as: UTF8.self)
  }

  /// What `name` is called from where `folder` is.
  package static func of(_ name: String, in folder: String) -> String {
    saysFolder(folder) ? folder + name : folder + "/" + name
  }

  /// Whether `path` ends in a slash, and so can name a folder only.
  package static func saysFolder(_ path: String) -> Bool {
    path.utf8.last == slash
  }

  /// What is wrong with a path that no file can have; nil for every other. Behind a zero byte the system does not read on, so
  /// another file than the one that was named would be opened.
  package static func problem(with path: String) -> String? {
    if path.isEmpty { return "a path cannot be empty" }
    return path.utf8.contains(0) ? "a path cannot contain a null byte" : nil
  }
}
