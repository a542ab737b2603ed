import MoaiCRDT
import MoaiFlow

extension SimulatedWorld {
  /// Two folders have the same files, both gain writes, and both are uploaded at once.
  func makeTwins(of folder: SimulatedFolder, _ dice: inout SplitMix64) {
    let twin = folders[dice.below(folders.count)]
    guard twin !== folder else { return }
    log.note(event: "\(twin.name) gets the files of \(folder.name)")
    twin.replace(by: folder.replica)
    for _ in 0...dice.below(3) {
      for one in [folder, twin] { one.write(SplitMix64(seed: dice.next())) }
    }
    for one in [folder, twin] { courier.send { await one.upload() } }
  }

  /// Uploads every folder, and repeats an upload that a hub's restart interrupts.
  func uploadAllFolders() async {
    for folder in folders {
      var attempts = 0
      while !(await folder.upload()) {
        attempts += 1
        if attempts == 18 {
          log.violation("§5.6", "the upload of \(folder.name) does not finish")
          break
        }
        await clock.pass(100)
      }
    }
  }
}
