import MoaiCRDT

extension TaskPlan.Step {
  /// `needs`: places in the plan.
  var json: StateValue {
    var fields = TaskSpecification.form.fields(of: specification)
    if !needs.isEmpty { fields.add("needs", .array(needs.map { .int(Int64($0)) })) }
    return fields.json
  }
}

extension TaskPlan {
  /// What a request says of each task: as of one alone, and a name of its own, by which others of the plan may name it in `depends_on`.
  package static let asked: [JSONSchema.Field] = TaskSpecification.form.asked

  /// Reads the tasks of a request.
  ///
  /// - Returns: also their names, in the order of the plan; nil where one has none.
  package static func read(
    _ elements: [(value: StateValue, place: JSONPointer)]
  ) throws(WireError) -> (plan: TaskPlan, names: [String?]) {
    let allowed = Set(asked.map { UTF8String($0.name) })
    var tasks: [(fields: WireObject, name: String?)] = []
    var places: [UTF8String: Int] = [:]
    for (value, place) in elements {
      let fields = try WireObject(value, at: place, allowing: allowed)
      let name = try fields.optional("name").map { json throws(WireError) in
        try WireObject.text(json, place.appending("name"))
      }
      if let name, places.updateValue(tasks.count, forKey: name) != nil {
        throw WireError(place.appending("name"), "is also the name of another task of the plan")
      }
      tasks.append((fields, name?.string))
    }
    var plan = TaskPlan()
    for (fields, name) in tasks {
      var others: [StateValue] = []
      var needs: [Int] = []
      for (value, place) in try fields.elements("depends_on", atMost: ListLimit.names) ?? [] {
        let text = try WireObject.text(value, place)
        if let need = places[text] {
          needs.append(need)
        } else if TaskID(text.string) != nil {
          others.append(value)
        } else {
          throw WireError(
            place, "must be the name of a task of this plan, or the ID, number or name of an existing task")
        }
      }
      var object = fields.object.setting("depends_on", to: .array(others))
      // A name such as "1" is valid within the request, but cannot be stored.
      if name.map(TaskSpecification.isValidName) != true { object = object.removing("name") }
      plan.add(try TaskSpecification.form.read(WireObject(trusted: object, at: fields.place)), after: needs)
    }
    return (plan, tasks.map(\.name))
  }
}
