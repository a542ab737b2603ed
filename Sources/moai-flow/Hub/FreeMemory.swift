import Foundation

/// Returns the process's free memory to the system.
///
/// glibc keeps a heap for each thread, and each heap stays as large as it has ever been. A hub's work moves between
/// threads, so its memory use would rise slowly for months although its data does not.
enum FreeMemory {
  private static let interval = Duration.seconds(30)

  /// Runs until the task is cancelled. It does nothing with a C library that lacks `malloc_trim`.
  static func releasePeriodically() async {
    guard let symbol = dlsym(dlopen(nil, RTLD_LAZY), "malloc_trim") else { return }
    let trim = unsafeBitCast(symbol, to: (@convention(c) (Int) -> Int32).self)
    while (try? await Task.sleep(for: interval)) != nil { _ = trim(0) }
  }
}
