import MoaiCRDT
package import MoaiFlow

extension MCPServer {
  /// Rewrites the file arguments of a tool call to the names that the guard checks.
  ///
  /// - Parameter naming: nil if this server does not know the project's folder.
  package static func named(_ fields: StateObject, at place: JSONPointer, _ naming: Naming?) throws(WireError)
    -> StateObject
  {
    func names(_ file: StateValue, at place: JSONPointer, isPattern: Bool) throws(WireError) -> [StateValue] {
      guard let path = file.stringValue else { return [file] }
      guard let naming else { return [isPattern ? file : StateValue(String(path.trimmingPrefix("./")))] }
      do { return try naming(path, isPattern).map { StateValue($0) } } catch { throw WireError(place, "\(error)") }
    }
    var fields = fields
    if let file = fields["file"] {
      fields = fields.setting("file", to: try names(file, at: place.appending("file"), isPattern: false)[0])
    }
    for list in ["files", "tasks"] {
      guard let elements = fields[UTF8String(list)]?.arrayValue else { continue }
      var named: [StateValue] = []
      for (index, element) in elements.enumerated() {
        let place = place.appending(list).appending(index)
        // The request is refused for its length later, so do not spend time on its paths.
        if list == "files", elements.count > 1_000 {
          named.append(element)
        } else if case .object(let task) = element {
          named.append(.object(try MCPServer.named(task, at: place, naming)))
        } else {
          named += try names(element, at: place, isPattern: true)
        }
      }
      fields = fields.setting(UTF8String(list), to: .array(named))
    }
    return fields
  }
}
