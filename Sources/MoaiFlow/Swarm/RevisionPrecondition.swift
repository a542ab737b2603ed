import MoaiCRDT

/// A condition on a key's revision that `ifRevision` cannot express, because several revisions satisfy it. An absent
/// key is at revision 0.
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
  /// Checks a request's preconditions, and replaces them with a condition on the key's current revision. If another
  /// write intervenes, that condition fails and the request can be retried.
  ///
  /// - Throws: `.conditionFailed` if the current revision does not satisfy them.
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
}
