extension String {
  /// The last `count` digits of a number, with zeros before it if it has fewer.
  @inlinable @inline(__always)  // A constant radix needs no division.
  package init(_ number: UInt64, radix: UInt64 = 10, digits count: Int) {
    self.init(unsafeUninitializedCapacity: count) { text in
      var rest = number
      for place in (0..<count).reversed() {
        let digit = UInt8(truncatingIfNeeded: rest % radix)
        text[place] = digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
        rest /= radix
      }
      return count
    }
  }
}
