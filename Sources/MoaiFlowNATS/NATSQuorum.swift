import MoaiCRDT
import MoaiFlow

/// Decides from a `STREAM.INFO` response whether its sender still leads the stream.
///
/// A leader that is cut off keeps responding with its old state, long after the other servers have replaced it. But it
/// also reports when it last heard from each of them, and they wait at least 4 s before they elect another leader.
enum NATSQuorum {
  /// The longest silence of a follower that counts as contact, in nanoseconds. Raft heartbeats can be 2 s apart.
  private static let silenceLimit: Int64 = 2_500_000_000

  static func isConfirmed(by stream: StateValue) -> Bool {
    // A server without a cluster is its own majority.
    guard let cluster = stream["cluster"], let replicas = stream["config"]?["num_replicas"]?.intValue, replicas > 1
    else { return true }
    guard cluster["leader"]?.stringValue?.isEmpty == false else { return false }
    let followers = cluster["replicas"]?.arrayValue ?? []
    // `active` is 0 for a follower that the leader has never heard from.
    let recent = followers.count { (1...silenceLimit).contains($0["active"]?.intValue ?? 0) }
    return 2 * (recent + 1) > followers.count + 1
  }
}
