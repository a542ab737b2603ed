/// The value of a YAML or TOML text, as a digest for each path of keys. The order of keys does not count.
///
/// A list is one value here. ``TextCheck`` follows its items.
struct ConfigValue {
  private struct Field {
    let parent: Digest
    var value: Digest
    let isList: Bool
  }

  private static let root = Digest(0)

  private var fields: [Digest: Field] = [:]
  /// In YAML, a list that loses its last item becomes null.
  private let allowsEmptyLists: Bool
  /// For each list and line, the number of the list's items that start with that line.
  private var itemCounts: [Digest: Int] = [:]

  /// Nil if the reader has not understood the whole text, or if a key repeats.
  init?(_ outline: Outline, format: DocumentFormat, table: LineTable) {
    guard outline.faults.isEmpty else { return nil }
    allowsEmptyLists = format != .yaml
    // The path of each part. All items of a list have the same one.
    var paths = [ConfigValue.root]
    var isInList = [false]
    var documentCount = 0
    for (index, part) in outline.parts.enumerated().dropFirst() {
      let parent = paths[part.parent]
      let isItem = part.kind == .item || part.kind == .record || outline.parts[part.parent].isCollection
      var keys = [parent.followed(by: isItem || part.isBlock ? ConfigValue.root : part.name)]
      if format == .toml, part.kind == .entry || part.kind == .record {
        keys = table.withBytes(of: outline.lines[part.line]) {
          TOMLReader.name(in: $0.trimmed, below: part.isSection ? ConfigValue.root : parent).prefixes
        }
      } else if part.kind == .line, part.isSection, outline.hasChildren(index) {
        documentCount += 1
        keys = [documentCount == 1 && fields.isEmpty ? parent : Digest(documentCount)]
      }
      let path = keys.last ?? parent
      paths.append(path)
      isInList.append(isItem || isInList[part.parent])
      let first = outline.parts[part.kind == .record && outline.hasChildren(index) ? index + 1 : index]
      if isItem, first.hasWord { itemCounts[path.followed(by: first.text), default: 0] += 1 }
      guard !isInList[part.parent], isItem || part.kind != .line else { continue }
      guard add(part, at: keys, below: part.isSection ? ConfigValue.root : parent, isItem: isItem) else { return nil }
    }
  }

  /// Returns false if the key already has a value.
  ///
  /// - Parameter keys: the path of each prefix of the part's dotted name.
  private mutating func add(_ part: Outline.Part, at keys: [Digest], below outer: Digest, isItem: Bool) -> Bool {
    var parent = outer
    for key in keys.dropLast() {
      if fields[key] == nil { fields[key] = Field(parent: parent, value: key, isList: false) }
      parent = key
    }
    guard let key = keys.last else { return false }
    if isItem {
      fields[key] = Field(parent: parent, value: (fields[key]?.value ?? key).followed(by: part.content), isList: true)
      return true
    }
    let value = part.isSection || part.isCollection ? key : part.isBlock ? part.content : part.text
    return fields.updateValue(Field(parent: parent, value: value, isList: false), forKey: key) == nil || part.isSection
  }

  /// Whether each key has the value of the side that changed it, and no side has changed a part that the other removed.
  func isMerge(of versions: Sides<ConfigValue>) -> Bool {
    (versions.all + [self]).lazy.flatMap(\.fields).allSatisfy { path, field in
      let values = versions.map { $0.fields[path]?.value }
      let isOrphan = MergeConflict.Side.allCases.contains { side in
        values[side] != values.base && versions.base.fields[field.parent] != nil
          && versions[side].fields[field.parent] != nil && versions[side.other].fields[field.parent] == nil
      }
      let isEmptied = !allowsEmptyLists && fields[path] == nil && fields[field.parent] != nil
      return !isOrphan && (values.diverge ? field.isList && !isEmptied : fields[path]?.value == values.changed)
    }
  }

  /// Whether a list has a new item from each side, and the two start with the same line.
  func repeatsAddition(of versions: Sides<ConfigValue>) -> Bool {
    itemCounts.contains { item, count in
      let counts = versions.map { $0.itemCounts[item] ?? 0 }
      return counts.base == 0 && counts.stored > 0 && counts.written > 0 && count > max(counts.stored, counts.written)
    }
  }
}
