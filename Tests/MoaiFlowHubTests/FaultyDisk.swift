import Foundation
import Testing

@testable import ProcessTestSupport

#if canImport(Glibc)
  import Glibc
#elseif canImport(Darwin)
  import Darwin
#endif

/// A disk that fails as a test says, below a real process: a library that is loaded before the system's own answers for it when
/// the log of a database is written or flushed.
struct FaultyDisk {
  /// The numbers of Linux: what the system answers, and to which calls.
  enum Fault: String, CaseIterable {
    case quota = "w122"
    case writeError = "w5"
    case readOnly = "w30"
    case tooLarge = "w27"
    case flushError = "s5"

    /// With which code writers are refused that come while it lasts.
    var code: String { [.quota, .tooLarge].contains(self) ? "disk_full" : "engine_failed" }
  }

  private let control: String
  private let library: String

  /// Nil where libraries are not loaded that way, or nothing compiles them.
  static let compiler: String? = {
    #if os(Linux)
      return (ProcessInfo.processInfo.environment["PATH"] ?? "").split(separator: ":")
        .flatMap { folder in ["cc", "clang", "gcc"].map { "\(folder)/\($0)" } }
        .first { FileManager.default.isExecutableFile(atPath: $0) }
    #else
      return nil
    #endif
  }()

  init(in folder: TemporaryFolder) throws {
    control = folder.path + "/fault"
    library = folder.path + "/faulty-disk.so"
    let source = folder.path + "/faulty-disk.c"
    try FaultyDisk.source.write(toFile: source, atomically: true, encoding: .utf8)
    let process = Process()
    process.executableURL = URL(filePath: try #require(FaultyDisk.compiler))
    process.arguments = ["-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"]
    try process.start()
    process.waitForExit()
    try #require(process.terminationStatus == 0, "the library does not compile")
  }

  var environment: [String: String] { ["LD_PRELOAD": library, "FAULTY_DISK": control] }

  func fail(_ fault: Fault) throws {
    // Under its name it is always whole.
    try fault.rawValue.write(toFile: control, atomically: true, encoding: .utf8)
  }

  func mend() { unlink(control) }

  private static let source = #"""
    #define _GNU_SOURCE
    #include <dlfcn.h>
    #include <errno.h>
    #include <fcntl.h>
    #include <stdio.h>
    #include <stdlib.h>
    #include <string.h>
    #include <sys/types.h>
    #include <unistd.h>

    /* The error that a call of this kind meets on this descriptor; 0: none. */
    static int fault(int fd, char kind) {
      char link[64], path[4096], text[16];
      const char *control = getenv("FAULTY_DISK");
      if (!control) return 0;
      int file = open(control, O_RDONLY | O_CLOEXEC);
      if (file < 0) return 0;
      ssize_t length = read(file, text, sizeof text - 1);
      close(file);
      if (length < 2 || text[0] != kind) return 0;
      text[length] = 0;
      snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
      length = readlink(link, path, sizeof path - 1);
      if (length < 4 || memcmp(path + length - 4, "-wal", 4)) return 0;
      return atoi(text + 1);
    }

    #define ANSWER(kind, name, type, parameters, arguments)           \
      type name parameters {                                          \
        static type(*next) parameters;                                \
        if (!next) next = (type(*) parameters)dlsym(RTLD_NEXT, #name); \
        int code = fault(fd, kind);                                   \
        if (!code) return next arguments;                             \
        errno = code;                                                 \
        return -1;                                                    \
      }

    ANSWER('w', write, ssize_t, (int fd, const void *bytes, size_t count), (fd, bytes, count))
    ANSWER('w', pwrite, ssize_t, (int fd, const void *bytes, size_t count, off_t at), (fd, bytes, count, at))
    ANSWER('w', pwrite64, ssize_t, (int fd, const void *bytes, size_t count, off64_t at), (fd, bytes, count, at))
    ANSWER('s', fsync, int, (int fd), (fd))
    ANSWER('s', fdatasync, int, (int fd), (fd))
    """#
}
