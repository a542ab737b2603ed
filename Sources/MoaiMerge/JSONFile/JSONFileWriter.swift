import MoaiCRDT

/// Writes a merged value with the pieces of its three texts, so that comments, order and layout survive.
struct JSONFileWriter {
  /// A part of one version.
  private struct Source {
    let bytes: [UInt8]
    let node: JSONText.Node
    let value: StateValue

    var text: ArraySlice<UInt8> { bytes[node.range] }
  }

  /// A field or item, with the text around it.
  private struct Member {
    let name: UTF8String?
    let source: Source
    /// The white space and comments before it.
    let lead: ArraySlice<UInt8>
    /// Its name and the colon.
    let label: ArraySlice<UInt8>
    /// The comments after it on its line.
    let trail: [UInt8]
  }

  private struct Container {
    var members: [Member] = []
    /// The white space and comments before the closing bracket.
    var tail: ArraySlice<UInt8> = []
    var hasTrailingComma = false
  }

  private let files: Sides<JSONFile?>
  private let budget: MergeBudget

  init(_ files: Sides<JSONFile?>, budget: MergeBudget) {
    self.files = files
    self.budget = budget
  }

  func text(of value: StateValue) -> [UInt8]? {
    let unit = files.map { JSONFile.indentation(of: $0?.bytes ?? []) }.changed
    let sources = files.map { file -> Source? in
      guard let file, case let bytes = JSONFileWriter.reindenting(file.bytes, by: unit),
        let root = (try? JSONText(scanning: bytes))?.root
      else { return nil }
      return Source(bytes: bytes, node: root, value: file.value)
    }
    guard sources.stored != nil, sources.written != nil else { return nil }
    var text = mergeTrivia(sources.map { $0.map { $0.bytes[..<$0.node.range.lowerBound] } })
    write(value, from: sources, to: &text)
    return text + mergeTrivia(sources.map { $0.map { $0.bytes[$0.node.range.upperBound...] } })
  }

  private static func reindenting(_ text: [UInt8], by unit: ArraySlice<UInt8>) -> [UInt8] {
    let own = JSONFile.indentation(of: text)
    guard own != unit, !own.isEmpty, !unit.isEmpty, unit.count <= 8 else { return text }
    var result: [UInt8] = []
    var rest = text[...]
    while let byte = rest.popFirst() {
      result.append(byte)
      while byte == UTF8String.lineFeed, rest.starts(with: own) {
        result += unit
        rest.removeFirst(own.count)
      }
    }
    return result
  }

  private func write(_ value: StateValue, from sources: Sides<Source?>, to text: inout [UInt8]) {
    let fitting = MergeConflict.Side.allCases.filter { sources[$0]?.value == value }
    let isContainer = value.objectValue != nil || value.arrayValue != nil
    let isAlone = { (side: MergeConflict.Side) in
      sources[side.other] == nil || sources[side.other]?.text == sources.base?.text
    }
    if let side = fitting.first(where: isAlone) ?? (isContainer ? nil : fitting.first) {
      return text += sources[side]?.text ?? []
    }
    // Without the budget, the text stays incomplete, and its check fails.
    let count = sources.all.reduce(0) { $0 + ($1?.node.items.count ?? 0) }
    guard budget.spend(min(budget.work, count * MergeBudget.Cost.jsonMember / 3)), budget.work > 0 else { return }
    let containers = sources.map { isContainer && $0?.value.kindName == value.kindName ? $0.map(container) : nil }
    guard containers.stored != nil || containers.written != nil else {
      return text += JSONWriter.bytes(value, style: .spaced)
    }
    let members =
      value.objectValue.map { fields(of: $0, in: containers) } ?? items(of: value.arrayValue ?? [], in: containers)
    // The side that changed the layout decides the white space between members.
    let openings = containers.map { $0?.members.first?.lead.prefix(while: \.isSpace) }
    let layout = containers[
      openings.stored == nil || openings.stored == openings.base && openings.written != nil ? .written : .stored]
    let hasTrailingComma = containers.map { $0?.hasTrailingComma ?? false }.changed
    text.append(UInt8(ascii: value.objectValue == nil ? "[" : "{"))
    for (index, member) in members.enumerated() where budget.work > 0 {
      text += fitted(mergeTrivia(member.versions.map { $0?.lead }), isFirst: index == 0, to: layout)
      let label = member.versions.map { $0?.label }
      text +=
        label.changed ?? label.stored ?? label.written ?? member.name.map {
          JSONWriter.bytes(.string($0)) + ": ".utf8
        }?[...] ?? []
      write(member.value, from: member.versions.map { $0?.source }, to: &text)
      if index < members.count - 1 || hasTrailingComma { text.append(UInt8(ascii: ",")) }
      text += mergeTrivia(member.versions.map { $0?.trail[...] })
    }
    var tails = containers.map { $0?.tail }
    // A side that emptied the container has closed it on one line.
    for side in MergeConflict.Side.allCases where !members.isEmpty && containers[side]?.members.isEmpty == true {
      if tails[side]?.allSatisfy(\.isSpace) == true { tails[side] = tails.base }
    }
    let tail = mergeTrivia(tails)
    text += members.isEmpty && tail.allSatisfy(\.isSpace) ? [] : tail
    text.append(UInt8(ascii: value.objectValue == nil ? "]" : "}"))
  }

