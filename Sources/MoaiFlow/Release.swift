/// The version of MoaiFlow: of the program, the hub and each package, which all read it here.
///
/// `Tools/version` prints and changes it, together with the copy in the Python client, which is a file of its own. A test compares them.
package enum Release {
  package static let version = "0.8.0"
}
