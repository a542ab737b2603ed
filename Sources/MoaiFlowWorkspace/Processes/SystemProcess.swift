import CMoaiSystem

/// An entry of the system's process table, as it was when it was read.
package struct SystemProcess: Sendable {
  package let id: Int32
  package let parent: Int32
  package let session: Int32
  /// The start time, in the system's own unit.
  package let start: Int64
  package let isZombie: Bool
  package let hasTerminal: Bool

  /// Nil if there is no such process, or if this user cannot see it.
  package init?(_ id: Int32) {
    var entry = moai_process()
    guard id > 0, moai_read_process(id, &entry) else { return nil }
    self.id = id
    parent = entry.parent
    session = entry.session
    start = entry.start
    isZombie = entry.is_zombie
    hasTerminal = entry.has_terminal
  }

  package static var all: [SystemProcess] {
    // This is Linux's limit on process IDs. The unused part of the buffer is never touched.
    let ids = [Int32](unsafeUninitializedCapacity: 1 << 22) { buffer, count in
      count = moai_list_processes(buffer.baseAddress, buffer.count)
    }
    return ids.compactMap(SystemProcess.init)
  }

  package var workingFolder: String? { String(systemPath: { moai_process_folder(id, $0) }) }

  /// Whether the process started with this variable. macOS hides the environment of its own programs.
  package func hasVariable(_ name: String, equalTo value: String) -> Bool {
    moai_process_has_variable(id, "\(name)=\(value)")
  }

  package func hasOpenFile(_ path: String) -> Bool {
    FileKind.real(path).map { moai_process_has_file(id, $0) } ?? false
  }
}

extension String {
  /// Reads a path from a function of `CMoaiSystem`.
  init?(systemPath read: (UnsafeMutablePointer<CChar>) -> Bool) {
    let buffer = UnsafeMutablePointer<CChar>.allocate(capacity: Int(MOAI_PATH_SIZE))
    defer { buffer.deallocate() }
    guard read(buffer) else { return nil }
    self.init(validatingCString: buffer)
  }
}
