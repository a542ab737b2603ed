/// How many bytes of frames to request at once.
///
/// A page delays every other response on its connection, including the pings that keep it open. The size therefore
/// adapts, so that a page takes about half a second at most.
struct PageSize: Sendable {
  private static let range = (64 << 10)...(4 << 20)
  private static let target = Duration.milliseconds(500)

  private(set) var bytes = 256 << 10

  /// Records a page that arrived. A failed request has 0 bytes.
  mutating func note(bytes received: Int, in time: Duration) {
    if time > PageSize.target * 2 {
      bytes = max(PageSize.range.lowerBound, Int(Double(min(bytes, received)) * (PageSize.target / time)))
    } else if time < PageSize.target / 2, received >= bytes / 4 {
      bytes = min(PageSize.range.upperBound, 2 * bytes)
    }
  }
}
