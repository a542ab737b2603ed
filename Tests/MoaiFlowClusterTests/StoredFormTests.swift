import FuzzTargets
import MoaiCRDT
import MoaiFlow
import Testing

@testable import MoaiFlowCluster

/// Bytes that stand on servers, and have to be read by every later version.
@Suite struct StoredFormTests {
  private func hex(_ bytes: [UInt8]) -> String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined(separator: " ")
  }

  @Test("a frame, a swarm's record and a part of a checkpoint are written as they always were")
  func bytes() throws {
    let frame = Frame(
      number: 7, known: FramePlace(sequence: 3, revision: 12),
      entries: [Frame.Entry(payload: [1, 2, 3]), Frame.Entry(payload: [4], time: -5)])
    #expect(hex(frame.bytes) == hex(ClusterTarget.frame))
    #expect(try Frame(ClusterTarget.frame) == frame)
    var record = SwarmRecord(epoch: Epoch(0xE))
    record.pastEpochs = [PastEpoch(Epoch(0xD), last: 40)]
    (record.origin, record.floor) = (40, 50)
    record.checkpoints = [
      SwarmRecord.Checkpoint(
        header: CheckpointHeader(revision: 50, header: [9]), place: FramePlace(sequence: 4, revision: 48),
        runs: [SwarmRecord.Run(id: 0xA, parts: 2, bytes: 300)])
    ]
    record.skipped = [JournalEntry(revision: 52, appendedAt: 1_700_000_000_000, payload: [8])]
    #expect(hex(record.bytes) == hex(ClusterTarget.record))
    #expect(try SwarmRecord(ClusterTarget.record) == record)

    // Version 2 has the time of creation after the epoch.
    record.createdAt = 5
    var dated = ClusterTarget.record
    dated[0] = 2
    dated.insert(10, at: 9)
    #expect(record.bytes == dated)
    #expect(try SwarmRecord(dated) == record)
    let changes = [
      RecordChange(position: CheckpointRecord.Position(table: 1, id: [5]), bytes: [6, 7]),
      RecordChange(position: CheckpointRecord.Position(table: 2, id: []), bytes: nil),
    ]
    #expect(hex(RecordRun.part(of: changes[...], limit: 1_000).bytes) == hex(ClusterTarget.run))
    #expect(try RecordRun.changes(in: ClusterTarget.run) == changes)
  }
}
