import Foundation
import Testing

@testable import MoaiFlowWorkspace

/// The search for a project's swarms, on real folders and repositories.
@Suite("a project's swarms are found like a git repository") struct ProjectTests {
  private let folder: TestFolder
  private let root: String

  init() throws {
    folder = try TestFolder()
    root = folder.path
  }

  private func make(_ names: String...) throws { for name in names { try folder.make(name) } }

  private func git(_ arguments: String..., in name: String = "") throws { try folder.git(arguments, in: name) }

  private func find(_ option: String? = nil, in place: String = "", _ variables: [String: String] = [:]) -> Project {
    let environment = variables.merging(["HOME": root + "/home"]) { given, _ in given }
    return Project.locate(ProjectQuery(option: option, environment: environment, workingFolder: folder[place]))
  }

  @Test("the nearest one upwards, from the project itself and from every folder in it")
  func upwards() throws {
    try make("p/.moai-flow", "p/a/b", "p/c/.moai-flow", "p/c/d", "q")
    for place in ["p", "p/a", "p/a/b"] {
      let found = find(in: place)
      #expect(found.dataFolder == "\(root)/p/.moai-flow" && found.origin == .upwards(from: "\(root)/\(place)"))
      #expect(found.root == "\(root)/p" && found.remarks == [])
    }
    #expect(find(in: "p/c/d").dataFolder == "\(root)/p/c/.moai-flow")
    #expect(find(in: "p/.moai-flow").dataFolder == "\(root)/p/.moai-flow", "from inside, too")
    let none = find(in: "q")
    #expect(none.dataFolder == "\(root)/home/.local/share/moai-flow" && none.origin == .user && none.root == nil)
  }

  @Test("the start is the option, else what a client says, else the working folder; what is no folder is passed over")
  func starts() throws {
    let variables = ["CLAUDE_PROJECT_DIR", "CURSOR_PROJECT_DIR", "GEMINI_PROJECT_DIR"]
    try make("option/.moai-flow", "work/.moai-flow", "home/mine/.moai-flow")
    for name in variables { try make("\(name)/.moai-flow") }
    var environment = Dictionary(uniqueKeysWithValues: variables.map { ($0, "\(root)/\($0)") })
    #expect(find("\(root)/option", in: "work", environment).dataFolder == "\(root)/option/.moai-flow")
    #expect(find("../option", in: "work", environment).dataFolder == "\(root)/option/.moai-flow")
    #expect(find("~/mine", in: "work", environment).dataFolder == "\(root)/home/mine/.moai-flow")
    for name in variables {
      let found = find(in: "work", environment)
      #expect(found.dataFolder == "\(root)/\(name)/.moai-flow" && found.start?.source == .variable(name))
      environment[name] = "\(root)/another/machine"
    }
    // A committed configuration names a colleague's folder.
    let found = find("/home/colleague/p", in: "work", environment)
    #expect(found.dataFolder == "\(root)/work/.moai-flow" && found.start?.source == .workingFolder)
    #expect(found.remarks.count == 4)
    #expect(found.remarks.first == "--project: /home/colleague/p is not on this machine and is ignored")
    #expect(found.remarks.last?.hasPrefix("GEMINI_PROJECT_DIR: ") == true)
    #expect(find("", in: "work").remarks == ["--project does not name a folder and is ignored"])
    #expect(find(in: "work", ["CLAUDE_PROJECT_DIR": ""]).remarks == [], "a variable that is empty is none")
    try Data().write(to: URL(fileURLWithPath: root + "/file"))
    #expect(find(root + "/file", in: "work").remarks == ["--project: \(root)/file is not a folder and is ignored"])
    #expect(find(in: "gone").start == nil)
  }

