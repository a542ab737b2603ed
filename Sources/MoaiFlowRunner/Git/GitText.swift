extension [String] {
  /// The input of a git command with `-z --stdin`.
  var nulSeparated: [UInt8] { flatMap { Array<UInt8>($0.utf8) + [0] } }
}

extension String {
  /// The path in a line of `git ls-files --stage`.
  var afterTab: String { String(decoding: utf8.drop { $0 != UInt8(ascii: "\t") }.dropFirst(), as: UTF8.self) }
}
