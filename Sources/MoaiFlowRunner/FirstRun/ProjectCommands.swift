import Foundation
import MoaiCRDT
import MoaiFlow
import MoaiFlowWorkspace

/// The usual commands of a project, as its files suggest them.
struct ProjectCommands: Equatable {
  var check: String
  var setup: String?
  var caches: [String] = []
  /// The words by which a command selects the environment that the setup creates. Empty if every command uses it.
  var environmentWords: [String] = []

  /// A check that uses the user's own Python environment has no use for a second one.
  func isSetupUsed(by check: String) -> Bool {
    environmentWords.isEmpty || environmentWords.contains { check.contains($0) }
  }
}

/// Detects the build tool of a folder.
struct ProjectDetector {
  let folder: String

  var commands: ProjectCommands? { python ?? node ?? compiled ?? cmake ?? make }

  var isProject: Bool {
    has("pyproject.toml", "setup.py", "requirements.txt", "manage.py", "package.json") || compiled ?? make != nil
      || text("CMakeLists.txt").lowercased().contains("project(")
  }

  private func has(_ names: String...) -> Bool { names.contains { FileKind(at: "\(folder)/\($0)") != .none } }
  private func text(_ name: String) -> String { SmallFile.text("\(folder)/\(name)") ?? "" }

  private var compiled: ProjectCommands? {
    if has("Cargo.toml") {
      return ProjectCommands(
        check: "cargo test" + (text("Cargo.toml").contains("[workspace]") ? " --workspace" : ""), caches: ["target"])
    }
    // Without `-v`, Go prints no single tests to count.
    if has("go.mod") { return ProjectCommands(check: "go test -v ./...") }
    return has("Package.swift") ? ProjectCommands(check: "swift test", caches: [".build"]) : nil
  }

