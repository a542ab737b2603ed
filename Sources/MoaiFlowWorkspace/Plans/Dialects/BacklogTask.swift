import Foundation
import MoaiCRDT
import MoaiFlow

/// A Backlog.md file, which is one task. Its checkboxes are acceptance criteria.
enum BacklogTask {
  static func read(_ document: MarkdownDocument) throws(PlanError) -> PlanDocument? {
    guard let frontMatter = document.frontMatter, ["id", "title", "status"].allSatisfy(frontMatter.has),
      document.path.contains("backlog/") || ["assignee", "labels", "created_date"].contains(where: frontMatter.has)
    else { return nil }
    let yaml = try frontMatter.read()
    guard let id = yaml.fields["id"]?.stringValue, let title = yaml.fields["title"]?.stringValue, !title.isEmpty else {
      throw PlanError("line 1", "a Backlog.md task needs an id and a title")
    }
    let status = yaml.fields["status"]?.plainText ?? ""
    var item = PlanItem(
      place: "line 1", name: name(of: id), title: title, description: document.lines.text,
      state: try PlanItem.State(status: status, at: "line 1"))
    item.setPriority(TaskPriority(label: yaml.fields["priority"]?.plainText ?? ""))
    item.ticks = FrontMatter.edit(yaml.statusLines[["status"]], from: status, to: "Done")
    item.references = (yaml.fields["dependencies"]?.arrayValue ?? []).compactMap {
      reference(to: $0.plainText, from: document.path)
    }
    var plan = PlanDocument(dialect: .backlog, items: [item], title: item.name)
    plan.sections[0].text = yaml.fields.markdown(omitting: ["id", "title", "status"])
    return plan
  }

  private static func name(of id: String) -> String { PlanDocument.slug(id[...].isDigits ? "task-\(id)" : id) }

  /// Nil if the dependency's file says that it is finished.
  private static func reference(to id: String, from path: String) -> PlanItem.Reference? {
    let folder = PathName.folder(of: path)
    let names = path.isEmpty ? [] : (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
    var reference = PlanItem.Reference(text: name(of: id), place: "line 1")
    guard let file = names.sorted().first(where: { $0.lowercased().hasPrefix(id.lowercased() + " ") }) else {
      return reference
    }
    let lines = SmallFile.text(PathName.of(file, in: folder))?.split(whereSeparator: \.isNewline) ?? []
    let status = (try? FrontMatter(of: lines)?.read())?.fields["status"]?.plainText ?? ""
    reference.problem = "this task depends on \(quoted(file)), which is not done; import that file first"
    return [.done, .skipped].contains(PlanItem.State(status: status)) ? nil : reference
  }
}
