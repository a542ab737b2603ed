import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowHub
import MoaiFlowWorkspace

/// Which servers keep the swarms of a data folder: a hub notes it there, and the note outlives it.
///
/// While no hub runs nobody must begin others in the folder, or go on with those that it had before.
struct ServersNote {
  let path: String

  init(folder: String) { path = PathName.of("servers.json", in: folder) }

  /// As `--engine` takes them; nil: the swarms are in the folder.
  var servers: String? {
    guard FileKind(at: path) == .file else { return nil }
    let data = FileManager.default.contents(atPath: path) ?? Data()
    let json = data.count < 4_096 ? try? JSONParser().parse(Array(data)) : nil
    return json?["servers"]?.stringValue ?? "nats://HOST:PORT"
  }

  func write(_ servers: [String]) throws(HubFileError) {
    let json: StateValue = ["servers": StateValue(servers.joined(separator: ","))]
    try PrivateFile.write(JSONWriter.bytes(json, style: .spaced) + [UInt8(ascii: "\n")], to: path)
  }

  func remove() { unlink(path) }
}

extension DataFolder {
  /// That servers keep the swarms of the folder, and what to do while no hub answers; nil: they are in it.
  var absence: (problem: String, step: String)? {
    let note = ServersNote(folder: path)
    guard !isOnServers, let servers = note.servers else { return nil }
    let (place, address) = (ShellWord.quoted(absolutePath), ShellWord.quoted(servers.harmless))
    return (
      "the swarms of \(absolutePath) are stored on NATS servers",
      """
      start the folder's hub ('moai-flow serve --data \(place) --engine \(address)'), use another hub with --hub, \
      or, if the command needs no hub, pass --data \(address); to store swarms in the folder instead, delete \
      \(note.path)
      """
    )
  }

  /// - Throws: if servers keep its swarms.
  func requireOwnSwarms() throws(Failure) {
    if let absence { throw Failure(.usage, "\(absence.problem); \(absence.step)") }
  }

  /// The same for who starts a hub there, which the environment may tell where its swarms are.
  func requireOwnPlace() throws(Failure) {
    if TargetOptions.value(nil, or: "MOAI_FLOW_ENGINE") == nil { try requireOwnSwarms() }
  }
}
