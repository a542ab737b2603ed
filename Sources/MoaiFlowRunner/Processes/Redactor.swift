import Foundation

/// Replaces known secrets in text that the runner stores.
///
/// A secret is the value of a variable with a name such as `API_KEY`, or the password in a URL. It is recognized only
/// where it appears unchanged.
package struct Redactor: Sendable {
  private static let replacement = Data("[redacted]".utf8)
  /// Shorter values, such as `true`, occur by chance.
  private static let shortestSecret = 8
  private static let nameParts = ["KEY", "TOKEN", "SECRET", "PASSW", "CREDENTIAL", "AUTH_HEADER", "COOKIE"]

  /// The longest come first, because one secret may contain another.
  package let secrets: [String]

  package init(secrets: [String]) {
    self.secrets = Set(secrets).filter { $0.utf8.count >= Redactor.shortestSecret }
      .sorted { ($0.utf8.count, $0) > ($1.utf8.count, $1) }
  }

  package init(environment: [String: String], secrets: [String] = []) {
    self.init(secrets: secrets + environment.flatMap { Redactor.secrets(named: $0.key, value: $0.value) })
  }

  /// The secrets in lines such as `NAME=value` or `"name": "value"`.
  package static func secrets(inFile text: String) -> [String] {
    text.split(whereSeparator: \.isNewline).flatMap { line -> [String] in
      guard let separator = line.firstIndex(where: { $0 == "=" || $0 == ":" }) else { return [] }
      // A comment may follow the value, or be a part of it.
      let rest = line[separator...].dropFirst()
      return ([rest] + rest.split(separator: " #").prefix(1)).flatMap { value in
        secrets(
          named: String(line[..<separator]), value: value.trimmingCharacters(in: CharacterSet(charactersIn: " \t\"',")))
      }
    }
  }

  private static func secrets(named name: String, value: String) -> [String] {
    // Output is redacted line by line, so each line of a private key counts.
    if nameParts.contains(where: name.uppercased().contains) {
      return value.split(whereSeparator: \.isNewline).map(String.init)
    }
    guard value.contains("@") else { return [] }
    return value.firstMatch(of: /:\/\/[^\/:@\s]*:([^\/@\s]+)@/).map { [String($0.1)] } ?? []
  }

  package func redact(_ text: String) -> String {
    secrets.isEmpty ? text : String(decoding: redact(Data(text.utf8)), as: UTF8.self)
  }

  func redact(_ bytes: Data) -> Data {
    secrets.reduce(bytes) { bytes, secret in
      let secret = Data(secret.utf8)
      var (result, start) = (Data(), bytes.startIndex)
      while let range = bytes.range(of: secret, in: start..<bytes.endIndex) {
        result += bytes[start..<range.lowerBound] + Redactor.replacement
        start = range.upperBound
      }
      return start == bytes.startIndex ? bytes : result + bytes[start...]
    }
  }
}
