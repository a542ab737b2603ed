package import MoaiCRDT

extension ByteReader {
  /// An agent's name, or the name of a system author.
  package mutating func agent(_ field: String) throws(DecodingFailure) -> AgentID {
    let start = offset
    let name = try string(field, limit: 128)
    do {
      return try AgentID(author: name)
    } catch {
      throw DecodingFailure(.malformed(error.problem), field: field, offset: start)
    }
  }

  package mutating func key(_ field: String) throws(DecodingFailure) -> StateKey {
    let start = offset
    let name = try string(field, limit: 512)
    do {
      return try StateKey(name)
    } catch {
      throw DecodingFailure(.malformed(error.problem), field: field, offset: start)
    }
  }
}
