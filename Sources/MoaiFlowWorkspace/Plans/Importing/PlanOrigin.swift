import MoaiCRDT
import MoaiFlow

/// The source of a plan's text.
package enum PlanOrigin: Sendable {
  /// The path is relative to the project if the file is inside it.
  case file(String)
  /// A piped Markdown plan that has a title.
  case namedText
  /// A piped list, which can omit tasks that are still wanted.
  case selection

  var path: String? { if case .file(let path) = self { path } else { nil } }

  /// Marks the tasks that a later import of the same source may cancel. Empty for a selection.
  var digest: String { if case .selection = self { "" } else { PlanIndex.digest(path ?? "-") } }
}

extension PlanDocument {
  /// - Parameter names: the final name of each item.
  func context(from origin: PlanOrigin, names: [String]) -> PlanContext {
    var kept: [PlanContext.Section] = []
    var positions: [Int: Int] = [:]
    let open = items.indices.filter { items[$0].isOpen }
    let withText = sections.indices.filter { !sections[$0].text.isEmpty }.prefix(PlanDocument.taskLimit)
    let needed = Set(
      ([0] + withText + open.map { items[$0].section }).flatMap { sequence(first: $0) { sections[$0].parent } })
    for position in needed.sorted() {
      positions[position] = kept.count
      kept.append(sections[position])
      kept[kept.count - 1].parent = sections[position].parent.flatMap { positions[$0] }
    }
    var parents: [Int: Int] = [:]
    var places: [String: Int] = [:]
    for position in open {
      var place = positions[items[position].section]
      for parent in sequence(first: position, next: { items[$0].parent }).prefix(MarkdownPlan.depthLimit).dropFirst()
        .reversed()
      {
        if parents[parent] == nil {
          let text = items[parent].fields["payload"]?.plainText ?? ""
          parents[parent] = kept.count
          kept.append(
            .init(.task, heading: items[parent].title, text: text == items[parent].title ? "" : text, parent: place))
        }
        place = parents[parent]
      }
      places[names[position]] = place
    }
    return PlanContext(path: origin.path, sections: kept, places: places)
  }
}
