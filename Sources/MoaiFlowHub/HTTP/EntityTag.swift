import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// A key's tag: the cursor of the entry that last changed it, quoted. It changes when the key does, and never returns.
enum EntityTag {
  static func text(_ revision: Revision, _ epoch: Epoch) -> String {
    "\"\(Cursor(epoch: epoch, revision: revision))\""
  }
}

/// What `If-Match` or `If-None-Match` names (RFC 9110, section 13.1).
struct TagList: Sendable {
  private struct Tag {
    /// With its quotes.
    let text: Substring
    let isWeak: Bool
  }

  /// `*`: whatever is there.
  private(set) var isAny = false
  /// Whether something stands there that is no tag.
  private(set) var isMalformed = false
  private var tags: [Tag] = []

  init(_ field: String) {
    for member in FieldList(field) {
      let isWeak = member.hasPrefix("W/")
      let text = isWeak ? member.dropFirst(2) : member
      if member == "*" {
        isAny = true
      } else if text.count > 1, text.first == "\"", text.last == "\"" {
        tags.append(Tag(text: text, isWeak: isWeak))
      } else {
        isMalformed = true
      }
    }
    if isAny, !tags.isEmpty { isMalformed = true }
  }

  /// Whether the tag of what is there is meant. Compared strongly, a weak tag is equal to none (section 8.8.3.2).
  func contains(_ tag: String, strongly: Bool) -> Bool {
    isAny || tags.contains { $0.text == tag && !($0.isWeak && strongly) }
  }

  /// Whether the tag is named only as proxies change it that compress: made weak, or with the coding's name behind it.
  func hasOnlyChanged(_ tag: String) -> Bool {
    !contains(tag, strongly: true) && tags.contains { $0.text == tag || $0.text.hasPrefix("\(tag.dropLast())-") }
  }

  /// The revisions of a key that the tags name, in one epoch. A tag of another one, and one that is no tag of this hub, names
  /// nothing that can be there.
  func revisions(in epoch: Epoch, strongly: Bool) -> [Revision] {
    tags.compactMap { tag in
      guard !(tag.isWeak && strongly), let cursor = Cursor(String(tag.text.dropFirst().dropLast())),
        cursor.epoch == epoch
      else { return nil }
      return cursor.revision
    }
  }
}

/// The conditions in a request's headers (RFC 9110, section 13.2).
struct Preconditions: Sendable {
  private let match: TagList?
  private let noneMatch: TagList?

  init(_ headers: HTTPFields) {
    match = headers[.ifMatch].map { TagList($0) }
    noneMatch = headers[.ifNoneMatch].map { TagList($0) }
  }

  /// What a reader is answered. What has no tag is given without looking.
  ///
  /// - Throws: 412.
  @inline(never)  // Tools/async-frames
  func judge(_ answer: HubResponse) throws(Problem) -> HubResponse {
    guard match != nil || noneMatch != nil, let tag = answer.headers[.eTag] else { return answer }
    if let match, !match.contains(tag, strongly: true) {
      var problem = Problem(
        .preconditionFailed, "condition_failed",
        changeProblem(of: tag) ?? "the key is at \(tag), which If-Match does not name")
      if let cursor = Cursor(String(tag.dropFirst().dropLast())) {
        problem.members = [("current", .int(cursor.revision))]
      }
      throw problem
    }
    if let noneMatch, noneMatch.contains(tag, strongly: false) {
      return HubResponse(status: .notModified, headers: answer.headers, body: .none)
    }
    return answer
  }

  /// What to do where a proxy has changed the tag that the key has; nil: `If-Match` names another one. Whoever were told to read the key
  /// again would get a tag that is changed again, and be refused for ever.
  func changeProblem(of tag: String) -> String? {
    guard let match, match.hasOnlyChanged(tag) else { return nil }
    return """
      If-Match must name \(tag) as it is, and proxies that compress change it; write with if_revision in its place, or turn \
      compression off for the hub
      """
  }

  /// What a write demands of its key.
  ///
  /// - Throws: 400 for what is no list of tags: a condition that is not understood would be taken for one that held.
  @inline(never)  // Tools/async-frames
  func demands(in epoch: Epoch) throws(Problem) -> [RevisionPrecondition] {
    var demands: [RevisionPrecondition] = []
    for (list, name) in [(match, "If-Match"), (noneMatch, "If-None-Match")] where list?.isMalformed == true {
      throw Problem(
        .badRequest, "malformed", "\(name) must be *, or entity tags in quotes, as the ETag of a read has them",
        field: "/\(name)")
    }
    if let match { demands.append(match.isAny ? .present : .among(match.revisions(in: epoch, strongly: true))) }
    if let noneMatch {
      demands.append(noneMatch.isAny ? .among([0]) : .notAmong(noneMatch.revisions(in: epoch, strongly: false)))
    }
    return demands
  }
}

extension [RevisionPrecondition] {
  /// The one revision that is demanded; nil: there is not exactly one.
  var onlyRevision: Revision? {
    if count == 1, case .among(let revisions) = self[0], revisions.count == 1 { revisions[0] } else { nil }
  }
}
