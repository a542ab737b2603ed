struct WrongResult: Error, CustomStringConvertible {
  let description: String
}

/// Prints a result, or throws if it is not the expected one.
func check<Value: Equatable>(_ label: String, _ value: Value?, is expected: Value) throws {
  guard value == expected else {
    throw WrongResult(description: "\(label): expected \(expected), but got \(value.map { "\($0)" } ?? "nothing")")
  }
  print("   \(label): \(expected)")
}
