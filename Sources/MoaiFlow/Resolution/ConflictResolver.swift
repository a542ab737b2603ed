public import Logging
public import MoaiCRDT

/// Merges the versions that several agents have of one key into a single version.
///
///     let resolver = ConflictResolver(strategy: .crdt)
///     let resolution = try resolver.resolve([mine, theirs])
///     print(resolution.value)
///
/// The ``ResolutionStrategy`` decides how. `lww` keeps the newest version, `vector` keeps all concurrent versions, and
/// `crdt` combines counters, sets and maps.
///
/// The order of the versions does not matter, and neither do duplicates. You can also resolve in steps: pass
/// ``Resolution/version`` to a later call, and the result is the same as if you had resolved all versions at once.
///
/// A resolver needs no swarm, reads no clock, and keeps no state between calls. In a ``StateSynchronizer``, its strategy
/// decides how a full sync merges the values of a new key.
public struct ConflictResolver: Sendable {
  public let strategy: ResolutionStrategy
  /// If the winner is more than this many milliseconds newer than all other versions, ``Resolution/skew`` reports it.
  public let driftBound: Int64
  /// The largest merged value. A larger one is an error.
  public let limits: ValueLimits
  let logger: Logger?

  /// Creates a resolver. With a logger, it logs which version won, and why. It logs keys and agents, but never values.
  public init(
    strategy: ResolutionStrategy, driftBound: Int64 = 60_000, limits: ValueLimits = .default, logger: Logger? = nil
  ) {
    self.strategy = strategy
    self.driftBound = driftBound
    self.limits = limits
    self.logger = logger
  }

  /// Resolves versions of `key`. The time grows about linearly with the number of versions.
  ///
  /// - Parameters:
  ///   - versions: at least one version, in any order.
  ///   - key: the key that all versions must have.
  ///   - time: is reported as `resolved_at` in the metadata. It does not affect the result.
  /// - Throws: if there is no version, if the versions differ in their key or type, or if a value does not fit its type.
  public func resolve(
    _ versions: [StateVersion], for key: String, at time: Timestamp? = nil
  ) throws(ResolutionError) -> Resolution {
    let declared = try declaredType(of: versions, key: key)
    let outcome =
      switch strategy {
      case .lww: Resolution.Outcome.input(ConflictResolver.newest(versions))
      case .vector: try joinWrites(versions)
      case .crdt: try joinSnapshots(versions, declared: declared)
      case .custom(let custom): try joinInputs(versions, custom)
      }
    let resolution = Resolution(
      inputs: versions, outcome: outcome, strategy: strategy, driftBound: driftBound, resolvedAt: time)
    logger?.log(resolution)
    return resolution
  }

  /// Resolves versions that all have the same key.
  public func resolve(
    _ versions: [StateVersion], at time: Timestamp? = nil
  ) throws(ResolutionError) -> Resolution {
    guard let first = versions.first else { throw ResolutionError(.noVersions) }
    return try resolve(versions, for: first.key.name.string, at: time)
  }

  /// The checks that every strategy makes: at least one version, one key, at most one declared type.
  func declaredType(of versions: [StateVersion], key: String) throws(ResolutionError) -> CRDTType? {
    guard !versions.isEmpty else { throw ResolutionError(.noVersions) }
    let key = UTF8String(key)
    return try versions.withUnsafeBufferPointer { versions throws(ResolutionError) in
      var declared: CRDTType?
      for index in versions.indices {
        guard versions[index].key.name == key else {
          throw ResolutionError(.anotherKey(versions[index].key, expected: key), at: index)
        }
        guard let type = versions[index].crdtType else { continue }
        if let declared, declared != type { throw ResolutionError(.typesDiffer(type, declared), at: index) }
        declared = type
      }
      return declared
    }
  }

  /// The index of the greatest version; of equal ones the first.
  private static func newest(_ versions: [StateVersion]) -> Int {
    versions.withUnsafeBufferPointer { versions in
      var newest = 0
      var timestamp = versions[0].timestamp
      for index in 1..<max(1, versions.count) {
        let candidate = versions[index].timestamp
        if candidate < timestamp { continue }
        if candidate > timestamp || StateVersion.lwwOrder(versions[index], versions[newest]) > 0 {
          newest = index
          timestamp = candidate
        }
      }
      return newest
    }
  }

  /// One more than the greatest version: that of a join which is no input.
  func nextVersion(after versions: [StateVersion]) throws(ResolutionError) -> Int64 {
    var greatest = 0
    for index in versions.indices where versions[index].version > versions[greatest].version { greatest = index }
    guard versions[greatest].version < StateVersion.maxVersion else {
      throw ResolutionError(.versionOutOfRange, at: greatest)
    }
    return versions[greatest].version + 1
  }
}
