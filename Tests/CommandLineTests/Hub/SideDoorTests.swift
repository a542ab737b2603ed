import Foundation
import NIOCore
import Testing

@testable import MoaiFlowHub

/// An answer that leaves past the event loop (decision 0027). `Tests/Clients/test_cluster_streak.py` tries it with a real hub.
struct SideDoorTests {
  private let door = SideDoor()
  /// Stands in for a connection.
  private let pipe = Pipe()

  private func open() {
    let handle = pipe.fileHandleForWriting.fileDescriptor
    #expect(fcntl(handle, F_SETFL, O_NONBLOCK) == 0)
    door.open(to: handle)
  }

  /// What the client gets. It has no end while the door keeps a handle.
  private func received() throws -> [UInt8] {
    try pipe.fileHandleForWriting.close()
    return Array(try pipe.fileHandleForReading.readToEnd() ?? Data())
  }

  @Test("one answer passes a door that is open, and the event loop hears of it once")
  func passes() throws {
    open()
    var (first, second) = (ByteBuffer(bytes: [1, 2]), ByteBuffer(bytes: [3]))
    let before = NIODeadline.now()
    var prepared = 0
    door.send(&first) { prepared += 1 }
    door.send(&second) { prepared += 1 }
    #expect((first.readableBytes, second.readableBytes, prepared) == (0, 1, 1))
    #expect(try #require(door.shut()) >= before)
    #expect(door.shut() == nil)
    #expect(try received() == [1, 2])
  }

  @Test("an answer that finds the door shut is left to the event loop")
  func shut() throws {
    open()
    #expect(door.shut() == nil)
    var answer = ByteBuffer(bytes: [1])
    door.send(&answer)
    #expect(answer.readableBytes == 1)
    #expect(try received().isEmpty)
  }

  @Test("what the system does not take at once is left to the event loop")
  func rest() throws {
    open()
    let bytes = (0..<200_000).map { UInt8($0 % 251) }
    var answer = ByteBuffer(bytes: bytes)
    door.send(&answer)
    #expect(1..<bytes.count ~= answer.readableBytes)
    #expect(door.shut() == nil)
    #expect(try received() + answer.readableBytesView == bytes)
  }
}
