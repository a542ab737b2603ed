import MoaiCRDT

/// One step of the difference between two versions of a document, such as a line of `history`.
///
/// The steps of a change apply in order, and each refers to the value that the earlier steps left.
public struct DocumentChange: Sendable, Hashable {
  public internal(set) var path: DocumentPath
  /// Set if the step replaces items of a list. `old` and `new` are then the items from this index on.
  public internal(set) var index: Int?
  /// Set if the step replaces lines of a text. `old` and `new` are then the lines from this one on, counted from 1.
  public let line: Int?
  /// Nil if the part was absent.
  public let old: StateValue?
  /// Nil if the part was removed.
  public let new: StateValue?
  /// Set if the step replaces a part of a text. Only the copy protocol has such steps, and programs never see them.
  package var offset: Int?
  /// Whether a text step continues its author's typing, so that no concurrent insertion may come before it.
  package var continuesRun = false
  /// Whether a text step's author has removed characters at its place that another author has removed too.
  package var isContested = false

  package init(path: DocumentPath, index: Int?, line: Int?, old: StateValue?, new: StateValue?) {
    self.path = path
    self.index = index
    self.line = line
    self.old = old
    self.new = new
  }
}

extension DocumentChange {
  package init(_ splice: TextSplice, at path: DocumentPath, continuesRun: Bool = false) {
    self.init(path: path, index: nil, line: nil, old: .string(splice.old), new: .string(splice.new))
    offset = splice.offset
    self.continuesRun = continuesRun
  }

  /// Nil unless this is a well-formed text step.
  package var splice: TextSplice? {
    guard let offset, 0...Int(Int32.max) ~= offset, index == nil, line == nil, let old = old?.text, let new = new?.text
    else { return nil }
    return TextSplice(offset: offset, old: old, new: new)
  }

  /// Whether it is a text step that neither removes nor adds.
  package var isEmpty: Bool { offset != nil && old == "" && new == "" }

  /// Whether it changes a part of a text.
  var isInText: Bool { line != nil || offset != nil }

  /// The path and line, for a message. It is empty for the whole value.
  package var place: String { path.place(index: index, line: line) }

  /// The step in a few words, for a line of a table.
  package var summary: String {
    let removed = index != nil && old == [] || isInText && old == "" ? nil : old
    let added = index != nil && new == [] || isInText && new == "" ? nil : new
    let texts = [removed, added].compactMap { $0.map { JSONWriter.text($0, style: .spaced) } }
    let change = (texts.count == 2 ? "" : added == nil ? "remove " : "add ") + texts.joined(separator: " → ")
    return place.isEmpty ? change : "\(place): \(change)"
  }
}

extension DocumentPatch {
  /// The bytes of paths in a list of steps or conflicts. Each repeats its path, so one long name could multiply.
  static let pathBytesLimit = 8 << 20

  /// The patch as steps. It ends early if their paths exceed ``pathBytesLimit``.
  package var changes: [DocumentChange] {
    var changes: [DocumentChange] = []
    var room = DocumentPatch.pathBytesLimit
    collect(at: .root, into: &changes, room: &room)
    return changes
  }

  /// The patch as steps, or nil if their paths exceed ``pathBytesLimit``.
  package var allChanges: [DocumentChange]? {
    var changes: [DocumentChange] = []
    var room = DocumentPatch.pathBytesLimit
    collect(at: .root, into: &changes, room: &room)
    return room >= 0 ? changes : nil
  }

  private func collect(at path: DocumentPath, into changes: inout [DocumentChange], room: inout Int) {
    func add(index: Int? = nil, line: Int? = nil, _ old: StateValue?, _ new: StateValue?) {
      room -= path.approximateSize
      if room >= 0 { changes.append(DocumentChange(path: path, index: index, line: line, old: old, new: new)) }
    }
    var growth = 0
    switch self {
    case .replace(let old, let new): add(old, new)
    case .fields(let fields):
      for field in fields { field.patch.collect(at: path.appending(field.name), into: &changes, room: &room) }
    case .items(let items):
      for item in items {
        switch item {
        case .splice(let index, let old, let new):
          add(index: index + growth, .array(old), .array(new))
          growth += new.count - old.count
        case .edit(let index, let patch):
          patch.collect(at: path.appending(UTF8String("\(index + growth)")), into: &changes, room: &room)
        }
      }
    case .lines(let lines):
      for change in lines {
        add(line: change.line + growth + 1, .string(change.old), .string(change.new))
        growth += change.new.lineCount - change.old.lineCount
      }
    case .text(let parts):
      for part in parts {
        room -= path.approximateSize
        if room >= 0 { changes.append(DocumentChange(part.splice.shifted(by: growth), at: path)) }
        growth += part.splice.growth
      }
    }
  }
}

extension DocumentPath {
  package var approximateSize: Int { segments.reduce(0) { $0 + 1 + $1.count } }
}
