import Foundation
import MoaiCRDT
import MoaiFlow
import NIOCore
import NIOHTTP1

/// What comes back for a request, whoever sent it: the hub itself, or something between.
///
/// Only what the hub says counts as its answer. A proxy whose hub restarts says 502 with a page of its own; a gateway that wants
/// a log-in says 200 with one; and one that has mistaken the way brings another service's JSON.
enum HubReply {
  case answer(HubSuccess)
  case problem(HubProblem)
  /// Something before the hub says that it is away, or that there is too much to do: it passes.
  case away(String, retryAfter: Duration?)
  /// It is no hub that answers. That does not pass by waiting.
  case stranger(SwarmError)

  private static let json = JSONParser(
    limits: JSONLimits(bytes: HubReply.answerBytes, depth: 160, elements: HubReply.answerValues))
  /// Bytes of an answer at most.
  static let answerBytes = 64 << 20
  /// JSON values of an answer at most: more than a page of 4 MiB, as much of an entry's rest and one value beyond can have, with two
  /// bytes for each.
  private static let answerValues = 5_000_000

  /// - Parameters:
  ///   - place: the address that is configured.
  ///   - call: what was asked for there.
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
      // Whoever went away in the middle of it is asked again.
      self = .away("the answer of \(place) is cut off: its \(body.readableBytes) bytes are not JSON", retryAfter: nil)
      return
    }
    self.init(
      foreign: head, String(decoding: body.readableBytesView.prefix(4_096), as: UTF8.self), at: place, call.target)
  }

  /// Of an answer that is not the hub's.
  init(foreign head: HubReplyHead, _ page: String, at place: String, _ target: String) {
    let said = "\(head.status)\(head.server.map { " (\($0))" } ?? "")"
    if 300..<400 ~= head.status, let location = head.location {
      self = .stranger(.invalid(field: "/hub", HubReply.redirect(from: place, to: location, target)))
    } else if HubReply.isPassing(head.status) {
      self = .away("\(place) answers \(said): the hub behind it is away", retryAfter: head.retryAfter)
    } else {
      let type = head.type.isEmpty ? "nothing" : head.type
      let title = HubReply.title(of: page).map { ", \"\($0)\"" } ?? ""
      self = .stranger(
        .invalid(field: "/hub", "the server at \(place) is not a hub: it answers \(said) with \(type)\(title)"))
    }
  }

  /// Of what gateways say themselves: too early, too much, or their server fails. 501, 505 and 511 (a network that wants a
  /// log-in) stay.
  private static func isPassing(_ status: Int) -> Bool {
    [408, 425, 429].contains(status) || status >= 500 && ![501, 505, 511].contains(status)
  }

  /// A redirect is not followed: the token would be lost on the way, and a POST would arrive as a GET.
  private static func redirect(from place: String, to location: String, _ target: String) -> String {
    let whole = URL(string: location, relativeTo: URL(string: place + target))?.absoluteString ?? location
    guard whole.hasSuffix(target) else { return "\(place) points to \(whole), which is not the address of a hub" }
    return "\(place) points to \(whole.dropLast(target.count)); use that as the hub's address"
  }

  /// What a page calls itself, in one line.
  private static func title(of page: String) -> String? {
    guard let start = page.range(of: "<title", options: .caseInsensitive),
      let open = page[start.upperBound...].firstIndex(of: ">"),
      let end = page.range(of: "</title", options: .caseInsensitive, range: open..<page.endIndex)
    else { return nil }
    let words = page[page.index(after: open)..<end.lowerBound].split(whereSeparator: \.isWhitespace)
    return words.isEmpty ? nil : String(words.joined(separator: " ").prefix(80)).harmless
  }
}

/// What a client heeds of an answer's head.
struct HubReplyHead {
  let status: Int
  /// Without parameters, in lower case.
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

  /// `Retry-After`: seconds, or a date (RFC 9110, section 10.2.3).
  ///
  /// - Parameter now: by the clock of who says so, which may not be ours.
  static func pause(_ field: String, now: Date) -> Duration? {
    let field = field.trimmingCharacters(in: .whitespaces)
    if !field.isEmpty, field.utf8.allSatisfy({ 0x30...0x39 ~= $0 }) {
      return .seconds(Int64(field).map { min($0, longestPause) } ?? longestPause)
    }
    return date(field).map { .seconds(min(max(0, $0.timeIntervalSince(now)), Double(longestPause))) }
  }

  /// Seconds in a year: nobody waits longer, and nothing overflows.
  private static let longestPause: Int64 = 31_536_000

  /// The three forms that a recipient has to know (section 5.6.7).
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
