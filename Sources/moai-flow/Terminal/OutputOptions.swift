import ArgumentParser
import MoaiFlow

/// Whether a program or a person reads the answer.
struct OutputOptions: ParsableArguments {
  @Flag(help: "Print the output as JSON.")
  var json = false

  /// Prints one JSON document on one line, for every reader there is.
  func write(_ json: StateValue) throws(Failure) {
    try Terminal.write(json.line)
  }
}
