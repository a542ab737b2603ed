import HTTPTypes

/// Finds the routes for a path. The router and the MCP tools both use this one matcher.
///
/// Matching ignores the method. If several templates fit, the one with a literal in the first differing segment wins,
/// so `tasks/claim` is never taken for the task `claim`. A parameter never matches an empty segment.
struct RouteTable: Sendable {
  /// The routes that share a path template.
  final class Resource: Sendable {
    let template: String
    let routes: [Route]
    /// For each segment, its bytes, which are empty for a parameter.
    fileprivate let literals: [[UInt8]]
    /// For each segment, the parameter's name, or an empty string for a literal.
    fileprivate let names: [String]
    /// One bit for each segment, which is set for a parameter. Of two templates that fit, the lower rank wins.
    fileprivate let rank: Int

    fileprivate init(_ template: String, _ routes: [Route]) {
      self.template = template
      self.routes = routes
      let segments = template.split(separator: "/")
      literals = segments.map { $0.hasPrefix("{") ? [] : Array($0.utf8) }
      names = segments.map { $0.hasPrefix("{") ? String($0.dropFirst().dropLast()) : "" }
      rank = literals.reduce(0) { 2 * $0 + ($1.isEmpty ? 1 : 0) }
    }

    /// The value of the `Allow` header.
    var methods: [HTTPRequest.Method] { routes.map(\.method) + (route(for: .get) == nil ? [] : [.head]) + [.options] }

    func route(for method: HTTPRequest.Method) -> Route? { routes.first { $0.method == method } }

    fileprivate func matches(_ segments: [Range<Int>], of path: UnsafeBufferPointer<UInt8>) -> Bool {
      // Most templates differ in their last segments.
      segments.indices.reversed().allSatisfy { index in
        let segment = segments[index]
        if literals[index].isEmpty { return !segment.isEmpty }
        return literals[index].count == segment.count && literals[index].elementsEqual(path[segment])
      }
    }
  }

  static let hub = RouteTable(Route.all)

  /// By number of segments, in order of precedence.
  private var resources: [[Resource]] = []

  init(_ routes: [Route]) {
    let all = Dictionary(grouping: routes, by: \.path).map { Resource($0.key, $0.value) }
    for resource in all.sorted(by: { $0.rank < $1.rank }) {
      while resources.count <= resource.literals.count { resources.append([]) }
      resources[resource.literals.count].append(resource)
    }
  }

  /// - Parameter path: percent-encoded, without the query.
  func match(_ path: String) -> (resource: Resource, parameters: PathParameters)? {
    // Every request is matched, and comparing bytes takes fewer instructions than comparing slices of a string.
    var text = path
    return text.withUTF8 { bytes in
      guard let segments = segments(of: bytes),
        let resource = resources[segments.count].first(where: { $0.matches(segments, of: bytes) })
      else { return nil }
      return (resource, PathParameters(names: resource.names, path: path, segments: segments))
    }
  }

  /// Returns nil if the path is not absolute, or has more segments than any template.
  private func segments(of path: UnsafeBufferPointer<UInt8>) -> [Range<Int>]? {
    guard path.first == UInt8(ascii: "/") else { return nil }
    var segments: [Range<Int>] = []
    segments.reserveCapacity(resources.count)
    var start = 1
    for end in 1..<path.count where path[end] == UInt8(ascii: "/") {
      guard segments.count < resources.count else { return nil }
      segments.append(start..<end)
      start = end + 1
    }
    if path.count > 1 { segments.append(start..<path.count) }
    return segments.count < resources.count ? segments : nil
  }
}

/// The percent-encoded segments of a path, by the names that its template gives them.
struct PathParameters: Sendable {
  fileprivate let names: [String]
  fileprivate let path: String
  /// Offsets into the path's UTF-8.
  fileprivate let segments: [Range<Int>]

  subscript(name: String) -> Substring? {
    guard let index = names.firstIndex(of: name) else { return nil }
    let bytes = path.utf8
    let start = bytes.index(bytes.startIndex, offsetBy: segments[index].lowerBound)
    let end = bytes.index(start, offsetBy: segments[index].count)
    return Substring(bytes[start..<end])
  }
}
