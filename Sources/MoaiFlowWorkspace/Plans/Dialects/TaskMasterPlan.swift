import MoaiCRDT
import MoaiFlow

/// Task Master's `tasks.json`. Tasks wait only for their dependencies, and subtasks are a part of the description.
enum TaskMasterPlan {
  static func read(_ json: StateValue, text: String, at path: String?) throws(PlanError) -> PlanDocument? {
    let tags = (json.objectValue?.fields ?? []).filter { $0.value["tasks"]?.arrayValue != nil }.map(\.name.string)
    let state = path.flatMap { SmallFile.json(PathName.of("../state.json", in: PathName.folder(of: $0))) }
    let used = tags.filter { json[$0]?["tasks"] != [] }
    let tag = tags.first { $0 == state?["currentTag"]?.stringValue } ?? used.first { $0 == "master" || used.count == 1 }
    guard tag != nil || used.isEmpty else {
      throw PlanError(nil, "the file has several tags, and none is current; choose one with 'task-master use-tag'")
    }
    let group = (tag ?? tags.first).flatMap { json[$0] } ?? json
    guard let tasks = group["tasks"]?.arrayValue, tasks.allSatisfy({ $0["id"] != nil }) else { return nil }
    var list = try TaskRecordList(tasks, noun: "task")
    list.addTicks(setting: "status", to: "\"done\"", inListAt: [tag, "tasks"].compactMap(\.self), of: text)
    var plan = PlanDocument(dialect: .taskMaster, items: list.items, title: tag ?? "master")
    plan.sections[0].text = group.markdown(omitting: ["tasks"])
    if let tag, used.count > 1 {
      plan.remarks = ["Only the current tag, \(quoted(tag)), was read. To change it, run 'task-master use-tag'."]
    }
    return plan
  }
}
