#if THREAD_SANITIZER
  // Exported, so that files which do not import it find the members.
  @_exported public import MoaiFlow

  typealias Mutex = MoaiFlow.Mutex
#endif
