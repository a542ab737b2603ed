import MoaiCRDT
import MoaiFlow

/// Ralph's `prd.json`. The stories that do not pass yet run in the order of their priority.
enum RalphStories {
  static func read(_ json: StateValue, text: String) throws(PlanError) -> PlanDocument? {
    let key = json.objectValue?.fields.first { field in
      ["userStories", "user_stories", "stories"].contains(field.name) || field.value.arrayValue?.first?["passes"] != nil
    }?.name.string
    guard let stories = (key.flatMap { json[$0] } ?? json).arrayValue, key != nil || stories.first?["passes"] != nil
    else { return nil }
    var list = try TaskRecordList(stories, noun: "story")
    list.addTicks(setting: "passes", to: "true", inListAt: [key].compactMap(\.self), of: text)
    var plan = PlanDocument(
      dialect: .ralph, items: list.items, title: (json["branchName"] ?? json["project"])?.stringValue)
    plan.sections[0].text = json.markdown(omitting: [key ?? "", "branchName"])
    guard !list.hasDependencies else { return plan }
    let ranks = stories.map { story -> Double in
      let text = story["priority"]?.plainText ?? ""
      return Double(text) ?? TaskPriority(label: text).flatMap(TaskPriority.allCases.firstIndex).map(Double.init)
        ?? .infinity
    }
    plan.impliedOrder = .sequence(stories.indices.sorted { ranks[$0] < ranks[$1] }.map { .item($0) })
    return plan
  }
}
