import HTTPTypes
import Testing

@testable import MoaiFlowHub

@Suite struct RouteTableTests {
  @Test("each route is found by its own template")
  func everyRoute() {
    for route in Route.all {
      let path = route.path.replacing(/\{\w+\}/, with: "x")
      #expect(RouteTable.hub.match(path)?.resource.route(for: route.method) === route, "\(route.path)")
    }
  }

  @Test("a literal wins over a parameter, but only if the rest of its template fits")
  func precedence() {
    let tasks = "/v1/swarms/s/tasks"
    #expect(RouteTable.hub.match(tasks + "/claim")?.resource.template == Route.swarm + "/tasks/claim")
    #expect(RouteTable.hub.match(tasks + "/claim/claim")?.parameters["task"] == "claim")
    #expect(RouteTable.hub.match("/v1/swarms/s/state/a%2Fb")?.parameters["state_key"] == "a%2Fb")
  }

  @Test(
    "a path with an empty or extra segment matches nothing",
    arguments: [
      "", "*", "//", "/healthz/", "/v1/swarms//tasks", "/v1/swarms/s/tasks/", String(repeating: "/a", count: 999),
    ])
  func noMatch(path: String) { #expect(RouteTable.hub.match(path) == nil) }
}
