import Foundation
import Logging
import MoaiFlow

/// Keeps a hub's settings equal to those of all hubs that share its engine, by a ``SettingsNote`` there.
actor SharedSettings {
  /// How often a hub looks. Raising it lets hubs differ for longer; lowering it costs the engine more questions.
  static let interval = Duration.milliseconds(500)
  private static let note = "settings"

  private let notes: any SharedNotes
  private let own: SettingsNote.Naming
  private let logger: Logger
  /// As it was last; nil: this hub has not had its say yet.
  private var seen: SettingsNote?

  init(_ notes: any SharedNotes, _ configuration: HubConfiguration, logger: Logger) {
    let (values, usual) = (HubSettings(configuration), HubSettings(HubConfiguration()))
    own = SettingsNote.Naming(
      hub: configuration.name ?? ProcessInfo.processInfo.hostName, values: values,
      named: configuration.namedSettings.union(HubSetting.allCases.filter { values[$0] != usual[$0] }))
    self.notes = notes
    self.logger = logger
  }

  /// Tells the others what this hub names, and hears what they do.
  ///
  /// - Returns: what holds now.
  /// - Throws: while the engine does not answer.
  func synchronise() async throws(JournalError) -> HubSettings {
    while true {
      let stored = try await notes.note(SharedSettings.note)
      let found = stored.map { SettingsNote($0.bytes) } ?? SettingsNote()
      var note = found
      if seen == nil { note.start(own) } else { note.fillIn(own) }
      if note != found, try await !notes.replaceNote(SharedSettings.note, at: stored?.version ?? 0, by: note.bytes) {
        continue
      }
      let settings = note.settings(over: own.values)
      for setting in HubSetting.allCases where note[setting]?.value != seen?[setting]?.value {
        log(setting, in: note, holding: settings[setting])
      }
      seen = note
      return settings
    }
  }

  private func log(_ setting: HubSetting, in note: SettingsNote, holding value: StateValue) {
    var metadata: Logger.Metadata = ["setting": "\(setting.rawValue)", "value": "\(value)"]
    guard let named = note[setting] else {
      return logger.notice("no hub specifies this setting any more, so the default applies", metadata: metadata)
    }
    // As JSON: what another process has written stays one line of text.
    metadata["named_by"] = "\(StateValue(named.hub))"
    if named.value != value {
      metadata["named"] = "\(named.value)"
      logger.warning(
        "this hub does not support a setting from another hub and keeps its own value; upgrade this hub",
        metadata: metadata)
    } else if own.named.contains(setting), own.values[setting] != value {
      metadata["own"] = "\(own.values[setting])"
      logger.warning(
        """
        a hub that started later set a different value, which now applies to this hub too; configure all hubs with \
        the same value
        """,
        metadata: metadata)
    } else {
      logger.notice("a setting now applies to all hubs", metadata: metadata)
    }
  }
}
