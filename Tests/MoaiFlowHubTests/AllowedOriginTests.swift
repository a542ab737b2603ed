import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowTesting
import Testing

import struct MoaiFlowHub.HubConfigurationError
import struct MoaiFlowHub.WebOrigin

@testable import struct MoaiFlowHub.PageSession
@testable import ProcessTestSupport

@Suite("web pages from allowed origins", .processes, .serialized)
struct AllowedOriginTests {
  private let page = "http://localhost:3000"
  private let ping = #"{"jsonrpc": "2.0", "id": 1, "method": "ping"}"#
  private let moai: MoaiFlowProcess

  init() throws {
    moai = MoaiFlowProcess(try TemporaryFolder())
  }

  private func createToken() throws -> String {
    let answer = try moai("token", "create", "--role", "admin")
    return try #require(answer.lines.first)
  }

  private func expectReadable(
    _ answer: HubAddress.Answer, status: Int, _ location: SourceLocation = #_sourceLocation
  ) {
    let headers = answer.headers
    #expect(answer.status == status, "\(answer.body)", sourceLocation: location)
    #expect(headers["access-control-allow-origin"] == page, sourceLocation: location)
    #expect(headers["access-control-expose-headers"]?.contains("Moai-Cursor") == true, sourceLocation: location)
    #expect(headers["vary"]?.hasSuffix("Origin") == true, sourceLocation: location)
    #expect(headers["access-control-allow-credentials"] == nil, sourceLocation: location)
  }

  @Test(
    "an origin is normalized to the form that browsers send",
    arguments: [
      ("HTTP://LocalHost:3000/", "http://localhost:3000"), ("https://app.example:443", "https://app.example"),
      ("http://app.example:80", "http://app.example"), ("http://app.example:443", "http://app.example:443"),
      ("http://[0:0:0:0:0:0:0:1]:3000", "http://[::1]:3000"), ("tauri://localhost", "tauri://localhost"),
    ] as [(String, String)])
  func normalization(text: String, expected: String) throws {
    #expect(try WebOrigin(text).description == expected)
  }

  @Test(
    "anything but a scheme, a host and a port is rejected",
    arguments: [
      "", "*", "null", "https://*.example", "localhost:3000", "file:///page.html", "http://", "http://a/page",
      "http://a?b", "http://ann@a", "http://a:", "http://a:0", "http://a:65536", "http://a:+1", "http://a b",
      "http://[::1", "http://[1.2.3.4]", "http://bücher.example",
    ])
  func invalidOrigins(text: String) {
    let error = #expect(throws: HubConfigurationError.self) { try WebOrigin(text) }
    #expect(error?.description.contains("such as http://localhost:3000") == true)
  }

  @Test("serve rejects a wildcard, and says what to pass")
  func wildcard() throws {
    try moai("serve", "--port", "0", "--allow-origin", "*").expectFailure(2, "name each origin")
  }

  @Test("an allowed origin can read responses and errors")
  func responses() throws {
    let hub = try HubProcess(moai, ["--allow-origin", "https://app.example", "--allow-origin", page + "/"])
    let origin = ["Origin": page]
    expectReadable(try hub("PUT", "state/k", #"{"agent_id": "ann", "value": 1}"#, headers: origin), status: 201)
    expectReadable(try hub("GET", "state/k", headers: origin), status: 200)
    expectReadable(try hub("GET", "state/absent", headers: origin), status: 404)
    expectReadable(try hub("GET", "/nowhere", headers: origin), status: 404)
    let withoutOrigin = try hub("GET", "state/k")
    #expect(withoutOrigin.headers["vary"] == "Origin")
    #expect(withoutOrigin.headers["access-control-allow-origin"] == nil)
  }

  @Test("an allowed origin can read an event stream")
  func stream() throws {
    let hub = try HubProcess(moai, ["--allow-origin", page])
    defer { withExtendedLifetime(hub) {} }
    let connection = try hub.address.ask("GET", "changes", headers: ["Origin": page, "Accept": "text/event-stream"])
    var bytes: [UInt8] = []
    while !String(decoding: bytes, as: UTF8.self).contains("\r\n\r\n") {
      let part = try connection.read()
      try #require(!part.isEmpty)
      bytes += part
    }
    let answer = try HubAddress.parse(bytes)
    expectReadable(answer, status: 200)
    #expect(answer.headers["vary"] == "Accept, Origin")
  }

  @Test("a hub without tokens still rejects other origins and other hosts")
  func otherOrigins() throws {
    let hub = try HubProcess(moai, ["--allow-origin", page])
    defer { withExtendedLifetime(hub) {} }
    for method in ["GET", "OPTIONS"] {
      for origin in ["http://localhost:3001", "https://localhost:3000", "null"] {
        let headers = ["Origin": origin, "Access-Control-Request-Method": "PUT"]
        let answer = try hub.address.send(method, "state", headers: headers)
        #expect(answer.code == "wrong_origin" && answer.body.contains("--allow-origin"))
        #expect(answer.headers["access-control-allow-origin"] == nil)
      }
      let headers = ["Origin": page, "Host": "other.example", "Access-Control-Request-Method": "PUT"]
      #expect(try hub.address.send(method, "state", headers: headers).code == "wrong_host")
    }
  }

  @Test("a preflight request needs no token")
  func preflight() throws {
    _ = try createToken()
    let hub = try HubProcess(moai, ["--allow-origin", page])
    defer { withExtendedLifetime(hub) {} }
    var headers = ["Origin": page, "Access-Control-Request-Method": "PUT"]
    let answer = try hub.address.send("OPTIONS", "state/k", headers: headers)
    expectReadable(answer, status: 204)
    #expect(answer.headers["access-control-allow-methods"]?.contains("PUT") == true)
    #expect(answer.headers["access-control-max-age"] == "600")
    #expect(answer.headers["access-control-allow-private-network"] == nil)
    let allowed = try #require(answer.headers["access-control-allow-headers"])
    for name in ["Authorization", "Content-Type", "Idempotency-Key", "Last-Event-ID", "Moai-Cursor", "If-Match"] {
      #expect(allowed.contains(name))
    }
    #expect(!allowed.contains("Moai-Page"))

    headers["Access-Control-Request-Private-Network"] = "true"
    let unknownPath = try hub.address.send("OPTIONS", "/nowhere", headers: headers)
    expectReadable(unknownPath, status: 204)
    #expect(unknownPath.headers["access-control-allow-private-network"] == "true")

    headers["Origin"] = "http://localhost:3001"
    let other = try hub.address.send("OPTIONS", "state/k", headers: headers)
    #expect(other.headers["access-control-allow-origin"] == nil)
  }

  @Test("an allowed origin needs a token, and cannot use the dashboard's cookie")
  func credentials() throws {
    let token = try createToken()
    let hub = try HubProcess(moai, ["--allow-origin", page])
    let bearer = ["Origin": page, "Authorization": "Bearer \(token)"]
    expectReadable(try hub("GET", "/v1/swarms", headers: bearer), status: 200)
    expectReadable(try hub("POST", "/mcp?agent_id=ann", ping, headers: bearer), status: 200)
    var cookie = try PageSession(token: token).headers
    cookie["Origin"] = page
    expectReadable(try hub("GET", "/v1/swarms", headers: cookie), status: 401)
    cookie["Origin"] = hub.url
    #expect(try hub("GET", "/v1/swarms", headers: cookie).status == 200)
  }
}
