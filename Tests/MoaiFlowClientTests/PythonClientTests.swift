import Foundation
import Testing

@testable import ProcessTestSupport

@Suite("the Python client", .processes) struct PythonClientTests {
  /// Each test file of the client of now, and of that of each released state that had another one, which must go on working.
  private static let files: [String] = {
    let root = URL(fileURLWithPath: #filePath)
      .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
    let released = root.appendingPathComponent("Tests/Released").path
    func names(_ folder: String) -> [String] { (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? [] }
    func client(_ folder: String) -> Data? { FileManager.default.contents(atPath: folder + "/moaiflow.py") }
    let now = root.appendingPathComponent("clients/python").path
    let others = names(released).map { "\(released)/\($0)" }.filter { client($0) != nil && client($0) != client(now) }
    return ([now] + others).flatMap { folder in
      names(folder).filter { $0.hasPrefix("test_") && $0.hasSuffix(".py") }.sorted().map { "\(folder)/\($0)" }
    }
  }()

  @Test(
    "§10.1 a Python client passes its tests against real hubs, that are killed too",
    .enabled(if: PythonClientTests.python != nil, "python3 was not found, so the Python client was NOT tested"),
    .timeLimit(.minutes(20)), arguments: PythonClientTests.files)
  func unitTests(file: String) throws {
    let file = URL(fileURLWithPath: file)
    let process = Process()
    process.executableURL = PythonClientTests.python
    // Some tests of released states give a busy machine less than a second, and stay as they are.
    let attempts = file.path.contains("/Tests/Released/") ? 3 : 1
    process.arguments = [
      "-B", "-c", PythonClientTests.runner, file.deletingPathExtension().lastPathComponent, "\(attempts)",
    ]
    process.currentDirectoryURL = file.deletingLastPathComponent()
    process.environment = ProcessInfo.processInfo.environment.merging(
      ["MOAI_FLOW": try MoaiFlowProcess.program().path]
    ) { $1 }
    let errors = Pipe()
    process.standardError = errors
    process.standardOutput = FileHandle.nullDevice
    try process.run()
    let said = String(decoding: try errors.fileHandleForReading.readToEnd() ?? Data(), as: UTF8.self)
    process.waitUntilExit()
    #expect(process.terminationStatus == 0, "\(said)")
    #expect(said.contains("Ran "), "\(said)")
  }

  /// Runs a file's tests, and what has failed again as often as it is told. One that hangs says where, and ends.
  private static let runner = """
    import faulthandler, sys, unittest
    faulthandler.dump_traceback_later(900, exit=True)
    sys.path.insert(0, "")
    names, attempts = [sys.argv[1]], int(sys.argv[2])
    while names and attempts:
        suite = unittest.defaultTestLoader.loadTestsFromNames(names)
        result = unittest.TextTestRunner(verbosity=0).run(suite)
        names = [test.id() for test, _ in result.failures + result.errors]
        attempts -= 1
    sys.exit(bool(names))
    """

  private static let python: URL? = (ProcessInfo.processInfo.environment["PATH"] ?? "").split(separator: ":")
    .map { URL(fileURLWithPath: String($0)).appendingPathComponent("python3") }
    .first { FileManager.default.isExecutableFile(atPath: $0.path) }
}
