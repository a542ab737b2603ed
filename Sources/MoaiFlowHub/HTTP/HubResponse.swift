import HTTPTypes
import MoaiFlow

/// The response of a route handler.
struct HubResponse: Sendable {
  enum Body: Sendable {
    case json(StateValue)
    case text(String, type: String)
    /// An event stream. It is written until it ends or the client disconnects.
    case stream(ResponseBody)
    /// A file, streamed as it is read.
    case file(ResponseBody, type: String)
    case none
  }

  var status: HTTPResponse.Status = .ok
  var headers: HTTPFields = [:]
  var body: Body
  /// The reservation for a large body.
  var memory: Outbox.Parcel?
  /// Whether the connection ends without reading the rest of the request.
  var closesConnection = false

  @inline(never)  // Keeps the caller's async frame small.
  static func json(_ value: StateValue, status: HTTPResponse.Status = .ok, entityTag: String? = nil) -> HubResponse {
    var response = HubResponse(status: status, body: .json(value))
    if let entityTag { response.headers.append(HTTPField(name: .eTag, value: entityTag)) }
    return response
  }
}

extension HubResponse {
  @inline(never)  // Keeps the caller's async frame small.
  init(_ problem: Problem) {
    var headers = problem.headers
    if let seconds = problem.retryAfter { headers[.retryAfter] = "\(seconds)" }
    if !problem.allow.isEmpty { headers[.allow] = problem.allow.map(\.rawValue).joined(separator: ", ") }
    if let challenge = problem.challenge { headers[.wwwAuthenticate] = challenge }
    let text = String(decoding: JSONWriter.bytes(problem.json, style: .spaced), as: UTF8.self) + "\n"
    self.init(
      status: problem.status, headers: headers, body: .text(text, type: "application/problem+json"),
      closesConnection: problem.closesConnection)
  }
}
