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

  /// Keeps the address space close to the memory in use, if `RLIMIT_DATA` or `RLIMIT_AS` limits it.
  ///
  /// Those limits also count unused stacks and the free parts of each heap. Call this before any other thread starts,
  /// because a thread keeps its heap.
  package static func adaptToResourceLimits() {
    #if canImport(Glibc)
      let isLimited = [RLIMIT_DATA, RLIMIT_AS].contains { resource in
        var limit = rlimit()
        return getrlimit(__rlimit_resource_t(resource.rawValue), &limit) == 0 && limit.rlim_cur != .max
      }
      guard isLimited else { return }
      let program = dlopen(nil, RTLD_LAZY)
      if let symbol = dlsym(program, "mallopt") {
        let setOption = unsafeBitCast(symbol, to: (@convention(c) (Int32, Int32) -> Int32).self)
        _ = setOption(-8, 1)  // M_ARENA_MAX
        // A fixed M_MMAP_THRESHOLD gives each large block its own mapping, so that it leaves no hole in the heap.
        _ = setOption(-3, 128 << 10)
      }
      guard let symbol = dlsym(program, "pthread_setattr_default_np") else { return }
      let attributes = UnsafeMutablePointer<pthread_attr_t>.allocate(capacity: 1)
      pthread_attr_init(attributes)
      defer {
        pthread_attr_destroy(attributes)
        attributes.deallocate()
      }
      // The default is 8 MiB. On macOS, the same code runs with 512 KiB.
      pthread_attr_setstacksize(attributes, 2 << 20)
      _ = unsafeBitCast(symbol, to: (@convention(c) (UnsafeRawPointer) -> Int32).self)(attributes)
    #endif
  }

  /// Runs until the task is cancelled.
  package static func releasePeriodically() async {
    while (try? await Task.sleep(for: interval)) != nil { release() }
  }
}
