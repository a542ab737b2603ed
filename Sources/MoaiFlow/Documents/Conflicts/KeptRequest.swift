package import MoaiCRDT

/// Everything that a settlement needs to repeat a refused request.
package struct KeptRequest: Sendable {
  var writes: [WriteRequest]
  /// By key, what the author of each document write had seen. It replaces the write's base.
  var sights: [StateKey: DocumentSight]
  let lease: LeaseToken?
  /// All conflicts, with their whole values.
  let conflicts: [MergeConflict]
  /// The bases that are not stored whole. After decoding, their writes and sights lack values until
  /// ``Swarm/request(in:)`` restores them from ``values``.
  var bases: [StateKey: KeptBase] = [:]
  var values: [StateKey: KeptValues] = [:]

  /// The levels of a write's JSON around the values in it.
  private static let depth = ValueLimits.stored.depth + 4

  /// A write is stored in its JSON form, which is stable. Its whole value is stored as a patch from the base.
  func encoded() -> [UInt8] {
    var writer = ByteWriter(reservingCapacity: 1_024)
    writer.list(writes) { write, writer in
      var stored = write
      var value: StateValue?
      if var document = write.document {
        document.base = nil
        if case .value(let written) = document.content {
          value = written
          document.content = .value(.null)
        }
        stored.change = .document(document)
      }
      stored.json.encode(into: &writer)
      guard write.document != nil else { return }
      let sight = sights[write.key] ?? DocumentSight()
      let base = bases[write.key]
      func encode(_ value: StateValue, into writer: inout ByteWriter) {
        let patch = DocumentPatch(from: sight.value, to: value)
        (base == nil ? patch : patch.compacted(on: sight.value)).encode(into: &writer)
      }
      writer.optionalValue(base == nil ? sight.value : .none)
      for other in [value, sight.certain] { writer.maybe(other, encode) }
      writer.maybe(sight.scope) { $1.varint($0) }
      let flags = [
        sight.isRecreated, sight.isFromCopy, sight.followsRejected, sight.earlierWrite != nil, sight.run != nil,
        !sight.rules.isEmpty, base != nil, !sight.dependencies.isEmpty,
      ]
      writer.byte(flags.reversed().reduce(0) { $0 << 1 | ($1 ? 1 : 0) })
      if let earlier = sight.earlierWrite { encode(earlier, into: &writer) }
      sight.run?.encode(into: &writer)
      if !sight.rules.isEmpty { sight.rules.json.encode(into: &writer) }
      if !sight.dependencies.isEmpty { sight.dependencies.encode(into: &writer) }
      base?.encode(into: &writer)
    }
    writer.maybe(lease) { $1.lease($0) }
    writer.list(conflicts) { $0.encode(into: &$1) }
    return writer.bytes
  }
}

extension KeptRequest {
  package init(decoding bytes: [UInt8]) throws(DecodingFailure) {
    var reader = ByteReader(bytes)
    var sights: [StateKey: DocumentSight] = [:]
    var bases: [StateKey: KeptBase] = [:]
    var unrestored: [StateKey: KeptValues] = [:]
    writes = try reader.list("kept.writes") { reader throws(DecodingFailure) in
      let json = try StateValue(from: &reader, limits: ValueLimits(depth: KeptRequest.depth))
      guard var write = try? WriteRequest(json: json, at: .root) else {
        throw reader.failure(.malformed("must be a write"), "kept.write")
      }
      guard var document = write.document else { return write }
      var sight = DocumentSight(value: try reader.optionalValue("kept.base"))
      var values = KeptValues()
      if try reader.bool("kept.value") { values.written = try DocumentPatch(from: &reader) }
      if try reader.bool("kept.certain") { values.certain = try DocumentPatch(from: &reader) }
      sight.scope = try reader.bool("kept.scope") ? try reader.varint("kept.scope") : nil
      let flags = try reader.byte("kept.flags")
      sight.isRecreated = flags & 1 != 0
      sight.isFromCopy = flags & 2 != 0
      sight.followsRejected = flags & 4 != 0
      if flags & 8 != 0 { values.earlierWrite = try DocumentPatch(from: &reader) }
      if flags & 16 != 0 { sight.run = try TypedRun(from: &reader) }
      if flags & 32 != 0 {
        let json = try StateValue(from: &reader)
        guard let rules = try? EditRules(json: json, at: .root) else {
          throw reader.failure(.malformed("must be the rules of an edit"), "kept.rules")
        }
        sight.rules = rules
      }
      if flags & 128 != 0 { sight.dependencies = try EditDependencies.decode(from: &reader) }
      if flags & 64 != 0 {
        bases[write.key] = try KeptBase(from: &reader)
        unrestored[write.key] = values
      } else if (try? values.restore(&document, &sight)) == nil {
        throw reader.failure(.malformed("the patch does not fit"), "kept.value")
      }
      sights[write.key] = sight
      write.change = .document(document)
      return write
    }
    self.sights = sights
    self.bases = bases
    values = unrestored
    lease = try reader.bool("kept.lease") ? try reader.lease("kept.lease") : nil
    conflicts = try reader.list("kept.conflicts", MergeConflict.init(from:))
    try reader.finish("kept")
  }
}

extension TypedRun {
  fileprivate func encode(into writer: inout ByteWriter) {
    writer.path(path)
    writer.count(splice.offset)
    writer.string(splice.old.string)
    writer.string(splice.new.string)
    writer.byte(start.rawValue)
  }

  fileprivate init(from reader: inout ByteReader) throws(DecodingFailure) {
    let path = try reader.path("run.path")
    let splice = TextSplice(
      offset: try reader.position("run.offset"), old: UTF8String(try reader.string("run.old")),
      new: UTF8String(try reader.string("run.new")))
    guard let start = Start(rawValue: try reader.byte("run.start")) else {
      throw reader.failure(.malformed("is not the start of a run"), "run.start")
    }
    self.init(path: path, splice: splice, start: start)
  }
}
