import MoaiCRDT

/// Which revisions of a key its write may meet, where `ifRevision` cannot say it because more than one would do. An absent key
/// is at revision 0.
package enum RevisionPrecondition: Sendable, Hashable {
  case present
  case among([Revision])
  case notAmong([Revision])

  package func admits(_ revision: Revision) -> Bool {
    switch self {
    case .present: revision > 0
    case .among(let revisions): revisions.contains(revision)
    case .notAmong(let revisions): !revisions.contains(revision)
    }
  }

  func encode(into writer: inout ByteWriter) {
    func list(_ tag: UInt8, _ revisions: [Revision]) {
      writer.byte(tag)
      writer.count(revisions.count)
      for revision in revisions { writer.signed(revision) }
    }
    switch self {
    case .present: writer.byte(1)
    case .among(let revisions): list(2, revisions)
    case .notAmong(let revisions): list(3, revisions)
    }
  }
}

extension StateTable {
  /// Turns what a request demands of its key into a condition on the revision that the key is at now. If another write comes in
  /// between, that fails, and the request can be made again.
  ///
  /// - Throws: the refusal, if the key is at none that the request admits.
  func fixingDemands(of request: Request) throws(StateRefusal) -> Request {
    guard !request.demands.isEmpty else { return request }
    func fixed(_ writes: [WriteRequest]) throws(StateRefusal) -> [WriteRequest] {
      var fixed: [WriteRequest] = []
      for write in writes {
        let current = revision(of: write.key)
        guard request.demands.allSatisfy({ $0.admits(current) }) else {
          throw .conditionFailed(write.key, current: current)
        }
        fixed.append(write.with(condition: .revision(current)))
      }
      return fixed
    }
    let body: Request.Body
    switch request.body {
    case .write(let writes): body = .write(try fixed(writes))
    case .task(let command, let writes): body = .task(command, writes: try fixed(writes))
    default: return request
    }
    return Request(author: request.author, via: request.via, id: request.id, form: request.form, body: body)
  }

  /// The last entry that changed a key; 0: it is absent.
  private func revision(of key: StateKey) -> Revision {
    guard let slot = keys.slot(of: key), !keys[slot].record.isDeleted else { return 0 }
    return keys[slot].revision
  }
}
