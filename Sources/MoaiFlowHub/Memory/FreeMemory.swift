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

  /// Makes all later threads allocate from one heap.
  ///
  /// A resource limit counts the free parts of each heap, although other threads cannot use them.
  static func shareOneHeap() {
    guard let symbol = dlsym(dlopen(nil, RTLD_LAZY), "mallopt") else { return }
    let arenaLimit: Int32 = -8  // M_ARENA_MAX
    _ = unsafeBitCast(symbol, to: (@convention(c) (Int32, Int32) -> Int32).self)(arenaLimit, 1)
  }

  /// Runs until the task is cancelled.
  package static func releasePeriodically() async {
    while (try? await Task.sleep(for: interval)) != nil { release() }
  }
}