  @Test("a start that has no swarms does not lead to another start")
  func oneStart() throws {
    try make("p", "work/.moai-flow")
    let found = find(root + "/p", in: "work")
    #expect(found.origin == .user && found.start?.folder == "\(root)/p")
    let all = Project.alternatives(
      ProjectQuery(option: root + "/p", environment: ["HOME": root + "/home"], workingFolder: root + "/work"))
    #expect(
      all.map(\.dataFolder) == ["\(root)/work/.moai-flow", "\(root)/home/.local/share/moai-flow"], "but it is told of")
  }

  @Test("the user's own is where the XDG specification has it; without a home folder there is none")
  func own() {
    #expect(Project.userDataFolder(["HOME": "/h", "XDG_DATA_HOME": "/d"]) == "/d/moai-flow")
    #expect(Project.userDataFolder(["HOME": "/h", "XDG_DATA_HOME": "d"]) == "/h/.local/share/moai-flow")
    for environment in [[:], ["HOME": ""], ["HOME": "h"]] { #expect(Project.userDataFolder(environment) == nil) }
    #expect(Project.locate(ProjectQuery(environment: [:], workingFolder: root)).dataFolder == nil)
  }

  // MARK: Git

  @Test("a linked worktree of git has the swarms of the main one, or what is above that, unless it has its own")
  func worktrees() throws {
    try folder.repository("p/main")
    try git("worktree", "add", "-q", "../../elsewhere/linked", in: "p/main")
    try git("worktree", "add", "-q", "trees/inner", in: "p/main")
    try make("elsewhere/linked/src", "elsewhere/.moai-flow", "p/.moai-flow", "p/main/trees/inner/src")
    let places = ["elsewhere/linked/src", "elsewhere/linked", "p/main/trees/inner/src"]
    for place in places {
      let found = find(in: place)
      #expect(found.dataFolder == "\(root)/p/.moai-flow" && found.origin == .worktree(of: "\(root)/p/main"), "\(place)")
    }
    try make("p/main/.moai-flow")
    for place in places { #expect(find(in: place).dataFolder == "\(root)/p/main/.moai-flow") }
    // As newer versions of git write it, if they are asked to.
    let relative = "gitdir: ../../p/main/.git/worktrees/linked\n"
    try Data(relative.utf8).write(to: URL(fileURLWithPath: root + "/elsewhere/linked/.git"))
    #expect(find(in: places[0]).dataFolder == "\(root)/p/main/.moai-flow")
    try make("elsewhere/linked/.moai-flow")
    #expect(find(in: places[0]).dataFolder == "\(root)/elsewhere/linked/.moai-flow")
  }

  @Test(
    "all worktrees find the data folder in git's common folder, and other clones do not",
    arguments: [[], ["--bare"], ["--separate-git-dir", "elsewhere.git"]])
  func commonFolder(options: [String]) throws {
    try folder.repository("origin")
    try folder.git(["clone", "-q"] + options + ["origin", "clone"])
    for name in ["one", "two"] { try git("worktree", "add", "-q", "../\(name)", "-b", name, in: "clone") }
    try git("clone", "-q", "origin", "one/nested")
    try make("two/src")
    let data = Project.repositoryDataFolder(for: folder["one"], in: try #require(GitCheckout(at: folder["one"])))
    mkdir(data, 0o700)
    for place in ["one", "two/src"] + (options == ["--bare"] ? [] : ["clone"]) {
      #expect(find(in: place).dataFolder == data, "\(place)")
    }
    #expect(find(in: "two/src").root == folder["two"])
    for place in ["origin", "one/nested"] { #expect(find(in: place).origin == .user, "\(place)") }
  }

  @Test("a project in a monorepo's subfolder has its own data folder, in every worktree")
  func monorepo() throws {
    try folder.repository("main")
    try git("worktree", "add", "-q", "../linked", in: "main")
    try make("main/web/src", "linked/web/src", "main/api")
    let data = Project.repositoryDataFolder(for: folder["main/web"], in: try #require(GitCheckout(at: folder["main"])))
    mkdir(data, 0o700)
    for tree in ["main", "linked"] {
      let found = find(in: "\(tree)/web/src")
      #expect(found.dataFolder == data && found.root == folder["\(tree)/web"])
    }
    #expect(find(in: "main/api").origin == .user)
    #expect(Project.resolvingMissingLink(folder["main/web/.moai-flow"]) == data)
    rename(folder["main/web"], folder["main/site"])
    Project.followRename(of: folder["main/site"], dataFolder: data)
    #expect(find(in: "main/site/src").dataFolder == data)
  }

  @Test("a session ignores a committed --project that names another clone")
  func anotherClone() throws {
    for name in ["first", "second"] {
      try folder.repository(name)
      try make("\(name)/.moai-flow")
    }
    var query = ProjectQuery(
      option: folder["first"], environment: ["CLAUDE_PROJECT_DIR": folder["second"]], workingFolder: "/")
    #expect(Project.locate(query).root == folder["first"], "a command does what it is told")
    query.isForSession = true
    #expect(Project.locate(query).root == folder["second"])
  }

  @Test("the worktrees of a bare repository meet in the folder that holds it")
  func bareRepositories() throws {
    try folder.repository("origin")
    try git("clone", "-q", "--bare", "origin", "p/repository.git")
    for name in ["one", "two"] { try git("worktree", "add", "-q", "../../\(name)", "-b", name, in: "p/repository.git") }
    #expect(find(in: "one").root == "\(root)/one")
    try make("p/.moai-flow")
    for name in ["one", "two"] { #expect(find(in: name).dataFolder == "\(root)/p/.moai-flow") }
  }

  @Test("worktrees of one bare repository belong together, and with nothing else that lies beside it")
  func besideBareRepositories() throws {
    try folder.repository("src/shop")
    for name in ["one", "two"] { try git("clone", "-q", "--bare", "shop", "\(name).git", in: "src") }
    for (name, repository) in [("a", "one"), ("b", "one"), ("c", "two")] {
      try git("worktree", "add", "-q", "../\(name)", "-b", name, in: "src/\(repository).git")
    }
    let src = root + "/src/"
    let identities = ["a", "b", "c", "shop"].map { Project.identity(of: src + $0) }
    #expect(identities[0] == identities[1] && Set(identities).count == 3)
  }

  @Test("a submodule is no worktree: its swarms are its own, else those above it")
  func submodules() throws {
    try folder.repository("library")
    try folder.repository("p")
    try git("submodule", "add", "-q", root + "/library", "vendor/library", in: "p")
    try make("library/.moai-flow", "p/vendor/library/src")
    #expect(find(in: "p/vendor/library/src").origin == .user)
    #expect(find(in: "p/vendor/library/src").root == "\(root)/p")
    try make("p/.moai-flow")
    let found = find(in: "p/vendor/library/src")
    #expect(
      found.dataFolder == "\(root)/p/.moai-flow" && found.origin == .upwards(from: "\(root)/p/vendor/library/src"))
    // A worktree of the submodule leads to the project that has it.
    try git("worktree", "add", "-q", root + "/linked", in: "p/vendor/library")
    #expect(find(in: "linked").dataFolder == "\(root)/p/.moai-flow")
  }

  @Test("a worktree whose repository is away, as in a container, says so")
  func lostWorktrees() throws {
    try folder.repository("main")
    try git("worktree", "add", "-q", "../linked", in: "main")
    try make("main/.moai-flow")
    try FileManager.default.moveItem(atPath: root + "/main", toPath: root + "/away")
    let found = find(in: "linked")
    #expect(found.origin == .user)
    #expect(found.remarks.count == 1)
    #expect(found.remarks[0].contains("main/.git/worktrees/linked, which cannot be reached"))
  }

  @Test("a .git that is none of git's is no obstacle", arguments: ["", "gitdir: ", "gitdir: \n", "gitdir: no", "else"])
  func strangeFiles(content: String) throws {
    try make("p/a", "p/.moai-flow")
    try Data(content.utf8).write(to: URL(fileURLWithPath: root + "/p/a/.git"))
    #expect(find(in: "p/a").dataFolder == "\(root)/p/.moai-flow")
  }

  // MARK: Names and links

  @Test(
    "names may be what the system allows",
    arguments: [
      "two words", "line\nfeed", "end\n", "a\r\nb", "\u{301}accent", "é", "e\u{301}", "'\"$(x)", "-p", "~", "🐝",
    ])
  func names(name: String) throws {
    try folder.repository("\(name)/main")
    try git("worktree", "add", "-q", "../../linked", in: "\(name)/main")
    try make("\(name)/main/.moai-flow", "\(name)/main/\(name)")
    for place in ["\(name)/main/\(name)", "linked"] {
      // Strings are equal whose letters are, however they are written; names of files are not.
      #expect(find(in: place).dataFolder?.utf8.elementsEqual("\(root)/\(name)/main/.moai-flow".utf8) == true)
    }
  }

  @Test("another case is another name, where the disk has it so")
  func letterCase() throws {
    try make("p/.Moai-Flow")
    let isOne = FileManager.default.fileExists(atPath: root + "/P")
    #expect((find(in: "p").origin == .user) == !isOne)
  }

  @Test("links are followed: the project's real folder counts, and .moai-flow may be a link")
  func links() throws {
    try make("real/p/.moai-flow", "real/p/src", "shared", "q/.moai-flow")
    let files = FileManager.default
    try files.createSymbolicLink(atPath: root + "/q/link", withDestinationPath: root + "/real/p/src")
    #expect(find(in: "q/link").dataFolder == "\(root)/real/p/.moai-flow")
    try files.removeItem(atPath: root + "/q/.moai-flow")
    try files.createSymbolicLink(atPath: root + "/q/.moai-flow", withDestinationPath: "../shared")
    #expect(find(in: "q").dataFolder == "\(root)/shared" && find(in: "q").root == "\(root)/q")
    try files.removeItem(atPath: root + "/shared")
    #expect(find(in: "q").origin == .user)
    #expect(find(in: "q").remarks == ["\(root)/q/.moai-flow is a broken symbolic link and is ignored"])
    try files.removeItem(atPath: root + "/q/.moai-flow")
    try Data().write(to: URL(fileURLWithPath: root + "/q/.moai-flow"))
    #expect(find(in: "q").remarks == ["\(root)/q/.moai-flow is not a folder and is ignored"])
  }

  // MARK: What others put there

  @Test("what a clone may have brought is passed over: a link in the folder, and a hub on another machine")
  func clones() throws {
    try make("p/.moai-flow")
    let (file, files) = (URL(fileURLWithPath: root + "/p/.moai-flow/hub.json"), FileManager.default)
    for host in ["127.0.0.1", "localhost", "0.0.0.0", "[::1]"] where host != "[::1]" || hasIPv6 {
      try Data(#"{"url": "http://\#(host):1", "id": "a"}"#.utf8).write(to: file)
      #expect(find(in: "p").origin != .user, "\(host)")
    }
    // Addresses for documentation: nobody has them.
    for host in ["192.0.2.1", "[2001:db8::1]", "hub.example", "127.0.0.1@hub.example"] {
      try Data(#"{"url": "http://\#(host):1", "id": "a"}"#.utf8).write(to: file)
      let found = find(in: "p")
      #expect(found.origin == .user && found.remarks.count == 1, "\(host)")
      #expect(found.remarks[0].contains("points to a hub that is not on this machine"))
    }
    try files.removeItem(at: file)
    try files.createSymbolicLink(atPath: root + "/p/.moai-flow/swarms.lock", withDestinationPath: root + "/precious")
    #expect(find(in: "p").remarks.first?.contains("contains a symbolic link, swarms.lock") == true)
  }

  private var hasIPv6: Bool { FileManager.default.fileExists(atPath: "/proc/net/if_inet6") }

  @Test(
    "where everybody may write, as in /tmp, another user's folder is passed over",
    .enabled(if: geteuid() == 0, "it needs root"))
  func foreignFolders() throws {
    try make("open/p", "open/.moai-flow")
    chmod(root + "/open", 0o1777)
    #expect(find(in: "open/p").origin != .user)
    chown(root + "/open/.moai-flow", 65_534, 65_534)
    #expect(find(in: "open/p").origin == .user)
    #expect(find(in: "open/p").remarks.first?.contains("belongs to another user") == true)
    chmod(root + "/open", 0o755)
    #expect(find(in: "open/p").origin != .user, "a project of theirs, in which this user was let")
  }
}
