import Foundation

/// The standard streams of a child that is about to start, and the `posix_spawn` call that hands them over.
struct ChildStreams {
  #if canImport(Darwin)
    private static let newSessionFlag: Int32 = 0x0400
  #else
    /// `POSIX_SPAWN_SETSID`, which glibc hides from Swift.
    private static let newSessionFlag: Int32 = 0x80
  #endif

  /// Descriptors of this process, by the number that they get in the child.
  private var childEnds: [CInt: CInt] = [:]
  /// The parent's end of the child's standard output. The caller closes it.
  private(set) var capturedOutput: CInt?

  mutating func open(_ options: ChildProcess.Options, for name: String) throws(WorkspaceError) {
    try openInput(options, for: name)
    try open(options.output, as: STDOUT_FILENO, for: name)
    try open(options.errors, as: STDERR_FILENO, for: name)
    for (number, descriptor) in options.descriptors {
      // The original may have a number that another descriptor takes in the child.
      let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 10)
      guard copy >= 0 else { throw WorkspaceError("cannot run \(name)", code: errno) }
      if let replaced = childEnds.updateValue(copy, forKey: number) { close(replaced) }
    }
  }

  private mutating func openInput(_ options: ChildProcess.Options, for name: String) throws(WorkspaceError) {
    if let path = options.inputFile {
      let descriptor = Foundation.open(path, O_RDONLY | O_CLOEXEC)
      guard descriptor >= 0 else { throw WorkspaceError("cannot read \(path)", code: errno) }
      childEnds[STDIN_FILENO] = descriptor
      return
    }
    let input = try ChildStreams.makePipe(for: name)
    childEnds[STDIN_FILENO] = input.read
    let written = write(input.write, options.input, options.input.count)
    close(input.write)
    guard written == options.input.count else { throw WorkspaceError("cannot pass input to \(name)", code: errno) }
  }

  private mutating func open(_ output: ChildProcess.Output, as number: CInt, for name: String) throws(WorkspaceError) {
    let path: String
    switch output {
    case .inherited: return
    case .captured where number == STDERR_FILENO:
      guard capturedOutput != nil, let pipe = childEnds[STDOUT_FILENO] else {
        preconditionFailure("standard error can be captured only together with standard output")
      }
      childEnds[number] = fcntl(pipe, F_DUPFD_CLOEXEC, 3)
      return
    case .captured:
      let pipe = try ChildStreams.makePipe(for: name)
      (capturedOutput, childEnds[number]) = (pipe.read, pipe.write)
      return
    case .discarded: path = "/dev/null"
    case .appended(let file): path = file
    }
    let descriptor = Foundation.open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw WorkspaceError("cannot write \(path)", code: errno) }
    childEnds[number] = descriptor
  }

  func closeChildEnds() {
    for descriptor in childEnds.values { close(descriptor) }
  }

  func spawn(_ program: String, _ command: [String], _ options: ChildProcess.Options) throws(WorkspaceError) -> pid_t {
    #if canImport(Darwin)
      var (actions, attributes): (posix_spawn_file_actions_t?, posix_spawnattr_t?) = (nil, nil)
    #else
      var (actions, attributes) = (posix_spawn_file_actions_t(), posix_spawnattr_t())
    #endif
    posix_spawn_file_actions_init(&actions)
    posix_spawnattr_init(&attributes)
    defer {
      posix_spawn_file_actions_destroy(&actions)
      posix_spawnattr_destroy(&attributes)
    }
    for descriptor in ChildStreams.inheritableDescriptors() { posix_spawn_file_actions_addclose(&actions, descriptor) }
    // The standard streams come first, because their descriptors may have numbers below 10.
    for (number, descriptor) in childEnds.sorted(by: <) {
      posix_spawn_file_actions_adddup2(&actions, descriptor, number)
    }

    var (none, all) = (sigset_t(), sigset_t())
    sigemptyset(&none)
    sigfillset(&all)
    posix_spawnattr_setsigmask(&attributes, &none)
    posix_spawnattr_setsigdefault(&attributes, &all)
    let flags = POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | (options.isDetached ? ChildStreams.newSessionFlag : 0)
    posix_spawnattr_setflags(&attributes, Int16(flags))

    let arguments = command.map { strdup($0) } + [nil]
    let environment = options.environment.map { strdup("\($0.key)=\($0.value)") } + [nil]
    defer { for text in arguments + environment { free(text) } }
    var id: pid_t = 0
    let code = posix_spawn(&id, program, &actions, &attributes, arguments, environment)
    guard code == 0 else { throw WorkspaceError("cannot run \(program)", code: code) }
    return id
  }

  /// Descriptors that were opened without close-on-exec, by a library or by this process's own parent.
  private static func inheritableDescriptors() -> [CInt] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: "/dev/fd")) ?? []
    return names.compactMap { CInt($0) }.filter { $0 > STDERR_FILENO && fcntl($0, F_GETFD) == 0 }
  }

  static func makePipe(for name: String) throws(WorkspaceError) -> (read: CInt, write: CInt) {
    var ends: [CInt] = [0, 0]
    guard pipe(&ends) == 0 else { throw WorkspaceError("cannot run \(name)", code: errno) }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    return (ends[0], ends[1])
  }
}
