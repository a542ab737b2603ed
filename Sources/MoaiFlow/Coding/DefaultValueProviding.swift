/// A type that can be read from a document that lacks some of its fields.
///
/// A missing field of a document takes its value from `initial`. That does not cover the items of a list, a set or a
/// dictionary, or an optional that starts as nil. To add a field to such a type, conform it to this protocol:
///
///     struct Message: DefaultValueProviding {
///       static let defaultValue = Message(id: "")
///       var id: String
///       var isPinned = false
///     }
public protocol DefaultValueProviding: Codable {
  /// The value that supplies the missing fields.
  static var defaultValue: Self { get }
}
