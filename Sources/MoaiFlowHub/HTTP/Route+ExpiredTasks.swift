import MoaiCRDT
import MoaiFlow

extension Route {
  static let expiryReportingTaskRoutes = (taskRoutes + stepRoutes + leaseRoutes).map { $0.reportingExpiry() }

  /// The same route, but its `unknown_task` errors say whether the task has expired.
  func reportingExpiry() -> Route {
    Route(
      method, path, summary, needs: permission, keys: keyRule, query: query, isConditional: isConditional,
      takes: self.takes, answers: self.answers
    ) { [handler] request, hub in
      do { return try await handler(request, hub) } catch {
        throw await Route.expiry(behind: error, request, hub) ?? error
      }
    }
  }

  @inline(never)  // Keeps the caller's async frame small.
  private static func expiry(behind error: any Error, _ request: HubRequest, _ hub: HubContext) async -> Problem? {
    var problem = Problem(any: error)
    guard problem.code == "unknown_task" else { return nil }
    let id = problem.members.first { $0.name == "task_id" }?.value.stringValue
    guard let reference = id ?? (try? request.segment("task")),
      let message = try? await hub.swarm(of: request).tasks.expiryMessage(for: reference)
    else { return nil }
    problem.detail = message
    problem.members.append(("expired", true))
    return problem
  }
}
