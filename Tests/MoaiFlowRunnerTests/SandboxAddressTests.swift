import Foundation
import Testing

@testable import MoaiFlowRunner

/// These tests only parse addresses. They open no connection.
@Suite struct SandboxAddressTests {
  private func isPublic(_ text: String) throws -> Bool {
    var bytes = [UInt8](repeating: 0, count: text.contains(":") ? 16 : 4)
    let result = inet_pton(text.contains(":") ? AF_INET6 : AF_INET, text, &bytes)
    try #require(result == 1)
    return SocketAddress.isPublic(bytes)
  }

  @Test(
    "local and private addresses are not public, in any form",
    arguments: [
      "0.0.0.0", "127.8.0.1", "10.0.0.1", "172.31.0.1", "192.168.1.1", "169.254.0.1", "100.100.0.1", "224.0.0.1", "::",
      "::1", "fe80::1", "fd00::1", "ff02::1", "::ffff:127.0.0.1", "::10.0.0.1", "64:ff9b::10.0.0.1", "2002:7f00:1::",
    ])
  func refused(address: String) throws { #expect(try !isPublic(address)) }

  @Test(
    "other addresses are public",
    arguments: ["172.32.0.1", "100.128.0.1", "198.51.100.1", "2001:db8::1", "64:ff9b::198.51.100.1"])
  func allowed(address: String) throws { #expect(try isPublic(address)) }

  @Test("a name that only the user's proxy can resolve must have a public domain")
  func publicNames() {
    let names = ["wiki", "wiki.corp", "git.shop.internal", "printer.local.", "10.1", "example.com", "corp.example.org"]
    #expect(names.filter { Endpoint("\($0):443")?.hasPublicName == true } == ["example.com", "corp.example.org"])
  }

  @Test(
    "a registry's URL loses its credentials, and nothing else",
    arguments: [
      ("https://ann:p@ss/word@a.test/simple", "https://a.test/simple"),
      ("https://a.test,https://ann:key@b.test|direct", "https://a.test,https://b.test|direct"),
      ("shop=https://key@a.test https://ann:key@b.test", "shop=https://a.test https://b.test"),
      ("https://a.test/@shop/", "https://a.test/@shop/"), ("ann:key@a.test", "a.test"),
    ])
  func registries(value: String, passed: String) {
    #expect(AgentEnvironment.filter(["GOPROXY": value], for: .command, passing: []) == ["GOPROXY": passed])
    #expect(AgentEnvironment.filter(["GOPROXY": value], for: .command, passing: ["GO*"]) == ["GOPROXY": value])
  }

  @Test("an endpoint needs a plain host and a port")
  func endpoints() {
    #expect(["DB.local:5432", "[::1]:80"].map { Endpoint($0)?.description } == ["db.local:5432", "[::1]:80"])
    #expect(["db", ":80", "db:0", "db:70000", "a@db:80", "a b:80"].allSatisfy { Endpoint($0) == nil })
    #expect(Endpoint(url: "https://user@db/path") == Endpoint("db:443"))
  }
}
