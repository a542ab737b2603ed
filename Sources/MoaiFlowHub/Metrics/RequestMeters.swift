import CoreMetrics
import Dispatch
import HTTPTypes
import Synchronization

/// Measures one request, from its arrival until its response is written or dropped.
final class RequestMeasurement: Sendable {
  private struct State {
    var series: RequestMeters.Series?
    var isOver = false
  }

  private let start = DispatchTime.now().uptimeNanoseconds
  private let active: Meter
  private let state = Mutex(State())

  init(under active: Meter) {
    self.active = active
    active.increment()
  }

  deinit { end() }

  func answered(_ series: RequestMeters.Series) { state.withLock { $0.series = series } }

  func end() {
    let ended = state.withLock { state -> State? in
      defer { state.isOver = true }
      return state.isOver ? nil : state
    }
    guard let ended else { return }
    active.decrement()
    guard let series = ended.series else { return }
    series.count.increment()
    series.duration.recordNanoseconds(DispatchTime.now().uptimeNanoseconds - start)
    series.errors?.increment()
  }
}

/// The counts and durations of requests by route, method and status, and the number of those in progress.
final class RequestMeters: Sendable {
  struct Series: Sendable {
    let count: Counter
    let duration: CoreMetrics.Timer
    /// Nil: the answer is no error.
    let errors: Counter?
  }

  private struct Key: Hashable {
    let route: String
    let method: String
    let status: Int
  }

  private struct Known {
    var active: [String: Meter] = [:]
    var series: [Key: Series] = [:]
  }

  private let known = Mutex(Known())

  init() {}

  /// The label of a method. Rare methods share one, so that clients cannot create many series.
  static func label(of method: HTTPRequest.Method) -> String {
    switch method {
    case .get, .post, .put, .delete, .patch, .head, .options, .trace: method.rawValue
    default: "_OTHER"
    }
  }

  func active(_ method: String) -> Meter {
    known.withLock { known in
      if let meter = known.active[method] { return meter }
      let meter = Meter(label: "http.server.active_requests", dimensions: [("http.request.method", method)])
      known.active[method] = meter
      return meter
    }
  }

  func of(_ route: String, _ method: String, _ status: HTTPResponse.Status) -> Series {
    let key = Key(route: route, method: method, status: status.code)
    return known.withLock { known in
      if let series = known.series[key] { return series }
      let place = [("http.route", route), ("http.request.method", method)]
      let whole = place + [("http.response.status_code", "\(status.code)")]
      let series = Series(
        count: Counter(label: "hb.requests", dimensions: whole),
        duration: CoreMetrics.Timer(
          label: "http.server.request.duration", dimensions: whole, preferredDisplayUnit: .seconds),
        errors: status.code < 400
          ? nil : Counter(label: "hb.request.errors", dimensions: place + [("error.type", "\(status.code)")]))
      known.series[key] = series
      return series
    }
  }
}
