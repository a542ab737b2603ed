import Foundation
import MoaiCRDT
import MoaiFlow
import NIOCore
import NIOHTTP1

/// A response, classified by whether it came from the hub or from an intermediary.
///
/// The status alone does not tell. A proxy sends its own 502 page while the hub restarts, a login gateway sends a page
/// with 200, and a misconfigured proxy sends another service's JSON.
enum HubReply {
  case answer(HubSuccess)
  case problem(HubProblem)
  /// A transient failure: a proxy reports that the hub is down or overloaded, or the response was truncated.
  case away(String, retryAfter: Duration?)
  /// The server is not a hub. Retrying does not help.
  case stranger(SwarmError)

  private static let json = JSONParser(
    limits: JSONLimits(bytes: HubReply.answerBytes, depth: 160, elements: HubReply.answerValues))
  /// The maximum size of a response.
  static let answerBytes = 64 << 20
  /// The maximum number of JSON values in a response. At two bytes per value, it covers a 4 MiB page, as much again for
  /// the rest of an entry, and two of the largest values.
  private static let answerValues = 13_000_000

  /// - Parameter place: the configured address to which `call` was sent.
  init(_ head: HubReplyHead, _ body: ByteBuffer, at place: String, _ call: HubCall) {
    let parsed = head.isJSON ? try? body.withUnsafeReadableBytes { try HubReply.json.parse($0) } : nil
    if let parsed, let fields = try? WireObject(answer: parsed) {
      if 200..<300 ~= head.status, call.marks.allSatisfy({ fields.object[$0] != nil }) {
        self = .answer(HubSuccess(status: head.status, fields: fields, place: place))
        return
      }
      if head.status >= 400, fields.optional("code")?.stringValue != nil {
        self = .problem(HubProblem(status: head.status, fields, retryAfter: head.retryAfter))
        return
      }
    }
    if parsed == nil, head.isJSON, 200..<300 ~= head.status {
      // The server disconnected in the middle of the body, so retry.
      self = .away(
        "the response from \(place) is truncated: its \(body.readableBytes) bytes are not JSON", retryAfter: nil)
      return
    }
    self.init(
      foreign: head, String(decoding: body.readableBytesView.prefix(4_096), as: UTF8.self), at: place, call.target)
  }

  /// Classifies a response that did not come from a hub.
  init(foreign head: HubReplyHead, _ page: String, at place: String, _ target: String) {
    let said = "\(head.status)\(head.server.map { " (\($0))" } ?? "")"
    if 300..<400 ~= head.status, let location = head.location {
      self = .stranger(.invalid(field: "/hub", HubReply.redirect(from: place, to: location, target)))
    } else if HubReply.isPassing(head.status) {
      self = .away(
        "\(place) responded with \(said): the hub behind this proxy is unavailable", retryAfter: head.retryAfter)
    } else {
      let type = head.type.isEmpty ? "no content type" : head.type
      let title = HubReply.title(of: page).map { ", \"\($0)\"" } ?? ""
      self = .stranger(
        .invalid(field: "/hub", "the server at \(place) is not a hub: it returned \(said) with \(type)\(title)"))
    }
  }

  /// Whether a gateway's status is transient: a timeout, too early, too many requests or a server error. 501, 505 and
  /// 511 (a captive portal) are permanent.
  private static func isPassing(_ status: Int) -> Bool {
    [408, 425, 429].contains(status) || status >= 500 && ![501, 505, 511].contains(status)
  }

  /// Redirects are not followed, because the token would be dropped and a POST would become a GET.
  private static func redirect(from place: String, to location: String, _ target: String) -> String {
    let whole = URL(string: location, relativeTo: URL(string: place + target))?.absoluteString ?? location
    guard whole.hasSuffix(target) else { return "\(place) redirects to \(whole), which is not the address of a hub" }
    return "\(place) redirects to \(whole.dropLast(target.count)); use that as the hub's address"
  }

  /// An HTML page's title, on one line.
  private static func title(of page: String) -> String? {
    guard let start = page.range(of: "<title", options: .caseInsensitive),
      let open = page[start.upperBound...].firstIndex(of: ">"),
      let end = page.range(of: "</title", options: .caseInsensitive, range: open..<page.endIndex)
    else { return nil }
    let words = page[page.index(after: open)..<end.lowerBound].split(whereSeparator: \.isWhitespace)
    return words.isEmpty ? nil : String(words.joined(separator: " ").prefix(80)).harmless
  }
}

/// The parts of a response head that the client uses.
struct HubReplyHead {
  let status: Int
  /// The media type in lower case, without parameters.
  let type: String
  let location: String?
  let server: String?
  let retryAfter: Duration?

  init(status: Int, headers: HTTPHeaders) {
    self.status = status
    type =
      headers.first(name: "Content-Type")?.prefix { $0 != ";" }.trimmingCharacters(in: .whitespaces).lowercased() ?? ""
    location = headers.first(name: "Location")?.harmless
    server = headers.first(name: "Server").map { String($0.prefix(40)).harmless }
    retryAfter = headers.first(name: "Retry-After").flatMap {
      HubReplyHead.pause($0, now: headers.first(name: "Date").flatMap(HubReplyHead.date) ?? Date.now)
    }
  }

  var isJSON: Bool { type == "application/json" || type == "application/problem+json" }

  /// Parses `Retry-After`, which is seconds or a date (RFC 9110, section 10.2.3).
  ///
  /// - Parameter now: the server's time, which may differ from the client's.
  static func pause(_ field: String, now: Date) -> Duration? {
    let field = field.trimmingCharacters(in: .whitespaces)
    if !field.isEmpty, field.utf8.allSatisfy({ 0x30...0x39 ~= $0 }) {
      return .seconds(Int64(field).map { min($0, longestPause) } ?? longestPause)
    }
    return date(field).map { .seconds(min(max(0, $0.timeIntervalSince(now)), Double(longestPause))) }
  }

  /// One year in seconds. The cap prevents overflow.
  private static let longestPause: Int64 = 31_536_000

  /// Parses the three date formats that a recipient must accept (section 5.6.7).
  private static func date(_ text: String) -> Date? {
    let formatter = DateFormatter()
    formatter.locale = Locale(identifier: "en_US_POSIX")
    formatter.timeZone = TimeZone(secondsFromGMT: 0)
    for format in ["EEE, dd MMM yyyy HH:mm:ss 'GMT'", "EEEE, dd-MMM-yy HH:mm:ss 'GMT'", "EEE MMM d HH:mm:ss yyyy"] {
      formatter.dateFormat = format
      if let date = formatter.date(from: text) { return date }
    }
    return nil
  }
}
