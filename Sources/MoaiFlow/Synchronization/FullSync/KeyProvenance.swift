import MoaiCRDT

/// How a stored key came about. A full sync uses it to recognize earlier work after a restart.
struct KeyProvenance: Sendable {
  let type: CRDTType
  let strategy: KeyStrategy
  let createdAt: Revision
  /// The ID of the key's last change, if a full sync wrote it and the journal still has it.
  var lastSyncCommand: CommandID?
}
