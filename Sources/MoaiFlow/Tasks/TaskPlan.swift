import MoaiCRDT

/// Several tasks that are added at once, all or none, and that may wait for each other.
///
/// ```swift
/// var plan = TaskPlan()
/// let parser = plan.add(TaskSpecification(payload: "the parser"))
/// plan.add(TaskSpecification(payload: "its tests"), after: [parser])
/// let ids = try await ann.tasks.add(plan)
/// ```
public struct TaskPlan: Sendable, Hashable {
  /// A task, and the places of those in the plan that must be completed before it.
  public struct Step: Sendable, Hashable {
    public var specification: TaskSpecification
    public var needs: [Int]
  }

  public private(set) var steps: [Step] = []

  public init() {}

  /// - Parameters:
  ///   - specification: the task to add.
  ///   - needs: places that earlier calls have returned.
  /// - Returns: the place of the task in the plan.
  @discardableResult
  public mutating func add(_ specification: TaskSpecification, after needs: [Int] = []) -> Int {
    steps.append(Step(specification: specification, needs: needs))
    return steps.count - 1
  }
}

// MARK: - Limits

extension TaskPlan {
  static let sizeRange = 1...TaskID.indexLimit

  /// Refuses what no plan may be, naming the field.
  func check() throws(SwarmError) {
    guard TaskPlan.sizeRange ~= steps.count else {
      throw .invalid(
        field: "/tasks", "must have 1 to \(TaskPlan.sizeRange.upperBound) elements, not \(steps.count)")
    }
    var names: Set<String> = []
    for (place, step) in steps.enumerated() {
      if let name = step.specification.name, !names.insert(name).inserted {
        throw .invalid(field: "/tasks/\(place)/name", "is also the name of another task of the plan")
      }
      do throws(SwarmError) { try step.specification.check() } catch {
        guard case .invalid(let field, let problem) = error else { throw error }
        throw .invalid(field: "/tasks/\(place)\(field)", problem)
      }
      let field = "/tasks/\(place)/depends_on"
      guard step.needs.allSatisfy({ steps.indices.contains($0) }) else {
        throw .invalid(field: field, "must name tasks of this plan")
      }
      let count = step.specification.dependencies.count + step.needs.count
      guard count <= TaskSpecification.dependencyLimit else {
        throw .invalid(field: field, "must name at most \(TaskSpecification.dependencyLimit) tasks, not \(count)")
      }
    }
    if let place = firstInCircle {
      throw .invalid(field: "/tasks/\(place)/depends_on", "the task depends on itself, directly or indirectly")
    }
  }

  /// A task that could never begin. O(tasks and what they need).
  private var firstInCircle: Int? {
    var waiting = steps.map { Set($0.needs).count }
    var followers = Array(repeating: [Int](), count: steps.count)
    for (place, step) in steps.enumerated() { for need in Set(step.needs) { followers[need].append(place) } }
    var free = steps.indices.filter { waiting[$0] == 0 }
    while let place = free.popLast() {
      for follower in followers[place] {
        waiting[follower] -= 1
        if waiting[follower] == 0 { free.append(follower) }
      }
    }
    return waiting.firstIndex { $0 > 0 }
  }

  /// The tasks as an entry makes them.
  func tasks(of epoch: Epoch, at revision: Revision) -> [(id: TaskID, specification: TaskSpecification)] {
    func id(_ place: Int) -> TaskID { TaskID(epoch: epoch, revision: revision, index: place) }
    return steps.enumerated().map { place, step in
      var specification = step.specification
      specification.dependencies += step.needs.map(id)
      return (id(place), specification)
    }
  }
}

// MARK: - Binary form

extension TaskPlan {
  func encode(into writer: inout ByteWriter) {
    writer.count(steps.count)
    for step in steps {
      step.specification.encode(into: &writer)
      writer.count(step.needs.count)
      for need in step.needs { writer.count(need) }
    }
  }

  init(from reader: inout ByteReader) throws(DecodingFailure) {
    for _ in 0..<(try reader.count("plan.tasks", bytesPerElement: 8, limit: TaskPlan.sizeRange.upperBound)) {
      let specification = try TaskSpecification(from: &reader)
      var needs: [Int] = []
      for _ in 0..<(try reader.count("plan.needs", bytesPerElement: 1, limit: TaskSpecification.dependencyLimit)) {
        needs.append(Int(clamping: try reader.varint("plan.need")))
      }
      add(specification, after: needs)
    }
  }
}
