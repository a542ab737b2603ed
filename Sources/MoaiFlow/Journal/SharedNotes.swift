/// What processes that share an engine have in common beside swarms, such as their tokens: a few small texts.
package protocol SharedNotes: Sendable {
  /// A note as it was last replaced; nil: there is none.
  func note(_ name: String) async throws(JournalError) -> SharedNote?

  /// Puts a note in the place of the one that has this version; 0 where there is none.
  ///
  /// - Returns: false if another process was faster.
  func replaceNote(_ name: String, at version: UInt64, by bytes: [UInt8]) async throws(JournalError) -> Bool

  /// The size of the largest note that the engine accepts.
  var noteByteLimit: Int { get }

  /// Fails unless notes and the list of swarms come from a server that is in contact with a majority of the servers.
  func confirmContact() async throws(JournalError)
}

extension SharedNotes {
  /// For engines without a limit.
  package var noteByteLimit: Int { .max }

  /// For engines without replicas that can fall behind.
  package func confirmContact() async throws(JournalError) {}
}

package struct SharedNote: Sendable, Hashable {
  package let version: UInt64
  package let bytes: [UInt8]

  package init(version: UInt64, bytes: [UInt8]) {
    self.version = version
    self.bytes = bytes
  }
}
