import Foundation
package import MoaiFlow

/// Turns a path or pattern, as a person or a model writes it, into the patterns that protect the files they meant.
///
/// The guard resolves symbolic links before it checks a file, so a reservation must resolve them too.
package struct PatternResolver: Sendable {
  private let root: String?
  private let workingFolder: String

  /// - Parameter root: the project's root, or nil outside a project.
  package init(root: String?, workingFolder: String = FileManager.default.currentDirectoryPath) {
    self.root = root
    self.workingFolder = workingFolder
  }

  /// - Parameter text: a pattern from the project's root, an absolute path, or an existing path in the working folder.
  /// - Throws: if the pattern is invalid, or is an absolute path outside the project.
  package func patterns(for text: String) throws(WorkspaceError) -> [FilePattern] {
    do {
      let text = ProjectFile(name: text, root: "").name
      var patterns: [FilePattern] = []
      for spelling in try spellings(of: text) {
        for pattern in try resolve(spelling) where !patterns.contains(pattern) { patterns.append(pattern) }
      }
      return patterns
    } catch {
      throw error as? WorkspaceError ?? WorkspaceError(.usage, "\(error)")
    }
  }

  /// The name under which reservations know one file.
  package func name(of path: String) throws(WorkspaceError) -> String {
    if let name = try name(ofAbsolute: path) { return name }
    let relative = PathName.components(of: path).filter { $0 != "." }.joined(separator: "/")
    return root.flatMap { ProjectFile(relative, from: $0, in: $0) }?.name ?? relative
  }

  /// A file that exists under exactly this name is meant literally, whatever characters it has.
  private func spellings(of text: String) throws -> [(text: String, isLiteral: Bool)] {
    let exists = [root, workingFolder].contains {
      $0.map { FileStamp(PathName.absolute(text, from: $0)) != nil } ?? false
    }
    return exists && !text.isEmpty ? [(text, true)] : try FilePattern.alternatives(in: text).map { ($0, false) }
  }

  private func resolve(_ spelling: (text: String, isLiteral: Bool)) throws -> [FilePattern] {
    let text = spelling.text
    let components = PathName.components(of: text)
    let literalCount = spelling.isLiteral ? components.count : literalPrefixLength(of: text)
    let isAbsolute = text.utf8.first == UInt8(ascii: "/")
    let prefix = (isAbsolute ? "/" : "") + components[..<literalCount].joined(separator: "/")
    let rest = Array(components[literalCount...])
    func patterns(below name: String) throws -> [FilePattern] {
      let parts = (name.isEmpty ? [] : [FilePattern.escaping(name)]) + rest
      let joined = (parts.isEmpty ? "**" : parts.joined(separator: "/")) + (PathName.saysFolder(text) ? "/" : "")
      // A leading slash keeps `*.md` from matching in every folder.
      let needsAnchor =
        joined.hasPrefix("!") || !joined.dropLast().contains("/") && joined.contains { "*?[\\".contains($0) }
      let patterns = try FilePattern.expanding(needsAnchor ? "/" + joined : joined)
      guard let root, FileStamp(PathName.joining(root, name)) == nil, LetterCase.isIgnored(in: root) else {
        return patterns
      }
      // The disk has no spelling for a new file yet. All spellings conflict over the lowercase one.
      return patterns + patterns.map(\.lowercased)
    }
    guard let root, literalCount > 0, !text.hasPrefix("!") else { return try FilePattern.expanding(text) }

    var found: [FilePattern] = []
    if let name = try name(ofAbsolute: prefix) {
      found = try patterns(below: name)
      // In a project at /app, /app/page.tsx may also mean the project's own folder `app`.
      guard FileStamp(root + text) != nil else { return found }
    }
    let relative = components[..<literalCount].joined(separator: "/")
    let isNear = !isAbsolute && FileStamp(PathName.of(relative, in: workingFolder)) != nil
    let near = isNear ? ProjectFile(relative, from: workingFolder, in: root) : nil
    if let near {
      found += try patterns(below: near.name)
      // A path that also exists from the root is ambiguous, so both files are reserved.
      if FileStamp(PathName.of(relative, in: root)) == nil || text.hasPrefix("./") && spelling.isLiteral {
        return found
      }
    }
    guard let file = ProjectFile(relative, from: root, in: root) else {
      if near != nil { return found }
      let reason = components.contains("..") ? "is outside the project" : "is a link to a place outside the project"
      throw WorkspaceError(.usage, "\(text) \(reason) \(root), so no reservation can protect it")
    }
    return found + (try patterns(below: file.name))
  }

  /// How many leading components name a path. One with brackets counts if it exists, such as `[id]` in Next.js.
  private func literalPrefixLength(of text: String) -> Int {
    var path = text.utf8.first == UInt8(ascii: "/") ? "/" : root ?? workingFolder
    return PathName.components(of: text).prefix { component in
      path = PathName.of(component, in: path)
      return !component.contains { "*?[\\".contains($0) } || FileStamp(path) != nil
    }.count
  }

  /// Nil if `path` is not an absolute path. A pattern from the project's root may begin with a slash too.
  private func name(ofAbsolute path: String) throws(WorkspaceError) -> String? {
    guard path.utf8.first == UInt8(ascii: "/"), let first = PathName.components(of: path).first else { return nil }
    if let root, let file = ProjectFile(path, from: "/", in: root) { return file.name }
    let isInProject = root.map { FileStamp(PathName.of(first, in: $0)) != nil } ?? false
    guard !isInProject, FileStamp("/" + first) != nil else { return nil }
    let problem = root.map { "is outside the project \($0)" } ?? "is not in a project"
    throw WorkspaceError(.usage, "\(path) \(problem); give a path inside the project, such as src/a.swift")
  }
}