  private var cmake: ProjectCommands? {
    guard has("CMakeLists.txt"), text("CMakeLists.txt").lowercased().contains("test") else { return nil }
    let switches = text("CMakeLists.txt").matches(of: /(?i)option *\( *(\w*TEST(?:S|ING)?)\s/).map { " -D\($0.1)=ON" }
    return ProjectCommands(
      check:
        "cmake -B build\(Set(switches).sorted().joined()) && cmake --build build && ctest --test-dir build --output-on-failure --no-tests=error",
      caches: ["build"])
  }

  private var make: ProjectCommands? {
    let lines = ["GNUmakefile", "makefile", "Makefile"].flatMap { text($0).split(whereSeparator: \.isNewline) }
    let target = ["test", "check", "tests"].first { name in
      lines.contains { $0.hasPrefix("\(name):") || $0.hasPrefix("\(name) :") }
    }
    return target.map { ProjectCommands(check: "make \($0)") }
  }

  private var node: ProjectCommands? {
    guard let package = SmallFile.json("\(folder)/package.json"),
      let script = package.at("scripts", "test").stringValue, !script.contains("no test specified")
    else { return nil }
    let tool = has("pnpm-lock.yaml") ? "pnpm" : has("yarn.lock") ? "yarn" : "npm"
    guard
      ["dependencies", "devDependencies", "workspaces"].contains(where: { ![.null, [:]].contains(package.at($0)) })
    else { return ProjectCommands(check: "\(tool) test") }
    let setup =
      tool != "npm"
      ? "\(tool) install --frozen-lockfile" : has("package-lock.json") ? "npm ci" : "npm install --no-package-lock"
    return ProjectCommands(check: "\(tool) test", setup: setup, caches: ["node_modules"])
  }

  private var python: ProjectCommands? {
    let manifest = text("pyproject.toml")
    let isPackage = has("setup.py") || ["[project]", "[build-system]"].contains { manifest.contains($0) }
    let isPoetry = has("poetry.lock") || manifest.contains("[tool.poetry")
    let hasTests = ["", "/tests", "/test"].contains {
      PrivateFiles.names(in: folder + $0).contains { $0.hasPrefix("test") && $0.hasSuffix(".py") }
    }
    guard
      isPackage || isPoetry || has("uv.lock", "manage.py")
        || hasTests && (has("requirements.txt") || node ?? compiled ?? cmake ?? make == nil)
    else { return nil }
    let extra = testGroup(in: manifest, table: "project.optional-dependencies")
    let group = testGroup(in: manifest, table: "dependency-groups")
    // The commit hook runs the Python of `.venv`, which is the clone's own in the sandbox.
    let hookTool = has(".venv/bin/pre-commit") ? " pre-commit" : ""
    if has("uv.lock") {
      let tools = hookTool.isEmpty ? "" : " && uv pip install -q\(hookTool)"
      let options = (group.map { " --group \($0)" } ?? "") + (extra.map { " --extra \($0)" } ?? "")
      let missing = text("uv.lock").contains("name = \"pytest\"") || usesDjangoRunner ? "" : " --with pytest"
      return ProjectCommands(
        check: "uv run --no-sync\(missing) python \(testArguments)", setup: "uv sync --frozen" + options + tools,
        caches: [".venv"], environmentWords: ["uv run", ".venv"])
    }
    let pytest = usesDjangoRunner ? "" : " pytest"
    if isPoetry {
      let groups = ["test", "tests"].filter { manifest.contains("[tool.poetry.group.\($0)]") }.map { " --with \($0)" }
      let options = groups.joined() + (extra.map { " --extras \($0)" } ?? "")
      let tools = (text("poetry.lock").contains("name = \"pytest\"") ? "" : pytest) + hookTool
      // Poetry installs into the active environment, which must be the clone's own.
      let activation = "(test -x .venv/bin/pip || python3 -m venv .venv) && . .venv/bin/activate"
      return ProjectCommands(
        check: ".venv/bin/python \(testArguments)",
        setup: "\(activation) && poetry install -n\(options)" + (tools.isEmpty ? "" : " && pip install -q\(tools)"),
        caches: [".venv"], environmentWords: ["poetry run", ".venv"])
    }
    let tests = [
      "requirements-test.txt", "test-requirements.txt", "tests/requirements.txt", "requirements/tests.txt",
      "requirements/test.txt", "requirements-dev.txt", "requirements_dev.txt", "dev-requirements.txt",
    ]
    let files = (["requirements.txt"].filter { has($0) } + tests.filter { has($0) }.prefix(1)).map { " -r \($0)" }
      .joined()
    let packages =
      files + (group.map { " --group \($0)" } ?? "") + (isPackage ? " -e " + (extra.map { "'.[\($0)]'" } ?? ".") : "")
    let requirements = pytest + hookTool + packages
    // Dependency groups need a recent pip.
    let create = "python3 -m venv \(group == nil ? "" : "--upgrade-deps ").venv"
    return ProjectCommands(
      check: ".venv/bin/python \(testArguments)",
      setup:
        "(test -x .venv/bin/pip || \(create)) && .venv/bin/pip install -q\(requirements.isEmpty ? " django" : requirements)",
      caches: [".venv"], environmentWords: [".venv"])
  }

  /// Pytest can test a Django project only with a plugin, which needs the name of the settings.
  private var usesDjangoRunner: Bool {
    has("manage.py")
      && !["pytest.ini", "pyproject.toml", "setup.cfg", "tox.ini"].map(text).contains {
        $0.contains("pytest") && ($0.contains("DJANGO_SETTINGS_MODULE") || $0.contains("--ds"))
      }
  }

  /// The arguments of Python that run the tests.
  private var testArguments: String {
    if usesDjangoRunner { return "manage.py test --noinput" }
    // Pytest does not find these files by itself. It gets no `-q`, because a second one would hide its counts.
    return "-m pytest" + (has("tests") ? "" : ["tests.py", "test.py"].filter { has($0) }.map { " \($0)" }.joined())
  }

  private func testGroup(in manifest: String, table: String) -> String? {
    let lines = manifest.split(whereSeparator: \.isNewline).drop { !$0.hasPrefix("[\(table)]") }.dropFirst().prefix {
      $0.first != "["
    }
    return ["test", "tests", "testing", "dev"].first { name in
      lines.contains { $0.prefix { $0 != " " && $0 != "=" } == name }
    }
  }
}
