import HTTPTypes

/// A dashboard session, which keeps the user's token in an HttpOnly cookie.
///
/// The cookie counts only together with the header ``mark``. A page from another origin can make a browser send the
/// cookie, but not that header, because ``CORSPolicy`` never allows it. The hub also ignores the cookie in requests
/// from the origins that the policy allows.
enum PageSession {
  static let cookie = "moai_session"
  static let mark: HTTPField.Name = {
    guard let name = HTTPField.Name("Moai-Page") else { preconditionFailure("a field may have this name") }
    return name
  }()

  /// What `Authorization` would say; nil: nobody has signed in, or it is not the page that asks.
  static func authorization(in headers: HTTPFields) -> String? {
    guard headers[mark] != nil else { return nil }
    for field in headers[values: .cookie] {
      for pair in field.split(separator: ";") {
        let parts = pair.split(separator: "=", maxSplits: 1)
        guard parts.count == 2, parts[0].trimmingPrefix(while: { $0 == " " }) == cookie else { continue }
        return "Bearer \(parts[1])"
      }
    }
    return nil
  }

  /// - Parameters:
  ///   - secret: nil: signs out.
  ///   - isEncrypted: whether the page came over HTTPS.
  static func setCookie(_ secret: String?, isEncrypted: Bool) -> String {
    let value = secret.map { "\(cookie)=\($0)" } ?? "\(cookie)=; Max-Age=0"
    return "\(value); Path=/; HttpOnly; SameSite=Strict\(isEncrypted ? "; Secure" : "")"
  }
}
