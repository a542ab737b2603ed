import MoaiFlow
import Synchronization
import Testing

@testable import MoaiFlowHub
@testable import ProcessTestSupport

@Suite struct CredentialsTests {
  /// One note, in an engine that refuses large ones.
  private final class Notes: SharedNotes {
    let stored = Mutex<SharedNote?>(nil)
    let limit = Mutex(10_000)

    var noteByteLimit: Int { limit.withLock { $0 } }

    func note(_ name: String) -> SharedNote? { stored.withLock { $0 } }

    func replaceNote(_ name: String, at version: UInt64, by bytes: [UInt8]) throws(JournalError) -> Bool {
      guard bytes.count <= noteByteLimit else { throw .failed("too large") }
      stored.withLock { $0 = SharedNote(version: version + 1, bytes: bytes) }
      return true
    }
  }

  private static let key = "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE="

  private let folder: TemporaryFolder
  private let notes = Notes()
  private var first: TokenFile { TokenFile(path: folder.path + "/first.json") }
  private var second: TokenFile { TokenFile(path: folder.path + "/second.json") }

  init() throws { folder = try TemporaryFolder() }

  private func synchronise() async throws {
    for file in [first, second, first] { try await SharedTokens(file, notes).synchronise() }
  }

  @Test func tokensThatDoNotFitStayValidAtTheirHubAndBlockNoRevocationOrIssuer() async throws {
    for _ in 0..<60 { _ = try first.create(TokenGrant(role: .observer, lifetime: 1_000), now: 0) }
    let admin = try first.create(TokenGrant(role: .admin), now: 0).token
    try await synchronise()
    #expect(try first.read()?.count == 61)
    #expect(try second.revoke(admin.id))
    let issuer = try second.trust(TokenIssuer(publicKeyPEM: Self.key, audience: "hub"))
    try await synchronise()
    #expect(try first.read()?.count == 60)
    #expect(try first.issuers() == [issuer])

    notes.limit.withLock { $0 = 100_000 }
    try await synchronise()
    #expect(try second.read()?.count == 60)
  }

  @Test func aRevocationOutlastsANoteThatCannotBeWritten() async throws {
    let token = try first.create(TokenGrant(role: .admin), now: 0).token
    try await synchronise()
    notes.limit.withLock { $0 = 1 }
    #expect(try first.revoke(token.id))
    try await synchronise()
    #expect(try first.read() == [])
    notes.limit.withLock { $0 = 10_000 }
    try await synchronise()
    #expect(try second.read() == [])
  }

  @Test func onlyValidTokensTakeRoom() throws {
    let grant = try TokenGrant(role: .observer, lifetime: 1_000)
    #expect(throws: HubFileError.self) {
      for _ in 0..<20 { _ = try first.create(grant, now: 0, noteByteLimit: 10_000) }
    }
    let token = try first.create(grant, now: 1_000, noteByteLimit: 10_000).token
    #expect(try first.read() == [token])
  }

  @Test func idleCallersLeaveTheTableOfRates() {
    var rates = RequestRates()
    for now: Int64 in 0..<10_000 { _ = rates.take(from: .signed(.default, subject: "\(now)"), perSecond: 1, now: now) }
    #expect(rates.count <= 2_000)
    let wait = rates.take(from: .signed(.default, subject: "9999"), perSecond: 1, now: 10_000)
    #expect(wait == 1)
  }
}
