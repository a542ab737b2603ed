import MoaiFlow

extension TaskRecordList {
  /// Gives each item the edit that marks it as done in the file, without reformatting the file.
  ///
  /// - Parameters:
  ///   - field: the scalar field that the edit replaces. An item without it gets no edit.
  ///   - path: the names of the fields that lead to the list.
  mutating func addTicks(setting field: String, to literal: String, inListAt path: [String], of text: String) {
    let root = (try? JSONText(scanning: Array(text.utf8)))?.root
    let list = path.reduce(root) { node, name in node?.items.first { $0.name == name }?.value }
    for (position, record) in zip(items.indices, list?.items ?? []) {
      guard let value = record.value.items.first(where: { $0.name == field })?.value, case .scalar = value.content
      else { continue }
      items[position].ticks = [TextEdit(range: value.range, replacement: literal)]
    }
  }
}
