package import MoaiCRDT

/// A place inside a document, written as a JSON Pointer (RFC 6901) such as `/todos/0/title`.
///
/// In a list, a segment is an index, `id=VALUE` for the item with that `id`, or `-` for the end. In an object, every
/// segment is a field name. The empty path is the whole document.
public struct DocumentPath: Sendable, Hashable {
  package private(set) var segments: [UTF8String]

  /// The whole document.
  public static let root = DocumentPath(segments: [])

  package init(segments: [UTF8String]) { self.segments = segments }

  /// Returns nil unless the text is empty or starts with `/`, and each `~` is part of `~0` or `~1`.
  public init?(_ text: String) {
    guard text.utf8.first ?? DocumentPath.slash == DocumentPath.slash else { return nil }
    segments = []
    for escaped in text.utf8.split(separator: DocumentPath.slash, omittingEmptySubsequences: false).dropFirst() {
      var bytes: [UInt8] = []
      var rest = escaped[...]
      while let byte = rest.popFirst() {
        switch (byte, byte == DocumentPath.tilde ? rest.popFirst() : nil) {
        case (DocumentPath.tilde, UInt8(ascii: "0")): bytes.append(DocumentPath.tilde)
        case (DocumentPath.tilde, UInt8(ascii: "1")): bytes.append(DocumentPath.slash)
        case (DocumentPath.tilde, _): return nil
        default: bytes.append(byte)
        }
      }
      segments.append(UTF8String(bytes: bytes))
    }
  }

  package static let syntax = #"must be a path such as "/todos/id=3/title", or "" for the whole value; write ~ as ~0"#
  private static let slash = UInt8(ascii: "/")
  private static let tilde = UInt8(ascii: "~")

  public var isRoot: Bool { segments.isEmpty }

  package func appending(_ segment: UTF8String) -> DocumentPath { DocumentPath(segments: segments + [segment]) }
  package func prefix(_ length: Int) -> DocumentPath { DocumentPath(segments: Array(segments.prefix(length))) }
}

extension DocumentPath: CustomStringConvertible {
  public var description: String {
    var bytes: [UInt8] = []
    for segment in segments {
      bytes.append(DocumentPath.slash)
      for byte in segment.string.utf8 {
        switch byte {
        case DocumentPath.tilde: bytes += "~0".utf8
        case DocumentPath.slash: bytes += "~1".utf8
        default: bytes.append(byte)
        }
      }
    }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// The path with an item's index or a line, for a message. It is empty for the whole value.
  package func place(index: Int? = nil, line: Int? = nil) -> String {
    let path = description + (index.map { "/\($0)" } ?? "")
    return [path.isEmpty ? nil : path, line.map { "line \($0)" }].compactMap(\.self).joined(separator: " ")
  }
}

/// One step from a container to a part of it, in a particular value.
package enum PathStep: Sendable, Hashable {
  case field(UTF8String)
  case index(Int)
  /// The place of a removed item.
  case gap(before: Int)
}

/// The meaning of a path segment in a list.
package enum ListSelector {
  case index(Int)
  case id(UTF8String)
  case end

  package init?(_ segment: UTF8String) {
    let bytes = segment.string.utf8
    if segment == "-" {
      self = .end
    } else if bytes.starts(with: "id=".utf8) {
      self = .id(UTF8String(bytes: bytes.dropFirst(3)))
    } else if let index = Int(segment.string), index >= 0, "\(index)" == segment.string {
      self = .index(index)
    } else {
      return nil
    }
  }

  /// The position that it selects, which may be the end of the list. Nil if no item, or more than one, has the ID.
  package func position(in items: [StateValue]) -> Int? {
    switch self {
    case .index(let index): return index <= items.count ? index : nil
    case .end: return items.count
    case .id(let text):
      let number = Int64(text.string).flatMap { "\($0)" == text.string ? StateValue.int($0) : nil }
      let found = items.indices.filter { index in
        guard let id = items[index].itemID else { return false }
        return id == .string(text) || id == number
      }
      return found.count == 1 ? found[0] : nil
    }
  }

  /// The segment that names a list's item: by its ID if that is a string or an integer, and otherwise by its index.
  package static func segment(of item: StateValue, at index: Int) -> UTF8String {
    switch item.itemID {
    case .string(let text): UTF8String("id=" + text.string)
    case .int(let number): UTF8String("id=\(number)")
    default: UTF8String("\(index)")
    }
  }
}

extension StateValue {
  /// The part at a path, or nil if there is none.
  public subscript(path path: DocumentPath) -> StateValue? {
    var part: StateValue? = self
    for segment in path.segments { part = part?.step(to: segment).flatMap { part?[step: $0] } }
    return part
  }

  /// The field that identifies an item of a list.
  package var itemID: StateValue? { objectValue?["id" as UTF8String] }

  /// Resolves a segment. The part need not exist. Nil if this value can have no such part.
  package func step(to segment: UTF8String) -> PathStep? {
    switch self {
    case .object: .field(segment)
    case .array(let items): ListSelector(segment)?.position(in: items).map { .index($0) }
    default: nil
    }
  }

  package subscript(step step: PathStep) -> StateValue? {
    switch (self, step) {
    case (.object(let object), .field(let name)): object[name]
    case (.array(let items), .index(let index)): items.indices.contains(index) ? items[index] : nil
    default: nil
    }
  }

  package var isNumber: Bool { intValue != nil || doubleValue != nil }
  package var text: UTF8String? { if case .string(let text) = self { text } else { nil } }
}

extension [StateValue] {
  /// The items' IDs, or nil unless every item has a different one.
  package var itemIDs: [StateValue]? { itemIDs(in: "id") }

  /// The items' values of a field, or nil unless every item has a different one.
  package func itemIDs(in field: UTF8String) -> [StateValue]? {
    var ids: [StateValue] = []
    for item in self {
      guard let id = item.objectValue?[field] else { return nil }
      ids.append(id)
    }
    return Set(ids).count == count ? ids : nil
  }
}
