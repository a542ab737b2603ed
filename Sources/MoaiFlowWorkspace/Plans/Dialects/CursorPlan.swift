import MoaiCRDT
import MoaiFlow

/// A Cursor plan. The `todos` of its front matter are the tasks, and its body is their context.
enum CursorPlan {
  static func read(_ document: MarkdownDocument) throws(PlanError) -> PlanDocument? {
    guard let frontMatter = document.frontMatter, frontMatter.has("todos") else { return nil }
    let yaml = try frontMatter.read()
    guard let todos = yaml.fields["todos"]?.arrayValue, !todos.isEmpty else { return nil }
    var list = try TaskRecordList(todos, noun: "to-do")
    for (position, todo) in todos.enumerated() {
      list.items[position].ticks = FrontMatter.edit(
        yaml.statusLines[["todos", "\(position)", "status"]], from: todo["status"]?.plainText ?? "", to: "completed")
    }
    var plan = PlanDocument(
      dialect: .cursor, items: list.items, title: document.title ?? yaml.fields["name"]?.stringValue)
    if !list.hasDependencies { plan.impliedOrder = .sequence(todos.indices.map { .item($0) }) }
    plan.sections = document.sections.map { $0.context(Array(document.lines[$0.body]).text, in: document.sections) }
    plan.sections[0] = .init(
      .essential, text: yaml.fields.markdown(omitting: ["todos", "isProject"]) + "\n" + plan.sections[0].text)
    return plan
  }
}
