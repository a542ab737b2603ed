import Foundation
package import MoaiFlow

/// The short reservation that an edit takes, so that two sessions in one working tree do not change the same file.
///
/// It reserves a name, `edit:TREE:FILE`, and not a file pattern. A pattern would also block the file's copies in other
/// worktrees, which git can merge.
package enum EditReservation {
  /// How long it lasts after the session's last edit of the file.
  package static let defaultDuration = "5m"
  private static let purpose = "an edit"

  /// As few requests as the limit on names allows, because each one costs a disk flush.
  package static func requests(for names: [String], milliseconds: Int64) -> [ReservationRequest] {
    stride(from: 0, to: names.count, by: ReservationRequest.thingLimit).map { start in
      let part = names[start...].prefix(ReservationRequest.thingLimit)
      return ReservationRequest(names: Array(part), purpose: purpose, milliseconds: milliseconds)
    }
  }

  package static func isOne(_ reservation: Reservation) -> Bool {
    let request = reservation.request
    return request.purpose == purpose && request.files.isEmpty && request.names.allSatisfy(isEditName)
  }

  package static func name(of file: ProjectFile) -> String {
    // A reserved name has at most 512 bytes and no control characters.
    let isUsable = file.name.utf8.count <= 480 && file.name.utf8.allSatisfy { $0 >= 0x20 }
    return prefix(for: file.root) + (isUsable ? file.name : SmallFile.name(for: file.name))
  }

  /// The files that a reservation holds for editing in the working tree at `root`.
  package static func files(heldBy reservation: Reservation, in root: String) -> [ProjectFile] {
    guard reservation.request.names.contains(where: isEditName) else { return [] }
    let prefix = prefix(for: root).utf8
    return reservation.request.names.filter { $0.utf8.starts(with: prefix) }.map {
      ProjectFile(name: String(decoding: $0.utf8.dropFirst(prefix.count), as: UTF8.self), root: root)
    }
  }

  /// Replaces the reserved names in a message with the names of their files.
  package static func showingFiles(in message: String) -> String { message.replacing(/"edit:[0-9a-f]{8}:/, with: "\"") }

  private static func isEditName(_ name: String) -> Bool { name.utf8.starts(with: "edit:".utf8) }

  /// Machines that share a hub may have working trees at the same path.
  private static func prefix(for root: String) -> String { "edit:\(SmallFile.name(for: host + root).prefix(8)):" }

  private static let host: String = {
    var name = [CChar](repeating: 0, count: 257)
    gethostname(&name, 256)
    return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
  }()
}
