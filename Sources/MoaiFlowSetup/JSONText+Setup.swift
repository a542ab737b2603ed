import MoaiCRDT
package import MoaiFlow

extension JSONText: SetupText {
  package init(_ bytes: [UInt8]) throws(SetupProblem) {
    do { try self.init(scanning: bytes) } catch { throw SetupProblem(error.description) }
  }

  package func value(at place: SetupPlace) throws(SetupProblem) -> StateValue? {
    guard let path = try path(to: place), let item = path.last else { return nil }
    return plain(item.value)
  }

  /// A new item goes before the others of its object or list: there it needs no comma of theirs, so that no line of theirs changes.
  package func insertion(of part: SetupPart) throws(SetupProblem) -> Insertion {
    let (containers, name) = part.place.parts
    let innermost: SetupValue = name.map { SetupValue.fields([(name: $0, value: part.value)]) } ?? .list([part.value])
    func around(_ names: ArraySlice<String>) -> SetupValue {
      names.reversed().reduce(innermost) { .fields([(name: $1, value: $0)]) }
    }
    guard let root else {
      let start = bytes.starts(with: TextMark.bytes) ? TextMark.bytes.count : 0
      let text = style.json(around(containers[...]), indentation: "") + (start == bytes.count ? style.newline : "")
      return Insertion(offset: start, text: Array(text.utf8), made: containers.count + 1)
    }
    var (container, depth, isInline) = (root, 0, false)
    while depth < containers.count, let item = try item(containers[depth], of: container) {
      isInline = lineEnds(in: container.range.lowerBound..<item.start) == 0
      container = item.value
      depth += 1
    }
    let isHere = depth == containers.count
    guard isHere && name == nil ? container.isList : container.isObject else {
      let place = "/" + containers[..<depth].joined(separator: "/")
      throw SetupProblem("has something other than \(isHere && name == nil ? "a list" : "an object") at \(place)")
    }
    let field = isHere ? name : containers[depth]
    let value = isHere ? part.value : around(containers[(depth + 1)...])
    let (offset, text) = insertion(of: value, named: field, into: container, isInline: isInline)
    return Insertion(offset: offset, text: Array(text.utf8), made: containers.count - depth)
  }

  private func insertion(
    of value: SetupValue, named name: String?, into container: Node, isInline: Bool
  ) -> (offset: Int, text: String) {
    let start = container.range.lowerBound + 1
    let items = container.items
    let label = name.map { SetupValue.quoted($0) + ": " } ?? ""
    var style = style
    // What says what the file is stays first.
    let isLed = items.count > 1 && items[0].name?.hasPrefix("$") == true
    if let first = items.first, lineEnds(in: start..<first.start) == 0 {
      style.isInline = true
      return (items[isLed ? 1 : 0].start, label + style.json(value, indentation: "") + ", ")
    }
    let outer = indentation(at: container.range.lowerBound)
    if let first = items.first {
      let inner = indentation(at: first.start)
      let text = style.newline + inner + label + style.json(value, indentation: inner) + ","
      if isLed, let comma = first.comma, let end = endOfLine(behind: comma + 1) { return (end, text) }
      return (endOfLine(behind: start) ?? start, text)
    }
    if isInline {
      style.isInline = true
      return (start, label + style.json(value, indentation: ""))
    }
    let inner = outer + style.unit
    let text = style.newline + inner + label + style.json(value, indentation: inner)
    if let end = endOfLine(behind: start) { return (end, text) }
    return (start, text + style.newline + outer)
  }

  package func removing(_ place: SetupPlace, made: Int) throws(SetupProblem) -> [UInt8] {
    guard let root, var path = try path(to: place) else { return bytes }
    var made = made
    if case .element(_, let held) = place, let element = path.last {
      let inner = self.path(toObjectWith: held, in: element.value)
      // People have put something of theirs beside it.
      if let list = inner.dropLast().last, list.value.items.count > 1 { (path, made) = (path + inner, 0) }
    }
    while made > 0, (path.dropLast().last?.value ?? root).items.count == 1 {
      made -= 1
      path.removeLast()
      // All that the file had.
      if path.isEmpty { return Array(bytes[..<root.range.lowerBound] + bytes[root.range.upperBound...]) }
    }
    guard let item = path.last else { return bytes }
    let before = (path.dropLast().last?.value ?? root).items.last { $0.start < item.start }?.comma
    var end = item.comma.map { $0 + 1 } ?? item.value.range.upperBound
    // The first of several in one line takes the space behind it along, for there is none before it.
    if before == nil, item.comma != nil, item.start > 0, !bytes[item.start - 1].isSpace {
      while end < bytes.count, bytes[end].isBlank { end += 1 }
    }
    func without(spacesFrom lead: Int) -> [UInt8] {
      // The comma of the one before would stand behind the last.
      let kept = item.comma == nil ? before.map { bytes[..<$0] + bytes[($0 + 1)..<lead] } : nil
      return Array((kept ?? bytes[..<lead]) + bytes[end...])
    }
    let rest = without(spacesFrom: bytes[..<item.start].lastIndex { !$0.isSpace }.map { $0 + 1 } ?? item.start)
    // A comment may need the end of its line.
    return (try? JSONText(rest)) != nil ? rest : without(spacesFrom: item.start)
  }

