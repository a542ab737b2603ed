import MoaiCRDT
import MoaiFlow
import Testing

@testable import MoaiFlowHub

@Suite("the OpenAPI document by itself") struct OpenAPITests {
  /// Places of schemas that are no objects.
  private func bareSchemas(in json: StateValue, at place: String = "") -> [String] {
    (json.objectValue?.fields ?? []).flatMap { field -> [String] in
      let place = "\(place)/\(field.name)"
      let schemas: [(String, StateValue)] =
        switch field.name {
        case "properties": (field.value.objectValue?.fields ?? []).map { ("\(place)/\($0.name)", $0.value) }
        case "anyOf": (field.value.arrayValue ?? []).map { (place, $0) }
        case "schema", "items": [(place, field.value)]
        default: []
        }
      guard !schemas.isEmpty else { return bareSchemas(in: field.value, at: place) }
      return schemas.flatMap { $1.objectValue == nil ? [$0] : bareSchemas(in: $1, at: $0) }
    }
  }

  @Test("every schema is an object: programs that make clients of a document refuse true")
  func schemasAreObjects() {
    #expect(bareSchemas(in: OpenAPI.document) == [])
    #expect(bareSchemas(in: ["schema": ["properties": ["a": true, "b": ["items": true]]]]).count == 2)
  }

  @Test(
    "the document has the headers that an operation heeds",
    arguments: [
      ("put", "state/{state_key}", ["Idempotency-Key", "If-Match", "If-None-Match"]),
      ("get", "state/{state_key}", ["If-Match", "If-None-Match"]), ("get", "state", []),
      ("post", "batch", ["Idempotency-Key"]), ("post", "tasks", ["Idempotency-Key"]),
      ("get", "changes", ["Last-Event-ID"]), ("get", "agents/{agent}/events", ["Last-Event-ID"]),
      ("get", "agents/{agent}/presence", []),
    ])
  func headers(method: String, path: String, names: [String]) throws {
    let operation = OpenAPI.document["paths"]?["/v1/swarms/{swarm}/\(path)"]?[method]
    let parameters = try #require(operation?["parameters"]?.arrayValue)
    let expected = names + (method == "get" ? ["Moai-Cursor", "Moai-Consistency"] : ["Moai-Cursor"])
    #expect(parameters.filter { $0["in"] == "header" }.map { $0["name"] } == expected.map { StateValue($0) })
  }

  @Test("null, which takes a field of a task away, is in the schema of each")
  func taskChanges() throws {
    let operation = OpenAPI.document["paths"]?["/v1/swarms/{swarm}/tasks/{task}"]?["patch"]
    let schema = operation?["requestBody"]?["content"]?["application/json"]?["schema"]
    let properties = try #require(schema?["properties"]?.objectValue)
    for field in TaskSpecification.form.asked.map(\.name) {
      let property = properties[field]
      #expect(property == [:] || property?["anyOf"]?.arrayValue?.last == ["type": "null"], "\(field)")
    }
  }
}
