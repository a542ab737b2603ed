import HTTPTypes
import MoaiFlow

// A Swift program that was built with 0.5.0 or earlier cannot read settings with a size limit above 512 KiB. It sees that
// limit instead, and does not lower the real one when it writes the settings back.
extension HubRequest {
  /// That client sends none of the headers that other HTTP clients send by default.
  private var isFromReleasedSwiftClient: Bool {
    ![HTTPField.Name.userAgent, .accept, .acceptEncoding, .connection].contains(where: headers.contains)
  }

  func readable(_ settings: SwarmSettings) -> SwarmSettings {
    guard isFromReleasedSwiftClient else { return settings }
    var settings = settings
    settings.limits.valueBytes = min(settings.limits.valueBytes, SwarmLimits.releasedValueBytes)
    return settings
  }

  /// The settings in the body.
  func settings() throws -> SwarmSettings {
    var json = try json()
    if isFromReleasedSwiftClient, json["limits"]?["value_bytes"] == StateValue(SwarmLimits.releasedValueBytes) {
      json["limits"]?["value_bytes"] = .none
    }
    return try SwarmSettings(json: json)
  }
}
