import HTTPTypes

/// Finds the routes for a path. The router, the fast path and the MCP tools all use this one matcher.
///
/// Matching ignores the method. If several templates fit, the one with a literal in the first differing segment wins,
/// so `tasks/claim` is never taken for the task `claim`. A parameter never matches an empty segment.
struct RouteTable: Sendable {
  /// The routes that share a path template.
  final class Resource: Sendable {
    let template: String
    let routes: [Route]
    /// For each segment, its text, or an empty string for a parameter.
    fileprivate let literals: [String]
    /// For each segment, the parameter's name, or an empty string for a literal.
    fileprivate let names: [String]

    fileprivate init(_ template: String, _ routes: [Route]) {
      (self.template, self.routes) = (template, routes)
      let segments = template.split(separator: "/")
      literals = segments.map { $0.hasPrefix("{") ? "" : String($0) }
      names = segments.map { $0.hasPrefix("{") ? String($0.dropFirst().dropLast()) : "" }
    }

    /// The value of the `Allow` header.
    var methods: [HTTPRequest.Method] { routes.map(\.method) + (route(for: .get) == nil ? [] : [.head]) + [.options] }

    func route(for method: HTTPRequest.Method) -> Route? { routes.first { $0.method == method } }

    fileprivate func matches(_ parts: [Substring.UTF8View]) -> Bool {
      // Most templates differ in their last segments.
      parts.indices.reversed().allSatisfy { index in
        let (literal, part) = (literals[index].utf8, parts[index])
        return literal.isEmpty ? !part.isEmpty : literal.count == part.count && literal.elementsEqual(part)
      }
    }
  }

  static let hub = RouteTable(Route.all)

  /// By number of segments, in order of precedence.
  private var resources: [[Resource]] = []

  init(_ routes: [Route]) {
    let all = Dictionary(grouping: routes, by: \.path).map { Resource($0.key, $0.value) }
    func rank(_ resource: Resource) -> [Int] { resource.literals.map { $0.isEmpty ? 1 : 0 } }
    for resource in all.sorted(by: { rank($0).lexicographicallyPrecedes(rank($1)) }) {
      while resources.count <= resource.literals.count { resources.append([]) }
      resources[resource.literals.count].append(resource)
    }
  }

  /// - Parameter path: percent-encoded, without the query.
  func match(_ path: String) -> (resource: Resource, parameters: PathParameters)? {
    var rest = path[...].utf8
    guard rest.popFirst() == UInt8(ascii: "/") else { return nil }
    var parts: [Substring.UTF8View] = []
    parts.reserveCapacity(resources.count)
    while let end = rest.firstIndex(of: UInt8(ascii: "/")) {
      guard parts.count < resources.count else { return nil }
      parts.append(rest[..<end])
      rest = rest[end...].dropFirst()
    }
    if !rest.isEmpty || !parts.isEmpty { parts.append(rest) }
    guard parts.count < resources.count, let resource = resources[parts.count].first(where: { $0.matches(parts) })
    else {
      return nil
    }
    return (resource, PathParameters(names: resource.names, parts: parts))
  }
}

/// The percent-encoded segments of a path, by the names that its template gives them.
struct PathParameters: Sendable {
  fileprivate let names: [String]
  fileprivate let parts: [Substring.UTF8View]

  subscript(name: String) -> Substring? { names.firstIndex(of: name).map { Substring(parts[$0]) } }
}
