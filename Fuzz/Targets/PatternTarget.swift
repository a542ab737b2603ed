import MoaiFlow

/// File patterns as people and models write them.
package enum PatternTarget: FuzzTarget {
  package static let name = "pattern"
  package static let words = ["**/", "{a,b}", "[[:digit:]]", "[id]", "./", "\\"]

  package static func seeds() -> [[UInt8]] {
    ["src/**/*.{ts,tsx}", "app/[id]/**", #"src\api\user.ts"#, "./v[[:digit:]].txt ", #"a/\{b,c}/"#].map {
      Array($0.utf8)
    }
  }

  package static func check(_ input: [UInt8]) throws(Finding) -> Bool {
    let text = String(decoding: input, as: UTF8.self)
    if !text.utf8.contains(UInt8(ascii: "/")), let literal = try? FilePattern("/" + FilePattern.escaping(text)) {
      try Finding.unless(literal.matches(text), "\(literal) does not match the name that it escapes")
    }
    guard let patterns = try? FilePattern.expanding(text) else { return false }
    try Finding.unless(!patterns.isEmpty, "an accepted pattern covers nothing")
    for pattern in patterns {
      try Finding.unless((try? FilePattern(pattern.description)) == pattern, "\(pattern) cannot be stored")
    }
    return true
  }
}
