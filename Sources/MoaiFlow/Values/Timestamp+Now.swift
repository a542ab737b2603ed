public import MoaiCRDT

extension Timestamp {
  /// The time of the system clock, in whole milliseconds.
  ///
  /// Two calls can return the same value. Use `successor` or a `HybridLogicalClock` if each must be later than the last.
  public static var now: Timestamp { Timestamp(milliseconds: SystemTime.wallMilliseconds) }
}