  // MARK: Finding

  /// The items that lead to a place from the outermost object; nil: nothing is there.
  private func path(to place: SetupPlace) throws(SetupProblem) -> [Item]? {
    guard var node = root else { return nil }
    var path: [Item] = []
    let (containers, name) = place.parts
    for step in containers + (name.map { [$0] } ?? []) {
      guard let item = try item(step, of: node) else { return nil }
      path.append(item)
      node = item.value
    }
    guard case .element(_, let held) = place else { return path }
    // A string element must be equal: "mcp__swarm__wait" is not the permission "mcp__swarm".
    func isMatch(_ value: Node) -> Bool {
      value.isObject || value.isList ? holds(held, value) : plain(value).stringValue == held
    }
    guard node.isList, let item = node.items.first(where: { isMatch($0.value) }) else { return nil }
    return path + [item]
  }

  private func item(_ name: String, of node: Node) throws(SetupProblem) -> Item? {
    guard node.isObject else { return nil }
    let found = node.items.filter { $0.name == name }
    guard found.count < 2 else { throw SetupProblem("has the field \(name.debugDescription) twice") }
    return found.first
  }

  /// The items that lead from a value to the innermost object in it that has these words; empty: the value is that itself.
  private func path(toObjectWith words: String, in node: Node) -> [Item] {
    guard let item = node.items.first(where: { holds(words, $0.value) }) else { return [] }
    let rest = path(toObjectWith: words, in: item.value)
    return rest.isEmpty && !item.value.isObject ? [] : [item] + rest
  }

  /// Whether a text in it has these words.
  private func holds(_ words: String, _ node: Node) -> Bool {
    guard case .scalar = node.content else { return node.items.contains { holds(words, $0.value) } }
    return plain(node).stringValue?.contains(words) == true
  }

  /// What is said there, without its form.
  package func plain(_ node: Node) -> StateValue {
    switch node.content {
    case .scalar:
      let text = Array(bytes[node.range])
      return (try? JSONParser().parse(text)) ?? StateValue(String(decoding: text, as: UTF8.self))
    case .list(let items): return .array(items.map { plain($0.value) })
    case .object(let items):
      return .object(
        items.reduce(StateObject.empty) { $0.setting(UTF8String($1.name ?? ""), to: plain($1.value)) })
    }
  }

  // MARK: Form

  private var style: TextStyle {
    var style = TextStyle(of: bytes)
    if let first = root?.items.first {
      let indentation = indentation(at: first.start)
      if !indentation.isEmpty { style.unit = indentation }
    }
    return style
  }

  private func lineEnds(in range: Range<Int>) -> Int { bytes[range].count { $0 == UInt8(ascii: "\n") } }

  /// The spaces and tabs with which a line begins.
  private func indentation(at place: Int) -> String {
    let start = bytes[..<place].lastIndex(where: \.isEndOfLine).map { $0 + 1 } ?? 0
    return String(decoding: bytes[start..<place].prefix(while: \.isBlank), as: UTF8.self)
  }

  /// Where the line ends, if nothing but comments stands between.
  private func endOfLine(behind place: Int) -> Int? {
    var place = place
    while place < bytes.count {
      if bytes[place].isEndOfLine { return place }
      if bytes[place].isBlank {
        place += 1
      } else if let end = bytes.endOfComment(at: place), lineEnds(in: place..<end) == 0 {
        place = end
      } else {
        return nil
      }
    }
    return nil
  }
}

extension TextStyle {
  /// The one in which the first line ends.
  init(of bytes: [UInt8]) {
    let end = bytes.firstIndex(of: UInt8(ascii: "\n"))
    if let end, end > 0, bytes[end - 1] == UInt8(ascii: "\r") { newline = "\r\n" }
  }
}

extension SetupPlace {
  /// The objects around it, and its own name, if it has one.
  package var parts: (containers: [String], name: String?) {
    switch self {
    case .field(let path): (path.dropLast(), path.last)
    case .element(let path, _): (path, nil)
    case .table, .lines: ([], nil)
    }
  }
}
