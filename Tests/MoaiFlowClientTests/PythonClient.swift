import Foundation

/// Runs the checkout's Python client in the virtual environment of `Tools/python.sh`, which has its dependency.
enum PythonClient {
  private static let root = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
    .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

  static let interpreter = root.appendingPathComponent(".build-python/bin/python").path
  static let environment = ["PYTHONPATH": root.appendingPathComponent("clients/python/src").path]
  static let isAvailable = FileManager.default.isExecutableFile(atPath: interpreter)
}
