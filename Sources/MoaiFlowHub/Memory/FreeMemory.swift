import Foundation

/// Returns the process's free memory to the system.
///
/// glibc keeps a heap for each thread, and each heap stays as large as it has ever been. A hub's work moves between
/// threads, so its memory use would rise slowly for months although its data does not.
package enum FreeMemory {
  private static let interval = Duration.seconds(30)

  /// Does nothing with a C library that lacks `malloc_trim`.
  static func release() {
    guard let symbol = dlsym(dlopen(nil, RTLD_LAZY), "malloc_trim") else { return }
    _ = unsafeBitCast(symbol, to: (@convention(c) (Int) -> Int32).self)(0)
  }

  /// Runs until the task is cancelled.
  package static func releasePeriodically() async {
    while (try? await Task.sleep(for: interval)) != nil { release() }
  }
}
