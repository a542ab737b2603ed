"""The MCP server, the hooks and the shell find the same swarm in every kind of checkout."""

from workspace import HOOK_FILES, WorkspaceTest, write


class LayoutTests(WorkspaceTest):
    def assert_share_a_swarm(self, first, second):
        file = "src/a.py"
        ann = self.claude(first, "aaaaaaaa")
        ann.call("task_add", payload="the plan")
        ann.call("reserve", files=[file])
        self.assertIn("reserved by claude-aaaaaaaa", self.edit_refusal(first, "bbbbbbbb", file))
        self.assertEqual(self.claude(second, "cccccccc").payloads(), ["the plan"])
        self.assertIn("the plan", self.moai(second, "tasks", "list"))
        self.assertIn("reserved by claude-aaaaaaaa", self.edit_refusal(second, "cccccccc", file))
        self.claude(second, "dddddddd").call("reserve", files=["src/b.py"])
        self.assertIn("reserved by claude-dddddddd", self.edit_refusal(first, "aaaaaaaa", "src/b.py"))

    def add_worktree(self, checkout):
        self.git(checkout, "worktree", "add", "-q", self.root / "feature")
        return self.root / "feature"

    def bare_clone(self, name):
        """Returns the main worktree of a bare repository in the folder `name`, next to that worktree."""
        top = self.root / "top"
        self.git(self.root, "clone", "-q", "--bare", self.repository(name="origin"), top / name)
        if name == ".bare":
            write(top / ".git", "gitdir: ./.bare\n")
        self.git(top / name, "worktree", "add", "-q", top / "main", "main")
        return top / "main"

    def check_bare_repository(self, name):
        main = self.set_up(self.bare_clone(name))
        self.git(main, "worktree", "add", "-q", "../feature")
        self.assert_share_a_swarm(main, main.parent / "feature")

    def test_linked_worktree(self):
        shop = self.set_up(self.repository())
        self.assert_share_a_swarm(shop, self.add_worktree(shop))

    def test_bare_repository_in_dot_git(self):
        self.check_bare_repository(".git")

    def test_bare_repository_in_dot_bare(self):
        self.check_bare_repository(".bare")

    def test_bare_repository_next_to_its_worktrees(self):
        self.check_bare_repository("shop.git")

    def test_init_in_each_worktree_of_a_bare_repository_gives_one_swarm(self):
        main = self.bare_clone(".bare")
        self.git(main, "worktree", "add", "-q", "../feature")
        feature = main.parent / "feature"
        for worktree in (main, feature):
            self.moai(worktree, "init", "--yes", "--client", "gemini")
        self.moai(main, "reserve", "src/a.py", "--agent", "ann")
        for command in ("guard", "reserve"):
            result = self.attempt(feature, "moai-flow", command, "src/a.py", "--agent", "ben")
            self.assertEqual(result.status, 1, f"{command}: {result.text}")

    def test_separate_git_dir(self):
        shop = self.repository()
        self.git(shop, "init", "-q", "--separate-git-dir", self.root / "shop.git")
        self.set_up(shop)
        self.assert_share_a_swarm(shop, self.add_worktree(shop))

    def test_worktree_of_a_submodule(self):
        submodule = self.set_up(self.submodule())
        self.assert_share_a_swarm(submodule, self.add_worktree(submodule))

    def test_worktree_of_a_submodule_with_its_own_swarm(self):
        submodule = self.submodule()
        (submodule / ".moai-flow").mkdir()
        self.set_up(submodule)
        self.assert_share_a_swarm(submodule, self.add_worktree(submodule))

    def test_a_submodule_without_a_swarm_uses_that_of_its_superproject(self):
        shop = self.set_up(self.submodule().parent)
        self.moai(shop, "reserve", "vendor/src/a.py", "--agent", "ann")
        result = self.attempt(shop / "vendor", "moai-flow", "guard", "src/a.py", "--agent", "ben")
        self.assertEqual(result.status, 1, result.text)
        self.assertIn('"vendor/src/a.py" is reserved by ann', result.text)

    def test_subfolders_of_a_monorepo_have_a_swarm_each_in_all_worktrees(self):
        top = self.repository("web/src/a.py", "api/src/a.py")
        for package in ("web", "api"):
            (top / package / ".moai-flow").mkdir()
            self.set_up(top / package)
        feature = self.add_worktree(top)
        self.assert_share_a_swarm(top / "web", feature / "web")
        self.assertEqual(self.claude(feature / "api", "eeeeeeee").payloads(), [])
        self.assertEqual(self.edit_refusal(feature / "api", "eeeeeeee", "src/a.py"), "")

    def test_a_clone_does_not_join_the_swarm_of_its_origin(self):
        shop = self.set_up(self.repository())
        self.moai(shop, "tasks", "add", "the plan", "--agent", "ann")
        self.moai(shop, "reserve", "src/a.py", "--agent", "ann")
        for clone in (self.root / "clone", shop / "nested"):
            with self.subTest(clone.name):
                self.git(self.root, "clone", "-q", shop, clone)
                self.assertEqual(self.claude(clone, clone.name).payloads(), [])
                self.assertEqual(self.edit_refusal(clone, clone.name, "src/a.py"), "")

    def test_committed_files_contain_no_path_of_this_machine(self):
        for name, path in (("installed", self.environment["PATH"]), ("elsewhere", "/usr/bin:/bin")):
            with self.subTest(name):
                shop = self.repository(name=name)
                clients = [f"--client={client}" for client in (*HOOK_FILES, "opencode")]
                self.must(shop, self.program, "init", "--yes", "--wake", *clients, PATH=path)
                self.commit(shop)
                self.assertIn(".mcp.json", self.git(shop, "ls-files"))
                paths = [f"-e{folder}" for folder in (self.root, self.program.resolve())]
                self.assertEqual(self.attempt(shop, "git", "grep", "-lF", *paths).text, "")
