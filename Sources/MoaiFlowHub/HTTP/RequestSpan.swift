import HTTPTypes
import Tracing

/// The trace span of a request, with the attributes of OpenTelemetry's HTTP conventions.
struct RequestSpan: Sendable {
  private struct HeaderExtractor: Extractor {
    func extract(key: String, from headers: HTTPFields) -> String? { HTTPField.Name(key).flatMap { headers[$0] } }
  }

  private let span: any Span

  /// Starts the span. Its parent comes from the request's trace headers.
  ///
  /// - Parameter route: the path's template. Nil if no route matches.
  init(_ head: RequestHead, route: String?) {
    var context = InstrumentationContext.current ?? .topLevel
    InstrumentationSystem.instrument.extract(head.headers, into: &context, using: HeaderExtractor())
    span = startSpan(route ?? "HTTP \(head.method.rawValue) route not found", context: context, ofKind: .server)
    span.updateAttributes { attributes in
      attributes["http.request.method"] = head.method.rawValue
      attributes["http.request.body.size"] = head.headers[.contentLength].flatMap { Int($0) }
      attributes["http.route"] = route
      attributes["url.path"] = head.path
      attributes["url.query"] = head.query
      attributes["user_agent.original"] = head.headers[.userAgent]
    }
  }

  /// Makes this the current span while a response is produced, and records that response's status.
  func record(_ respond: () async -> HubResponse) async -> HubResponse {
    let response = await InstrumentationContext.$current.withValue(span.context) { await respond() }
    span.attributes["http.response.status_code"] = response.status.code
    if response.status.kind == .serverError { span.setStatus(SpanStatus(code: .error)) }
    return response
  }

  func end() { span.end() }
}
