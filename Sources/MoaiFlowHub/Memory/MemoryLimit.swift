import Foundation

/// The most memory that a hub's process may use.
struct MemoryLimit: Sendable {
  enum Source: Sendable {
    /// ``HubConfiguration/memoryBytes``
    case configuration
    case controlGroup
    /// `RLIMIT_DATA`, which also counts reserved memory, such as the stacks of threads.
    case dataSegment
  }

  static let smallest = 256_000_000

  let bytes: Int
  let source: Source

  /// Above this, writes cannot add data. The system's limits leave less room, so that they refuse as late as possible.
  var growthCeiling: Int { bytes / 100 * (source == .configuration ? 75 : 88) }
  /// Above this, the hub drops caches and closes idle swarms.
  var reliefMark: Int { growthCeiling / 5 * 4 }
  /// The hub starts no work that would take it above this.
  var workCeiling: Int { bytes / 100 * 92 }

  /// The part of the limit that the process uses now.
  func measureUse() -> Int {
    guard let memory = SystemResources.memory else { return 0 }
    guard source != .configuration else { return memory.resident }
    // The reserved size stays after memory is freed, so it cannot count in full.
    return source == .dataSegment ? min(memory.reserved, memory.anonymous + bytes / 3) : memory.anonymous
  }
}

extension MemoryLimit {
  /// The configured limit, or else the lowest limit at which Linux would end the process.
  init?(_ configuration: HubConfiguration) {
    let limits =
      configuration.memoryBytes.map { [Self(bytes: $0, source: .configuration)] }
      ?? (configuration.ownsProcess ? Self.ofSystem(reading: SystemResources.text(of:)) : [])
    guard let lowest = limits.min(by: { $0.bytes < $1.bytes }) else { return nil }
    self = lowest
  }

  static func ofSystem(reading text: (_ path: String) -> String?) -> [MemoryLimit] {
    func field(after prefix: String = "", in path: String) -> Substring? {
      text(path)?.split(separator: "\n").first { $0.hasPrefix(prefix) }?.dropFirst(prefix.count).split(separator: " ")
        .first
    }
    let group = field(after: "0::", in: "/proc/self/cgroup") ?? ""
    let fields: [(Substring?, Source)] = [
      (field(after: "Max data size", in: "/proc/self/limits"), .dataSegment),
      (field(in: "/sys/fs/cgroup\(group)/memory.max"), .controlGroup),
    ]
    return fields.compactMap { field, source in field.flatMap { Int($0) }.map { Self(bytes: $0, source: source) } }
  }
}
