extension GlobPattern: ExpressibleByStringInterpolation {
  // Disfavored, so that `names.map(GlobPattern.init)` is not ambiguous.
  @_disfavoredOverload
  public init(stringLiteral text: String) { self.init(text) }
}

extension RevisionReference: ExpressibleByIntegerLiteral {
  public init(integerLiteral revision: Revision) { self = .revision(revision) }
}

extension DocumentBase: ExpressibleByIntegerLiteral {
  public init(integerLiteral revision: Revision) { self = .revision(revision) }
}
