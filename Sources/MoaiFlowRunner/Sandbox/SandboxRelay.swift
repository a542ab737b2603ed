import CMoaiSystem
import Foundation
import MoaiFlow
package import MoaiFlowWorkspace

/// The first program in a sandbox. It connects loopback ports to the runner's sockets, and then becomes the command.
package enum SandboxRelay {
  /// The hidden first argument of `moai-flow` that selects the relay.
  package static let commandName = "relay-command"

  package static func main(_ command: [String]) throws(WorkspaceError) -> Never {
    guard let program = command.first else {
      throw WorkspaceError(.usage, "'\(commandName)' is for internal use by 'moai-flow run'")
    }
    for port in PrivateFiles.names(in: Sandbox.socketFolder).compactMap({ Int32($0) }) {
      guard moai_relay_port(port, "\(Sandbox.socketFolder)/\(port)") == 0 else {
        throw WorkspaceError("cannot listen on port \(port) in the sandbox", code: errno)
      }
    }
    for number in [SIGINT, SIGPIPE] { signal(number, SIG_DFL) }
    var none = sigset_t()
    sigemptyset(&none)
    pthread_sigmask(SIG_SETMASK, &none, nil)
    execvp(program, command.map { strdup($0) } + [nil])
    perror("cannot run \(program) in the sandbox; add its folder with --allow-path")
    exit(127)
  }
}
