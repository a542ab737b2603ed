import Foundation
import MoaiFlow
import MoaiFlowClient
import MoaiFlowHub

/// A file that holds the key with which an agent signs its votes: 32 bytes in Base64, for its owner's eyes only.
struct VotingKeyFile {
  let path: String

  /// Bytes of a key in Base64, and of what an editor may have put around it.
  private static let limit = 1_024

  /// The key; a file that is not there is made, with a new one.
  func keyOrNew() throws(Failure) -> VotingKey {
    if FileManager.default.fileExists(atPath: path) { return try key() }
    let key = VotingKey()
    do {
      try PrivateFile.write(Array(Data(key.privateKey).base64EncodedString().utf8) + [UInt8(ascii: "\n")], to: path)
    } catch {
      throw Failure(.engine, "\(error)")
    }
    return key
  }

  func key() throws(Failure) -> VotingKey {
    guard let text = try? InputFile(path: path).text(limit: VotingKeyFile.limit) else {
      throw Failure(.usage, "--key: \(path) cannot be read; create it with 'moai-flow agents register NAME --key FILE'")
    }
    guard let data = Data(base64Encoded: text.trimmingCharacters(in: .whitespacesAndNewlines)),
      let key = VotingKey(privateKey: Array(data))
    else {
      throw Failure(
        .usage,
        "--key: \(path) must hold a key: 32 bytes in Base64; pass the file from 'moai-flow agents register --key'")
    }
    return key
  }
}
