import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// What an operation answers when all goes well. Every test that asks a hub holds its answers against this.
struct ResponseSchema: Sendable {
  var statuses = [200]
  /// Of the JSON; nil: there is none.
  var fields: [JSONSchema.Field]?
  /// Those that have no body.
  var bareStatuses = [304]
  /// Other types that the answer may have, by what was asked for.
  var types: [String] = []
  /// Whether it has an `ETag`.
  var isTagged = false
  /// Whether 201 says where the new thing is.
  var locates = false
  /// Whether it may be a stream that goes on after `Last-Event-ID`.
  var isResumed = false

  /// Of the JSON.
  var schema: StateValue { JSONSchema.open(fields ?? []) }

  /// The `responses` of an operation, problems included.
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
  /// An answer with these fields and nothing unusual.
  init(arrayLiteral fields: JSONSchema.Field...) { self.init(fields: fields) }
}

/// Fields that many operations have.
extension JSONSchema.Field {
  /// The agent for which a request speaks. Without the field it is the agent of the token.
  static let author = text("agent_id")
  /// Where the next page begins.
  static let next = text("next").orNull.required
}
