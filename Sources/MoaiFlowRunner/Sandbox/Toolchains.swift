import Foundation
import MoaiFlow
import MoaiFlowSetup
import MoaiFlowWorkspace

/// Finds the programs and libraries that a sandbox can read. Folders that also hold credentials are left out.
struct Toolchains: Sendable {
  private static let system = [
    "/usr", "/etc", "/opt", "/sys", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/nix/store", "/snap",
  ]
  private static let inHome =
    [
      ".pyenv", ".rustup", ".nvm", ".rbenv", ".asdf", ".volta", ".sdkman/candidates", ".tool-versions", ".local/lib",
      ".local/pipx", ".local/state/mise/trusted-configs",
    ] + ["uv/python", "uv/tools", "pipx", "mise", "swiftly"].map { ".local/share/\($0)" }
  private static let variables = ["JAVA_HOME", "RUSTUP_HOME", "GOROOT", "PYENV_ROOT", "VIRTUAL_ENV", "CONDA_PREFIX"]
  /// A folder with one of these is a single installation.
  private static let markers = ["conda-meta", "pyvenv.cfg", "Cellar", "go.env", "codex-package.json"]

  private let environment: [String: String]
  private let home: String
  private let project: String
  private let commands: [String]

  init(for settings: RunnerSettings, environment: [String: String], home: String, project: String) {
    self.environment = environment
    self.home = home
    self.project = project
    commands =
      [settings.check, settings.setup ?? "", settings.agents.wrapper ?? ""] + settings.regenerations.map(\.command)
      + settings.agents.allChoices.map { $0.kind == .claude || $0.kind == .codex ? $0.name : $0.text }
  }

  static func namesCertificates(_ variable: String) -> Bool {
    ["SSL_CERT_FILE", "SSL_CERT_DIR", "NODE_EXTRA_CA_CERTS", "PIP_CERT", "GIT_SSL_CAINFO"].contains(variable)
      || variable.hasSuffix("_CA_BUNDLE")
  }

  /// The part of Mise's global settings that its shims need. The other parts can hold secrets.
  var miseSettings: String? {
    let folder = environment["XDG_CONFIG_HOME"] ?? "\(home)/.config"
    let settings = ["experimental", "idiomatic_version_file_enable_tools", "trusted_config_paths"]
    return SmallFile.text("\(folder)/mise/config.toml").flatMap { text in
      try? TOMLSettings(text).keeping {
        ["tools", "alias", "tool_alias"].contains($0[0]) || $0[0] == "settings" && settings.contains($0.last ?? "")
      }.text
    }
  }

  /// Moves the store of pnpm to the private cache. By default it is in pnpm's read-only folder, or in the checkout.
  var storeVariables: [String: String] {
    guard ProgramPath(environment).find("pnpm") != nil else { return [:] }
    let folder = "\(home)/.cache/pnpm"
    return ["PNPM_HOME": folder, "npm_config_store_dir": "\(folder)/store", "pnpm_config_store_dir": "\(folder)/store"]
  }

  /// The installations of the programs that the run's commands start. An update during the run can move them.
  var programPaths: [String] { safe(programFiles) }

  var paths: [String] {
    var found = Toolchains.system + Toolchains.inHome.map { "\(home)/\($0)" } + programFiles
    found += environment.filter { Toolchains.variables.contains($0.key) || Toolchains.namesCertificates($0.key) }.values
    found += (environment["PATH"] ?? "").split(separator: ":").flatMap { installation(around: String($0)) }
    let libraries = (try? String(contentsOfFile: "/proc/self/maps", encoding: .utf8)) ?? ""
    found += Set(
      libraries.split(separator: "\n").filter { $0.hasSuffix(".so") }.map {
        PathName.folder(of: String($0.drop { $0 != "/" }))
      })
    return safe(found)
  }

  private var programFiles: [String] {
    // Scripts outside the project, as in `sh ~/agent.sh`.
    let named = commands.flatMap(ShellScanner.commands).flatMap { command -> [String] in
      let words = command.words.prefix(3).map { HomeFolder.expanding($0.text) }
      let isInterpreter = ["sh", "bash", "python", "node"].contains {
        PathName.components(of: words.first ?? "").last?.hasPrefix($0) == true
      }
      return words.prefix(1).compactMap(ProgramPath(environment).find)
        + (isInterpreter ? words.dropFirst().filter { $0.first != "-" }.prefix(1) : [])
    }
    let interpreters =
      [".venv", "venv"].map { "\(project)/\($0)/bin/python" }
      + ["python", "python3", "mise"].compactMap(ProgramPath(environment).find)
    return (named + interpreters).filter { $0.first == "/" && FileKind(at: $0) != .folder }.flatMap(files(ofProgram:))
  }

  /// Leaves out missing paths, repetitions, and folders that contain the home folder.
  private func safe(_ found: [String]) -> [String] {
    var kept: [String] = []
    for path in Set(
      found.filter { $0.first == "/" && !$0.contains("/..") }.map {
        "/" + PathName.components(of: $0).joined(separator: "/")
      }
    ).sorted() {
      guard let real = FileKind.real(path), PathName.relative(path, to: project) == nil,
        Toolchains.system.contains(path)
          || [home, "/tmp", "/run", "/dev"].allSatisfy({ PathName.relative($0, to: real) == nil })
      else { continue }
      // The private home folder covers the system folder that it is in.
      let isInHome = PathName.relative(path, to: home) != nil
      if !kept.contains(where: {
        PathName.relative(path, to: $0) != nil && isInHome == (PathName.relative($0, to: home) != nil)
      }) {
        kept.append(path)
      }
    }
    return kept
  }

  /// A folder of programs, with the libraries beside it.
  private func installation(around folder: String) -> [String] {
    let prefix = PathName.folder(of: folder)
    if folder.hasSuffix("/shims")
      || Toolchains.markers.contains(where: { FileKind(at: "\(prefix)/\($0)") != .none })
    {
      return [folder, prefix]
    }
    let isPrefix =
      folder.hasSuffix("/bin") && ![home, "\(home)/.local"].contains(prefix) && !prefix.hasSuffix("/.local")
    return [folder] + (isPrefix ? ["lib", "lib64", "libexec", "include", "share"].map { "\(prefix)/\($0)" } : [])
  }

  /// A program can be a chain of links into a package.
  private func files(ofProgram path: String) -> [String] {
    let chain = sequence(first: path) { link in
      (try? FileManager.default.destinationOfSymbolicLink(atPath: link)).map {
        PathName.absolute($0, from: PathName.folder(of: link))
      }
    }
    return (chain.prefix(8) + [FileKind.real(path) ?? path]).flatMap { file -> [String] in
      if let packages = PathName.ancestry(of: file).last(where: {
        $0.hasSuffix("/node_modules") || $0.hasSuffix("/site-packages")
      }) {
        return [packages]
      }
      let folder = PathName.folder(of: file)
      // An updater can point the link at another version while a command starts.
      if folder.hasSuffix("/versions") { return [folder] }
      return folder.hasSuffix("/bin") ? installation(around: folder) : [file]
    }
  }
}
