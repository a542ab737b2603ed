import HTTPTypes
import MoaiCRDT
import MoaiFlow

/// A key's ETag: the quoted cursor of its last change. It changes with the key and never repeats.
enum EntityTag {
  static func text(_ revision: Revision, _ epoch: Epoch) -> String {
    "\"\(Cursor(epoch: epoch, revision: revision))\""
  }
}

/// The value of `If-Match` or `If-None-Match` (RFC 9110, section 13.1).
struct TagList: Sendable {
  private struct Tag {
    /// Includes the quotes.
    let text: Substring
    let isWeak: Bool
  }

  /// True for `*`.
  private(set) var isAny = false
  /// True if the list has an invalid member.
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

  /// Whether the list matches a tag. In a strong comparison, a weak tag never matches (section 8.8.3.2).
  func contains(_ tag: String, strongly: Bool) -> Bool {
    isAny || tags.contains { $0.text == tag && !($0.isWeak && strongly) }
  }

  /// Whether the list has the tag only as a compressing proxy rewrites it: weak, or with the coding as a suffix.
  func hasOnlyChanged(_ tag: String) -> Bool {
    !contains(tag, strongly: true) && tags.contains { $0.text == tag || $0.text.hasPrefix("\(tag.dropLast())-") }
  }

  /// The revisions that the tags name in an epoch. Foreign tags and tags of other epochs can never match, and are
  /// omitted.
  func revisions(in epoch: Epoch, strongly: Bool) -> [Revision] {
    tags.compactMap { tag in
      guard !(tag.isWeak && strongly), let cursor = Cursor(String(tag.text.dropFirst().dropLast())),
        cursor.epoch == epoch
      else { return nil }
      return cursor.revision
    }
  }
}

/// A request's conditional headers (RFC 9110, section 13.2).
struct Preconditions: Sendable {
  private let match: TagList?
  private let noneMatch: TagList?

  init(_ headers: HTTPFields) {
    match = headers[.ifMatch].map { TagList($0) }
    noneMatch = headers[.ifNoneMatch].map { TagList($0) }
  }

  /// Evaluates the conditions for a read. A response without an ETag is returned unchanged.
  ///
  /// - Throws: 412.
  @inline(never)  // Keeps the caller's async frame small.
  func judge(_ answer: HubResponse) throws(Problem) -> HubResponse {
    guard match != nil || noneMatch != nil, let tag = answer.headers[.eTag] else { return answer }
    if let match, !match.contains(tag, strongly: true) {
      var problem = Problem(
        .preconditionFailed, "condition_failed",
        changeProblem(of: tag) ?? "the key's ETag is \(tag), which does not match If-Match")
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

  /// Advice for a client whose proxy rewrote the current tag. Nil if `If-Match` names another tag. Reading the key
  /// again would not help, because the proxy would rewrite the tag every time.
  func changeProblem(of tag: String) -> String? {
    guard let match, match.hasOnlyChanged(tag) else { return nil }
    return """
      If-Match must be exactly \(tag), but compressing proxies change ETags; use if_revision instead, or turn \
      compression off for the hub
      """
  }

  /// The preconditions for a write.
  ///
  /// - Throws: 400 for a malformed list. If it were ignored, the client would assume that its condition held.
  @inline(never)  // Keeps the caller's async frame small.
  func demands(in epoch: Epoch) throws(Problem) -> [RevisionPrecondition] {
    var demands: [RevisionPrecondition] = []
    for (list, name) in [(match, "If-Match"), (noneMatch, "If-None-Match")] where list?.isMalformed == true {
      throw Problem(
        .badRequest, "malformed", "\(name) must be *, or quoted entity tags from the ETag header of a response",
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
  /// The required revision, if there is exactly one.
  var onlyRevision: Revision? {
    if count == 1, case .among(let revisions) = self[0], revisions.count == 1 { revisions[0] } else { nil }
  }
}
