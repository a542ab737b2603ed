import Foundation

/// A failure to use a project, a session's files or another program.
package struct WorkspaceError: Error, CustomStringConvertible {
  package enum Kind: Sendable {
    /// The caller's input or environment is wrong.
    case usage
    /// The input is valid, but the operation is not possible in the current state.
    case refused
    /// A system call or another program failed.
    case system
  }

  package let kind: Kind
  package let description: String

  package init(_ kind: Kind, _ description: String) {
    self.kind = kind
    self.description = description
  }

  /// Appends the text of a system error number to `message`.
  package init(_ message: String, code: Int32) {
    self.init(.system, "\(message): \(String(cString: strerror(code)))")
  }
}
