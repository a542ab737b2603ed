/// The error that `eventually` throws when its condition does not become true in time.
package struct ConditionTimeout: Error, CustomStringConvertible {
  let expectation: String
  let timeout: Duration
  let file: String
  let line: Int

  package var description: String { "\(file):\(line): timed out after \(timeout) waiting until \(expectation)" }
}

/// Polls `condition` in the caller's isolation until it returns true.
///
/// The first attempts only yield, so a condition that another task is about to satisfy costs no sleep. Later attempts
/// sleep for 1 to 20 ms of real time, so do not call this function on a ``SeededExecutor``.
///
/// - Parameters:
///   - expectation: Completes the phrase "waiting until" in the error message.
///   - timeout: How long to poll. The condition then gets 100 more attempts, each after a pass through the shared thread
///     pool, because a task can wait there behind other tests for longer than the timeout.
/// - Throws: `ConditionTimeout`, `CancellationError` if the task is cancelled, or the error that `condition` throws.
package func eventually(
  _ expectation: String = "the condition is true", timeout: Duration = .seconds(60),
  isolation: isolated (any Actor)? = #isolation, file: String = #fileID, line: Int = #line,
  _ condition: () async throws -> Bool
) async throws {
  let yieldingAttempts = 100
  let deadline = ContinuousClock.now + timeout
  var attempts = 0
  while ContinuousClock.now < deadline {
    if try await condition() { return }
    attempts += 1
    if attempts <= yieldingAttempts {
      await Task.yield()
    } else {
      try await Task.sleep(for: .milliseconds(min(attempts - yieldingAttempts, 20)))
    }
  }
  for _ in 0..<100 {
    // A yield would not reach the shared pool from a test that has its own executor.
    await Task.detached {}.value
    try await Task.sleep(for: .milliseconds(10))
    if try await condition() { return }
  }
  throw ConditionTimeout(expectation: expectation, timeout: timeout, file: file, line: line)
}
