/// Keeps a large, rare value on the heap, so that the type that holds it stays cheap to copy.
package indirect enum Boxed<Value: Sendable & Hashable>: Sendable, Hashable {
  case value(Value)

  package var value: Value {
    switch self {
    case .value(let value): value
    }
  }
}