  /// The white space before a member, in the layout of its container.
  private func fitted(_ lead: [UInt8], isFirst: Bool, to layout: Container?) -> [UInt8] {
    guard lead.allSatisfy(\.isSpace), let members = layout?.members, let first = members.first else { return lead }
    let opening = first.lead.prefix(while: \.isSpace)
    if let lineStart = opening.lastIndex(of: UTF8String.lineFeed) {
      guard !lead.contains(UTF8String.lineFeed), members.allSatisfy({ $0.lead.contains(UTF8String.lineFeed) }) else {
        return lead
      }
      return Array(opening[(opening.first == UInt8(ascii: "\r") ? lineStart - 1 : lineStart)...])
    }
    if isFirst { return Array(opening) }
    if members.count > 1, !members[1].lead.contains(where: { !$0.isBlank }) {
      return lead.contains(UTF8String.lineFeed) && members.contains { $0.lead.contains(UTF8String.lineFeed) }
        ? lead : Array(members[1].lead)
    }
    return lead.isEmpty && first.label.last != UInt8(ascii: ":") ? [UInt8(ascii: " ")] : lead
  }

  /// Merges white space and comments. After a conflict it takes the stored side, and the check of comments then fails.
  private func mergeTrivia(_ versions: Sides<ArraySlice<UInt8>?>) -> [UInt8] {
    guard let stored = versions.stored, let written = versions.written else {
      return Array(versions.stored ?? versions.written ?? [])
    }
    let texts = Sides(base: versions.base ?? [], stored: stored, written: written).map(Array.init)
    guard texts.diverge else { return texts.changed }
    if let side = MergeConflict.Side.allCases.last(where: { texts[$0].allSatisfy(\.isSpace) }) {
      return texts[side.other]
    }
    let table = LineTable(expectingBytes: stored.count)
    let options = TextOptions(format: .code, refusesGuesses: true, budget: budget)
    return LineMerge(texts.map(table.lines), in: table, options: options).draft().render { $1.stored }.text
  }

  // MARK: Members

  private typealias Merged = (name: UTF8String?, value: StateValue, versions: Sides<Member?>)

  private func fields(of object: StateObject, in containers: Sides<Container?>) -> [Merged] {
    var merged = object.fields.map { Merged($0.name, $0.value, Sides(repeating: nil)) }
    var orders = Sides<[Int]>(repeating: [])
    let keys: [(WritableKeyPath<Sides<[Int]>, [Int]>, WritableKeyPath<Sides<Member?>, Member?>)] = [
      (\.base, \.base), (\.stored, \.stored), (\.written, \.written),
    ]
    for (container, key) in zip(containers.all, keys) {
      for member in container?.members ?? [] {
        guard let name = member.name, case let index = object.fields.partitioningIndex(where: { $0.name >= name }),
          index < merged.count, object.fields[index].name == name
        else { continue }
        orders[keyPath: key.0].append(index)
        merged[index].versions[keyPath: key.1] = member
      }
    }
    let order = SiblingOrder(orders, count: merged.count).merged(preferring: .stored)
    let rest = Set(merged.indices).subtracting(order).sorted()
    return (order + rest).map { merged[$0] }
  }

  private func items(of items: [StateValue], in containers: Sides<Container?>) -> [Merged] {
    let originals = containers.map { container -> [Member?] in
      let members = container?.members ?? []
      let values = members.map(\.source.value)
      guard let ids = items.itemIDs, let own = values.itemIDs else {
        return items.originals(in: values, atLeast: .most, budget: budget).map { $0.map { members[$0] } }
      }
      let byID = Dictionary(uniqueKeysWithValues: zip(own, members))
      return ids.map { byID[$0] }
    }
    return items.indices.map { index in Merged(nil, items[index], originals.map { $0[index] }) }
  }

  private func container(_ source: Source) -> Container {
    let bytes = source.bytes
    var container = Container()
    var done = source.node.range.lowerBound + 1
    for (index, item) in source.node.items.enumerated() {
      let name = item.name.map { UTF8String($0) }
      let value = name.flatMap { source.value.objectValue?[$0] } ?? source.value[step: .index(index)] ?? .null
      let valueEnd = item.value.range.upperBound
      let start = item.comma.map { $0 + 1 } ?? valueEnd
      var end = start
      while case let next = bytes[end...].prefix(while: \.isBlank).endIndex,
        let commentEnd = bytes.endOfComment(at: next)
      {
        end = commentEnd
      }
      // A comment that the next member follows on the same line belongs to that member.
      if item.comma != nil, bytes[end...].first(where: { !$0.isBlank })?.isEndOfLine != true { end = start }
      let beforeComma = bytes[valueEnd..<(item.comma ?? valueEnd)]
      container.members.append(
        Member(
          name: name, source: Source(bytes: bytes, node: item.value, value: value), lead: bytes[done..<item.start],
          label: bytes[item.start..<item.value.range.lowerBound],
          trail: (beforeComma.allSatisfy(\.isSpace) ? [] : Array(beforeComma)) + bytes[start..<end]))
      container.hasTrailingComma = item.comma != nil
      done = end
    }
    container.tail = bytes[done..<source.node.range.upperBound - 1]
    return container
  }
}
