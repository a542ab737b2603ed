import MoaiCRDT
import Testing

@testable import MoaiFlow

@Suite struct TaggedFieldsTests {
  private func bytes(of task: TaskSpecification) -> [UInt8] {
    var writer = ByteWriter()
    task.encode(into: &writer)
    return writer.bytes
  }

  @Test("a field of a newer program survives the journal, an edit and a checkpoint")
  func unknownTagIsKept() async throws {
    var task = TaskSpecification(payload: 1)
    (task.title, task.tagged[9], task.tagged[2]) = ("old", ["a": 1], "two")
    let bench = try await SwarmBench()
    let swarm = try await bench.open()
    let tasks = try await swarm.join(as: "ann").tasks
    let id = try await tasks.add(task)
    try await tasks.change(id) { $0.title = "new" }
    let replayed = try await bench.open()
    try await swarm.close()
    task.title = "new"
    for swarm in [replayed, try await bench.open()] {
      #expect(try await swarm.tasks.status(of: id)?.record.specification == task)
    }
  }

  @Test("tagged fields have one encoding", arguments: [[0], [2, 5, 0, 5, 0], [2, 6, 0, 5, 0]] as [[UInt8]])
  func notCanonical(tail: [UInt8]) throws {
    var task = TaskSpecification(payload: .null)
    let plain = bytes(of: task)
    task.tagged[5] = .null
    let tagged = bytes(of: task)
    #expect(Array(tagged[plain.count...]) == [1, 5, 0])
    var reader = ByteReader(tagged[..<plain.count] + tail)
    #expect(throws: DecodingFailure.self) { try TaskSpecification(from: &reader) }
  }
}
