import Foundation
import MoaiCRDT
public import MoaiFlow

/// Keeps a hub's token file equal to those of all hubs that share its engine: what is made or revoked at one of them holds at all.
///
/// Beside the file stands which tokens it had in common with the others last, so that each knows what is new and what was revoked, also
/// after a pause.
public actor SharedTokens {
  package static let note = "tokens"

  private let file: TokenFile
  private let notes: any SharedNotes
  private var seen: (version: UInt64, stamp: FileStamp)?

  public init(_ file: TokenFile, _ notes: any SharedNotes) {
    self.file = file
    self.notes = notes
  }

  private var commonTokens: Set<Substring> {
    guard let bytes = FileManager.default.contents(atPath: file.commonPath) else { return [] }
    return Set(String(decoding: bytes, as: UTF8.self).split(separator: "\n"))
  }

  /// Brings both to the same tokens.
  ///
  /// - Returns: whether the file has changed.
  /// - Throws: `HubFileError`, or `JournalError` while the engine does not answer.
  @discardableResult
  public func synchronise() async throws -> Bool {
    while true {
      let shared = try await notes.note(SharedTokens.note)
      let stamp = file.stamp
      if let seen, seen.version == shared?.version ?? 0, seen.stamp == stamp { return false }
      let own = try file.read()
      let others = try shared.map { try AccessToken.list($0.bytes, of: "the tokens of the other hubs") }
      // Nobody has asked for tokens yet.
      guard own != nil || others != nil else { return false }
      // Servers that were never told of any have revoked none: the list is of others, from which the swarms were moved.
      let common = others == nil ? [] : commonTokens
      let merged = SharedTokens.merge(own ?? [], others ?? [], common: common, isFirst: own == nil)
      if merged != others {
        guard try await notes.replaceNote(SharedTokens.note, at: shared?.version ?? 0, by: AccessToken.bytes(merged))
        else { continue }
      }
      let hasChanged = own == nil || merged != SharedTokens.sorted(own ?? [])
      // Somebody may have made or revoked one meanwhile.
      if hasChanged, try !file.replace(own ?? [], by: merged) { continue }
      try PrivateFile.write(Array(merged.map(\.id.description).joined(separator: "\n").utf8), to: file.commonPath)
      // After a change of either the next round looks again: others may have changed it, too.
      seen = merged == others && !hasChanged ? (shared?.version ?? 0, stamp) : nil
      return hasChanged
    }
  }

  /// What the others have, with what is new here and without what was revoked here.
  static func merge(_ own: [AccessToken], _ others: [AccessToken], common: Set<Substring>, isFirst: Bool)
    -> [AccessToken]
  {
    let names = Set(own.map(\.id))
    let revoked = others.filter { !isFirst && common.contains($0.id.description[...]) && !names.contains($0.id) }.map(
      \.id)
    let known = Set(others.map(\.id))
    let new = own.filter { !known.contains($0.id) && !common.contains($0.id.description[...]) }
    return sorted(others.filter { !revoked.contains($0.id) } + new)
  }

  private static func sorted(_ tokens: [AccessToken]) -> [AccessToken] { tokens.sorted { $0.id < $1.id } }
}

extension TokenFile {
  /// Which tokens it had in common with those of other hubs.
  fileprivate var commonPath: String { path + ".shared" }
}
