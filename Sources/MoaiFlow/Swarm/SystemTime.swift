import CMoaiSystem

/// The machine's clocks. The core never reads them, and gets its time as an argument.
enum SystemTime {
  /// Never goes back, and keeps counting while the machine sleeps.
  static var monotonicMilliseconds: Int64 { moai_monotonic_milliseconds() }

  /// Since 1970.
  static var wallMilliseconds: Int64 { moai_wall_milliseconds() }
}
