import Foundation
import MoaiCRDT
import MoaiFlow
import Testing

@testable import ProcessTestSupport

@Suite("HTTP as its RFCs say", .processes, .serialized)
struct HubProtocolTests {
  let hub: HubProcess

  init() throws { hub = try HubProcess() }

  /// Sends bytes as they stand; returns what comes until the hub closes the connection.
  private func raw(_ text: String) throws -> String {
    let connection = try HubConnection(port: hub.port)
    try connection.send(text)
    return String(decoding: try connection.readToEnd(), as: UTF8.self)
  }

  private var host: String { "Host: 127.0.0.1:\(hub.port)\r\n" }

  // MARK: Conditions

  @Test("RFC 9110 section 13.1 If-Match takes lists and *, and reads heed it, too; a weak tag never matches")
  func matching() throws {
    let tag = try #require(try hub("PUT", "state/k", #"{"agent_id": "a", "value": 0}"#).headers["etag"])
    let other = "\"0123456789abcdef-1\""
    let cases: [(field: String, holds: Bool)] = [
      (tag, true), ("*", true), ("\(other), \(tag)", true), (" ,\t\(other)\t,, \(tag) ,", true), ("W/\(tag)", false),
      ("\(other), W/\(tag)", false), ("\"anything, with a comma\"", false), (other, false), ("\"\"", false),
    ]
    for (field, holds) in cases {
      for method in ["GET", "HEAD"] {
        let read = try hub(method, "state/k", headers: ["If-Match": field])
        #expect(read.status == (holds ? 200 : 412), "\(method) \(field)")
      }
    }
    for (field, holds) in cases {
      // Every write changes the tag.
      let now = try #require(try hub("GET", "state/k").headers["etag"])
      let field = field.replacing(tag, with: now)
      let body = #"{"agent_id": "a", "ops": [{"op": "assign", "value": "\#(now.dropFirst().dropLast())"}]}"#
      let written = try hub("POST", "state/k/ops", body, headers: ["If-Match": field])
      #expect(written.status == (holds ? 200 : 412), "\(field)")
      if !holds { #expect(try written.code == "condition_failed" && written.json()["current"]?.intValue ?? 0 > 0) }
    }
    #expect(try hub("PUT", "state/k", #"{"agent_id": "a", "value": 1}"#, headers: ["If-Match": "x"]).status == 400)
    #expect(try hub("PUT", "state/new", #"{"agent_id": "a", "value": 1}"#, headers: ["If-Match": "*"]).status == 412)
    for (method, path) in [("GET", "state/new"), ("DELETE", "state/new?agent_id=a")] {
      #expect(try hub(method, path, headers: ["If-Match": "*"]).status == 404, "as without a condition")
    }
    #expect(try hub("DELETE", "state/k?agent_id=a", headers: ["If-Match": "*"]).status == 200)
  }

  @Test("a write whose tag a proxy has changed is told so, and not to read the key again, which would not help")
  func changedTag() throws {
    let tag = try #require(try hub("PUT", "state/k", #"{"agent_id": "a", "value": 0}"#).headers["etag"])
    func write(if match: String) throws -> StateValue? {
      try hub("PUT", "state/k", #"{"agent_id": "a", "value": 1}"#, headers: ["If-Match": match]).json()["detail"]
    }
    // As nginx, and as Apache and Caddy do it.
    for changed in ["W/\(tag)", tag.replacing("-1\"", with: "-1-gzip\"")] {
      let detail = try #require(try write(if: changed)?.stringValue)
      #expect(detail.hasPrefix("If-Match must be exactly \(tag)") && detail.contains("if_revision"))
    }
    let older = try #require(try write(if: "W/\(tag.replacing("-1\"", with: "-0\""))")?.stringValue)
    #expect(older.hasSuffix("the key is at revision 1; read it and try again"))
  }

  @Test("RFC 9110 section 13.1.2 If-None-Match takes lists, compares weakly, and is heeded by writes")
  func noneMatching() throws {
    let tag = try #require(try hub("PUT", "state/k", #"{"agent_id": "a", "value": 0}"#).headers["etag"])
    for (field, status) in [
      (tag, 304), ("W/\(tag)", 304), ("*", 304), ("\"a\"\t,\tW/\(tag)", 304), ("\"a\", \"b\"", 200), ("unquoted", 200),
    ] {
      let answer = try hub("GET", "state/k", headers: ["If-None-Match": field])
      #expect(answer.status == status && answer.headers["etag"] == tag, "\(field)")
    }
    let body = #"{"agent_id": "a", "value": 1}"#
    #expect(try hub("PUT", "state/k", body, headers: ["If-None-Match": "\"a\", \(tag)"]).status == 412)
    #expect(try hub("PUT", "state/k", body, headers: ["If-None-Match": "\"a\", \"b\""]).status == 200)
    #expect(try hub("PUT", "state/k", body, headers: ["If-None-Match": "*"]).status == 412)
    #expect(try hub("PUT", "state/new", body, headers: ["If-None-Match": "*"]).status == 201)
  }

  @Test("§10.1 a write under * is done once however often it is sent, and whoever was overtaken is told")
  func presence() throws {
    let body = #"{"agent_id": "a", "ops": [{"op": "increment", "by": 1}]}"#
    try hub("POST", "state/n/ops", body)
    let headers = ["If-Match": "*", "Idempotency-Key": "once"]
    let first = try hub("POST", "state/n/ops", body, headers: headers)
    #expect(first.status == 200)
    try hub("POST", "state/n/ops", body)
    #expect(try hub("POST", "state/n/ops", body, headers: headers).json() == first.json())
    try hub.killAndRestart()
    #expect(try hub("POST", "state/n/ops", body, headers: headers).json() == first.json())
    #expect(try hub("GET", "state/n").json()["value"] == 3)
    let address = hub.address
    DispatchQueue.concurrentPerform(iterations: 8) { client in
      for _ in 0..<20 {
        let answer = try? address("POST", "state/n/ops", body, headers: ["If-Match": "*"])
        #expect([200, 503].contains(answer?.status), "client \(client)")
      }
    }
  }

  // MARK: What is wanted

  @Test("RFC 9110 §12 without Accept everything is taken, weights rank, and what is named exactly goes first")
  func accepting() throws {
    for (accept, streams) in [
      (nil, false), ("", false), ("*/*", false), ("application/json, text/event-stream;q=0.1", false),
      ("application/json;q=0.5,text/event-stream", true), ("application/json, text/event-stream", true),
      ("text/*", true), ("text/*;q=0.5, application/json", false), ("*/*;q=0.1 , TEXT/EVENT-STREAM\t; Q=0.2", true),
      ("text/event-stream;q=0, */*", false), ("text/html", false),
    ] as [(String?, Bool)] {
      var headers = ["Last-Event-ID": "yesterday"]
      headers["Accept"] = accept
      let answer = try hub("GET", "changes", headers: headers)
      #expect(answer.field == (streams ? "/Last-Event-ID" : nil), "\(accept ?? "none")")
    }
    for accept in [nil, "*/*", "text/*"] as [String?] {
      let line = accept.map { "Accept: \($0)\r\n" } ?? ""
      let connection = try HubConnection(port: hub.port)
      try connection.send("GET /v1/swarms/default/agents/b/events HTTP/1.1\r\n\(host)\(line)\r\n")
      #expect(try HubStream(connection).status == 200, "\(accept ?? "none")")
    }
    #expect(try hub("GET", "agents/b/events", headers: ["Accept": "application/json"]).status == 406)
  }

  // MARK: Methods

  @Test("RFC 9110 §9.3.2 HEAD answers as GET without a body, opens no stream, and is over when it is answered")
  func head() throws {
    try hub("PUT", "state/k", #"{"agent_id": "a", "value": "long enough"}"#)
    for path in [
      "/healthz", "/v1/swarms/default/state/k", "/v1/swarms/default/changes", "/openapi.json", "/v1/swarms/none",
    ] {
      let (get, head) = (try hub("GET", path), try hub("HEAD", path))
      #expect(head.status == get.status && head.body.isEmpty, "\(path)")
      for name in ["content-type", "content-length", "etag", "cache-control"] {
        #expect(head.headers[name] == get.headers[name], "\(path) \(name)")
      }
    }
    // On one connection, so that a byte too many would be taken for the next answer.
    let connection = try HubConnection(port: hub.port)
    for path in ["changes", "agents/ann/events", "state/k", "changes"] {
      try connection.send(
        "HEAD /v1/swarms/default/\(path) HTTP/1.1\r\n\(host)Accept: text/event-stream, application/json;q=0.5\r\n\r\n")
      var answer = ""
      while !answer.contains("\r\n\r\n") { answer += String(decoding: try connection.read(), as: UTF8.self) }
      #expect(answer.hasPrefix("HTTP/1.1 200 ") && answer.hasSuffix("\r\n\r\n"), "\(path): \(answer)")
    }
    // It is over a moment after its answer.
    let idle = #"http_server_active_requests{http_request_method="HEAD"} 0"#
    var metrics: [Substring] = []
    for _ in 0..<500 where !metrics.contains(idle[...]) {
      metrics = try hub("GET", "/metrics").body.split(separator: "\n")
    }
    #expect(metrics.contains(idle[...]), "\(metrics)")
    #expect(metrics.contains { $0.hasPrefix("hb_requests_total{") && $0.contains(#""HEAD""#) })
    #expect(metrics.contains("moai_flow_streams 0"))
  }

  @Test("every answer that is a problem is counted as an error, by its status")
  func errors() throws {
    for _ in 0..<3 { try hub("GET", "state/none") }
    try hub("GET", "state?at_least=9&wait_ms=1")
    let lines = try hub("GET", "/metrics").body.split(separator: "\n").filter {
      $0.hasPrefix("hb_request_errors_total{")
    }
    #expect(lines.contains { $0.contains(#"error_type="404""#) && $0.hasSuffix(" 3") }, "\(lines)")
    #expect(lines.contains { $0.contains(#"error_type="503""#) && $0.hasSuffix(" 1") }, "\(lines)")
  }

  @Test("RFC 9110 section 15.5.6 a path says which methods it has, to unknown ones and OPTIONS too")
  func methods() throws {
    try hub("PUT", "state/k", #"{"agent_id": "a", "value": 1}"#)
    for method in ["PROPFIND", "PATCH", "TRACE", "MOVE"] {
      let answer = try hub(method, "state/k")
      #expect(answer.status == 405 && answer.headers["allow"] == "GET, PUT, DELETE, HEAD, OPTIONS", "\(method)")
    }
    for path in ["tasks/claim", "tasks/plan"] {
      let answer = try hub("GET", path)
      #expect(answer.status == 405 && answer.headers["allow"] == "POST, OPTIONS", "\(path) is no task")
    }
    #expect(try hub("PROPFIND", "nothing/here").status == 404)
    #expect(try raw("FETCH / HTTP/1.1\r\n\(host)\r\n").hasPrefix("HTTP/1.1 501 "), "a method that nobody knows")
    let options = try hub("OPTIONS", "tasks")
    #expect(options.status == 204 && options.headers["allow"] == "GET, POST, HEAD, OPTIONS" && options.body.isEmpty)
    #expect(try raw("OPTIONS * HTTP/1.1\r\n\(host)Connection: close\r\n\r\n").hasPrefix("HTTP/1.1 204 "))
  }

  @Test("RFC 9110 §9.3.3 who makes something by POST is told where it is, seen from where he asked")
  func location() throws {
    for (path, body) in [
      ("tasks", #"{"agent_id": "a", "payload": 1}"#),
      ("state/a%2Fb%20%C3%BC/ops", #"{"agent_id": "a", "ops": [{"op": "add", "element": 1}]}"#),
      ("batch", #"{"agent_id": "a", "writes": [{"state_key": "x/y", "value": 1}]}"#),
    ] {
      let made = try hub("POST", path, body)
      let location = try #require(made.headers["location"], "\(path)")
      let base = URL(string: "http://hub/v1/swarms/default/\(path)")
      let place = try #require(URL(string: location, relativeTo: base)?.absoluteString.dropFirst("http://hub".count))
      #expect(try made.status == 201 && hub("GET", String(place)).status == 200, "\(path): \(place)")
    }
    let again = try hub("POST", "batch", #"{"agent_id": "a", "writes": [{"state_key": "x/y", "value": 2}]}"#)
    #expect(again.status == 200 && again.headers["location"] == nil)
  }

  // MARK: The wire

  @Test("RFC 9110 section 15.5.9 a body that stops arriving gets 408")
  func timeoutInRealTime() throws {
    // Longer than a short request is waited for where its bytes come in.
    let hub = try HubProcess(MoaiFlowProcess(try TemporaryFolder()), ["--idle-timeout-ms", "4000"])
    let connection = try HubConnection(port: hub.port)
    try connection.send("PUT /v1/swarms/default/state/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{")
    let answer = try HubAddress.parse(try connection.readToEnd())
    #expect(answer.status == 408 && answer.code == "request_timeout")
  }

  @Test("RFC 9112 §3.2 one Host, in any case; the target's own host wins; a page's Origin is held against it")
  func hosts() throws {
    let get = "GET /v1/swarms/default/state HTTP/1.1\r\nConnection: close\r\n"
    for (lines, status) in [
      ("Host: LocalHost:\(hub.port)\r\n", 200), ("", 400), ("Host: 127.0.0.1\r\nHost: evil.example\r\n", 400),
      ("Host: 127.0.0.1\r\nhost: 127.0.0.1\r\n", 400), ("Host: a b\r\n", 400), ("Host: evil.example\r\n", 403),
      ("Host: LocalHost:1\r\nOrigin: http://localhost:1\r\n", 200), ("Host: localhost\r\nOrigin: null\r\n", 403),
    ] {
      let answer = try raw("\(get)\(lines)\r\n")
      #expect(answer.hasPrefix("HTTP/1.1 \(status) "), "\(lines): \(answer)")
      #expect(answer.contains("\r\nDate: "), "\(lines)")
      if status == 400 { #expect(answer.contains(#""code": "malformed""#), "\(answer)") }
    }
    for (target, status) in [("http://127.0.0.1:\(hub.port)", 200), ("http://evil.example", 403)] {
      let answer = try raw("GET \(target)/v1/swarms/default/state HTTP/1.1\r\n\(host)Connection: close\r\n\r\n")
      #expect(answer.hasPrefix("HTTP/1.1 \(status) "), "\(target): \(answer)")
    }
  }

  @Test("RFC 9112 §6.1 an HTTP/1.0 client gets no chunks, no 100 Continue, and the end of the connection as the end")
  func oldClients() throws {
    let body = #"{"agent_id": "a", "value": 1}"#
    let put = try raw(
      "PUT /v1/swarms/default/state/k HTTP/1.0\r\nExpect: 100-continue\r\nContent-Type: application/json\r\n"
        + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)")
    #expect(put.hasPrefix("HTTP/1.0 201 ") && put.hasSuffix("}\n"), "\(put)")
    let stream = try HubConnection(port: hub.port)
    try stream.send("GET /v1/swarms/default/changes HTTP/1.0\r\nAccept: text/event-stream\r\n\r\n")
    var text = ""
    while !text.contains("event: change") { text += String(decoding: try stream.read(), as: UTF8.self) }
    let parts = text.components(separatedBy: "\r\n\r\n")
    #expect(!parts[0].lowercased().contains("transfer-encoding") && parts[1].hasPrefix("retry: "), "\(text)")
    #expect(hub.terminate() == 0)
    text += String(decoding: try stream.readToEnd(), as: UTF8.self)
    #expect(text.contains("event: end"))
  }

  @Test("RFC 9110 §5.6.3 tabs are white space, empty members count for nothing, a connection closes in any case")
  func whiteSpace() throws {
    let body = #"{"agent_id": "a", "value": 1}"#
    for type in ["application/json\t;charset=utf-8", "Application/JSON ; charset=\"utf-8\"", "\tapplication/json"] {
      #expect(try hub("PUT", "state/k", body, headers: ["Content-Type": type]).status < 300, "\(type)")
    }
    let form = try hub("PUT", "state/k", body, headers: ["Content-Type": "text/plain"])
    #expect(form.status == 415 && form.headers["accept"] == "application/json")
    let zipped = try hub("PUT", "state/k", body, headers: ["Content-Encoding": "gzip"])
    #expect(zipped.status == 415 && zipped.headers["accept-encoding"] == "identity")
    #expect(try raw("GET /healthz HTTP/1.1\r\n\(host)Connection: TE, Close\r\n\r\n").contains("\r\nConnection: close"))
  }

  @Test(
    "RFC 9112 section 9.6 a request behind Connection: close is not processed",
    arguments: ["HEAD /healthz", "GET /none"])
  func afterLastRequest(first: String) throws {
    let body = #"{"agent_id": "a", "value": 1}"#
    let write =
      "PUT /v1/swarms/default/state/late HTTP/1.1\r\n\(host)Content-Type: application/json\r\n"
      + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    _ = try raw("\(first) HTTP/1.1\r\n\(host)Connection: close\r\n\r\n" + write)
    // A later write is committed after any write that the hub had accepted.
    try hub("PUT", "state/other", body)
    #expect(try hub("GET", "state/late").status == 404)
  }

  @Test("a line that goes on in the next one is refused, or read as one", arguments: [" ", "\t"])
  func foldedLines(space: String) throws {
    let answer = try raw("GET /healthz HTTP/1.1\r\n\(host)X-Long: a\r\n\(space)b\r\nConnection: close\r\n\r\n")
    #expect(answer.hasPrefix("HTTP/1.1 400 ") || answer.hasPrefix("HTTP/1.1 200 "), "\(answer)")
  }

  @Test("an Idempotency-Key is a quoted string; without quotes it is the same key, as clients of old send it")
  func quotedKeys() throws {
    let body = #"{"agent_id": "a", "ops": [{"op": "increment", "by": 1}]}"#
    for key in ["k1", #""k1""#, #""k1";a=b"#, #""k1" "#] {
      #expect(try hub("POST", "state/n/ops", body, headers: ["Idempotency-Key": key]).status < 300, "\(key)")
    }
    #expect(try hub("GET", "state/n").json()["value"] == 1)
    #expect(try hub("POST", "state/n/ops", body, headers: ["Idempotency-Key": #""a\"b""#]).json()["value"] == 2)
    for key in [#""k1"#, #""k1"x"#, #""""#] {
      let refused = try hub("POST", "state/n/ops", body, headers: ["Idempotency-Key": key])
      #expect(refused.status == 422 && refused.field == "/Idempotency-Key", "\(key)")
    }
    let twice = try raw(
      "POST /v1/swarms/default/state/n/ops HTTP/1.1\r\n\(host)Content-Type: application/json\r\nConnection: close\r\n"
        + "Content-Length: \(body.utf8.count)\r\nIdempotency-Key: a\r\nIdempotency-Key: b\r\n\r\n\(body)")
    #expect(twice.hasPrefix("HTTP/1.1 422 "), "\(twice)")
    #expect(try hub("GET", "state/n").json()["value"] == 2)
  }
}
