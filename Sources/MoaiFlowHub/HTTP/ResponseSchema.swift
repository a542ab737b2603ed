import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// Describes a route's successful responses. Every test that calls a hub validates the responses against it.
struct ResponseSchema: Sendable {
  var statuses = [200]
  /// The fields of the JSON body. Nil if there is no JSON body.
  var fields: [JSONSchema.Field]?
  /// The statuses that have no body.
  var bareStatuses = [304]
  /// Other media types that the client can ask for.
  var types: [String] = []
  /// Whether the response has an `ETag`.
  var isTagged = false
  /// Whether a 201 response has a `Location`.
  var locates = false
  /// Whether the response can be a stream that resumes after `Last-Event-ID`.
  var isResumed = false

  var schema: StateValue { JSONSchema.open(fields ?? []) }

  /// The OpenAPI `responses` object, including errors.
  func responses(problem: StateValue) -> StateValue {
    var contents = WireFields()
    if let fields = fields { contents.add("application/json", ["schema": JSONSchema.open(fields)]) }
    for type in types { contents.add(UTF8String(type), ["schema": ["type": "string"]]) }
    var responses = WireFields()
    for status in statuses {
      let body = HTTPResponse.Status(code: status).reasonPhrase
      var contents = contents
      if status >= 400 { contents.add("application/problem+json", problem["application/problem+json"]) }
      var response = WireFields()
      response.add("description", text: body)
      var headers = WireFields()
      if isTagged { headers.add("ETag", ["schema": ["type": "string"]]) }
      if locates, status == 201 { headers.add("Location", ["schema": ["type": "string"]]) }
      if isTagged || locates && status == 201 { response.add("headers", headers.json) }
      if !bareStatuses.contains(status) { response.add("content", contents.json) }
      responses.add(UTF8String("\(status)"), response.json)
    }
    responses.add("default", ["description": "a problem", "content": problem])
    return responses.json
  }
}

extension ResponseSchema: ExpressibleByArrayLiteral {
  /// A plain JSON response with these fields.
  init(arrayLiteral fields: JSONSchema.Field...) { self.init(fields: fields) }
}

/// Fields that many routes share.
extension JSONSchema.Field {
  /// The agent on whose behalf a request is made. It defaults to the token's agent.
  static let author = text("agent_id")
  /// Where the next page begins.
  static let next = text("next").orNull.required
}
