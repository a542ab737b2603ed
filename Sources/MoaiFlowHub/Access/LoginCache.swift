import Crypto
import MoaiCRDT
import MoaiFlow
import Synchronization

/// Remembers verified tokens, so that only a token's first request pays for its signature.
final class LoginCache: Sendable {
  /// Holds two generations of 2 MiB of tokens. A token that has dropped out is verified again.
  private let verified = Mutex(GenerationalCache<[UInt8], Login>(generationCost: 2 << 20))

  /// - Parameter issuers: the current issuers. A token of a removed issuer is rejected, even if it is in the cache.
  func login(_ text: Substring, issuers: [TokenIssuer]) throws(Problem) -> Login {
    let bytes = Array(text.utf8)
    // A lookup by the token itself would compare secrets in variable time.
    let key = Array(SHA256.hash(data: bytes))
    if let known = verified.withLock({ $0[key] }), issuers.contains(known.issuer) { return known }
    let login: Login
    do { login = try Login.verify(try WebToken(bytes), issuers: issuers) } catch {
      throw .unauthorized("the signed token is invalid: \(error)")
    }
    _ = verified.withLock { $0.store(login, for: key, cost: bytes.count) }
    return login
  }
}
