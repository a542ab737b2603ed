import Foundation
import MoaiCRDT
package import MoaiFlow

/// What a running MCP server records about itself, as one line of its agent's lock file.
package struct ServerRecord: Sendable {
  package let agent: AgentID
  /// Whether the user chose the agent's name. Such an agent stays registered when its session ends.
  package let isNamed: Bool
  /// The client's name, shortened by ``ClientKind/agentPrefix(for:)``.
  package let clientName: String
  /// Whether the server knew its session when it started.
  let hasSession: Bool
  /// The ``Project/identity(of:)`` of its project, and the project's root in its working tree.
  package let project: String?
  let root: String?
  package let version: String
  /// The ``ProcessIdentity`` of the server, and of the process that started it.
  let server: String
  let parent: String?

  /// Describes this process.
  package init(agent: AgentID, isNamed: Bool, clientName: String?, hasSession: Bool, root: String?) {
    self.agent = agent
    self.isNamed = isNamed
    self.clientName = ClientKind.agentPrefix(for: clientName)
    self.hasSession = hasSession
    self.root = root
    project = root.map(Project.identity)
    version = Release.version
    server = ProcessIdentity(getpid())?.description ?? "\(getpid()).0"
    parent = ProcessIdentity(getppid())?.description
  }

  init?(_ json: StateValue) {
    guard let name = json["agent"]?.stringValue, let agent = try? AgentID(name),
      let server = json["server"]?.stringValue, let clientName = json["client_name"]?.stringValue,
      let version = json["version"]?.stringValue
    else { return nil }
    self.agent = agent
    self.server = server
    isNamed = json["named"] == true
    self.clientName = clientName
    hasSession = json["has_session"] == true
    project = json["project"]?.stringValue
    root = json["root"]?.stringValue
    self.version = version
    parent = json["client"]?.stringValue
  }

  var json: StateValue {
    var fields = WireFields()
    fields.add("agent", text: "\(agent)")
    fields.add("named", .bool(isNamed))
    fields.add("client_name", text: clientName)
    fields.add("has_session", .bool(hasSession))
    fields.add("project", project.map { StateValue($0) })
    fields.add("root", root.map { StateValue($0) })
    fields.add("version", text: version)
    fields.add("server", text: server)
    fields.add("client", parent.map { StateValue($0) })
    return fields.json
  }

  package var isRunning: Bool { ProcessIdentity.isRunning(server) }

  /// Whether the agent has a name such as `cursor-1`, which a later session may get again.
  var isNumbered: Bool { !isNamed && !hasSession }
}
