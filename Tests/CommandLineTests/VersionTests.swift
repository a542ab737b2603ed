import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

/// One place says the version (`Release`), and everything that has one says the same.
@Suite("the version", .processes)
struct VersionTests {
  @Test("the command, also below another one")
  func command() throws {
    let moai = MoaiFlowProcess(try TemporaryFolder())
    for arguments in [["--version"], ["state", "--version"]] {
      let answer = try moai.run(arguments)
      answer.expectSuccess()
      #expect(answer.output == Release.version + "\n")
    }
  }

  @Test("a hub, its description, and its tools for language models")
  func hub() throws {
    let folder = try TemporaryFolder()
    let hub = try HubProcess(MoaiFlowProcess(folder))
    let version = StateValue(Release.version)
    #expect(try hub("GET", "/healthz").json()["version"] == version)
    #expect(try hub("GET", "/openapi.json").json()["info"]?["version"] == version)
    let greeting = """
      {"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": \
      {"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}}
      """
    let headers = ["Accept": "application/json, text/event-stream"]
    let answer = try hub("POST", "/mcp?agent_id=ann", greeting, headers: headers)
    #expect(answer.body.contains(#""version":"\#(Release.version)""#), "\(answer.body)")
  }

  @Test("Tools/version and the Python and TypeScript clients have the same version")
  func packages() throws {
    #expect(try Checkout.output(of: "Tools/version") == Release.version + "\n")
    let client = try Checkout.output(of: "cat", "clients/python/src/moaiflow/_core/release.py")
    #expect(
      client.contains("\n__version__ = \"\(Release.version)\"\n"),
      "'Tools/version \(Release.version)' writes it there")
    let package = try Checkout.output(of: "cat", "clients/typescript/package.json")
    #expect(package.contains(#""version": "\#(Release.version)""#))
  }
}
