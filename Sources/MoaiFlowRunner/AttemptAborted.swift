/// Thrown by a step that ends its attempt early.
struct AttemptAborted: Error {
  let outcome: AttemptOutcome
}
