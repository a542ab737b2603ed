import MoaiCRDT
import MoaiFlow

/// What the hubs of one engine have named of their settings: `{"ask_after_ms": {"value": 5000, "by": "a:/var/lib/moai-flow"}}`.
///
/// A setting holds until the hub that named it starts without it, or another one starts and names something else. What a newer version
/// has written here stays as it is.
struct SettingsNote: Sendable, Hashable {
  /// What one hub has to say.
  struct Naming: Sendable {
    /// The same after a restart.
    let hub: String
    let values: HubSettings
    let named: Set<HubSetting>
  }

  private var fields = StateObject.empty

  init() {}

  /// What is no object counts as empty: the next hub that names something puts it right.
  init(_ bytes: [UInt8]) {
    fields = (try? JSONParser().parse(bytes))?.objectValue ?? .empty
  }

  var bytes: [UInt8] { JSONWriter.bytes(.object(fields)) }

  /// Nil: nobody names it.
  subscript(setting: HubSetting) -> (value: StateValue, hub: String)? {
    guard let entry = fields[setting.field], let value = entry["value"] else { return nil }
    return (value, entry["by"]?.stringValue ?? "")
  }

  /// Takes the word of a hub that starts: for what it names, and for what it named before and does not any more.
  mutating func start(_ naming: Naming) {
    for setting in HubSetting.allCases where naming.named.contains(setting) || self[setting]?.hub == naming.hub {
      fields = fields.removing(setting.field)
    }
    fillIn(naming)
  }

  /// Takes the word of a hub that runs, for what nobody else names.
  mutating func fillIn(_ naming: Naming) {
    for setting in naming.named where self[setting] == nil {
      fields = fields.setting(setting.field, to: ["value": naming.values[setting], "by": StateValue(naming.hub)])
    }
  }

  /// What holds at a hub: its own values where nobody names any, or one that it cannot read.
  func settings(over own: HubSettings) -> HubSettings {
    HubSetting.allCases.reduce(own) { settings, setting in
      self[setting].flatMap { settings.setting(setting, to: $0.value) } ?? settings
    }
  }
}
