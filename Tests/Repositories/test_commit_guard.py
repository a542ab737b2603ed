"""`guard --staged` as git's pre-commit hook."""

from workspace import WorkspaceTest, write


class CommitGuardTest(WorkspaceTest):
    def install_hook(self, checkout):
        """Follows the instructions in `guard --help`."""
        hook = checkout / self.git(checkout, "rev-parse", "--git-path", "hooks") / "pre-commit"
        write(hook, "#!/bin/sh\nmoai-flow guard --staged\n")
        hook.chmod(0o755)

    def commit_as_ben(self, folder):
        return self.attempt(folder, "git", "commit", "-am", "work", MOAI_FLOW_AGENT="ben")

    def assert_refused(self, result):
        self.assertEqual(result.status, 1, result.text)
        self.assertIn("is reserved by ann", result.text)


class OperationTests(CommitGuardTest):
    """The branch `topic` changes ann's file src/a.py, and conflicts with `main` in src/b.py."""

    def setUp(self):
        super().setUp()
        self.shop = shop = self.set_up(self.repository())
        self.git(shop, "switch", "-qc", "topic")
        write(shop / "src/a.py", "topic\n")
        write(shop / "src/b.py", "topic\n")
        self.commit(shop)
        self.git(shop, "switch", "-q", "main")
        write(shop / "src/b.py", "main\n")
        self.commit(shop)

    def check_only_own_changes_count(self, *operation):
        shop = self.shop
        self.assertIn("CONFLICT", self.attempt(shop, "git", *operation).text)
        self.moai(shop, "reserve", "src/a.py", "--agent", "ann")
        self.install_hook(shop)
        write(shop / "src/b.py", "resolved\n")
        incoming = (shop / "src/a.py").read_text()
        self.assertIn("src/a.py", self.git(shop, "diff", "--cached", "--name-only"))

        write(shop / "src/a.py", "ben's own change\n")
        self.assert_refused(self.commit_as_ben(shop))
        write(shop / "src/a.py", incoming)
        result = self.commit_as_ben(shop)
        self.assertEqual(result.status, 0, result.text)

    def test_merge(self):
        self.check_only_own_changes_count("merge", "topic")

    def test_squash_merge(self):
        self.check_only_own_changes_count("merge", "--squash", "topic")

    def test_rebase(self):
        self.check_only_own_changes_count("rebase", "main", "topic")

    def test_cherry_pick(self):
        self.check_only_own_changes_count("cherry-pick", "topic")

    def test_revert(self):
        self.git(self.shop, "switch", "-q", "topic")
        write(self.shop / "src/b.py", "later\n")
        self.commit(self.shop)
        self.check_only_own_changes_count("revert", "HEAD^")


class LayoutTests(CommitGuardTest):
    def test_a_swarm_in_a_subfolder_of_a_monorepo_is_asked_in_every_worktree(self):
        top = self.repository("pkg/web/a.py", "pkg/api/a.py")
        (top / "pkg/web/.moai-flow").mkdir()
        self.set_up(top / "pkg/web")
        self.git(top, "worktree", "add", "-q", "../feature")
        self.install_hook(top)
        self.moai(top / "pkg/web", "reserve", "a.py", "--agent", "ann")
        for checkout in (top, self.root / "feature"):
            with self.subTest(checkout.name):
                write(checkout / "pkg/api/a.py", "two\n")
                self.assertEqual(self.commit_as_ben(checkout).status, 0)
                write(checkout / "pkg/web/a.py", "two\n")
                self.assert_refused(self.commit_as_ben(checkout))

    def test_diff_relative_hides_no_file(self):
        shop = self.set_up(self.repository("src/a.py", "docs/a.md"))
        self.git(shop, "config", "diff.relative", "true")
        self.moai(shop, "reserve", "src/a.py", "--agent", "ann")
        write(shop / "src/a.py", "two\n")
        self.git(shop, "add", "-A")
        for folder in ("src", "docs"):
            with self.subTest(folder):
                self.assert_refused(self.attempt(shop / folder, "moai-flow", "guard", "--staged", "--agent", "ben"))

    def test_the_hook_works_with_core_hooks_path_in_a_worktree(self):
        shop = self.set_up(self.repository())
        self.git(shop, "config", "core.hooksPath", ".husky")
        self.git(shop, "worktree", "add", "-q", "../feature")
        feature = self.root / "feature"
        self.install_hook(feature)
        self.moai(shop, "reserve", "src/a.py", "--agent", "ann")
        self.git(feature, "mv", "src/a.py", "src/z.py")
        self.assert_refused(self.commit_as_ben(feature))
        self.git(feature, "commit", "-qm", "work", MOAI_FLOW_AGENT="ann")

    def test_the_hook_works_in_a_worktree_of_a_submodule(self):
        submodule, feature = self.set_up(self.submodule()), self.root / "feature"
        self.git(submodule, "worktree", "add", "-q", feature)
        self.install_hook(feature)
        self.moai(submodule, "reserve", "src/a.py", "--agent", "ann")
        write(feature / "src/a.py", "two\n")
        self.assert_refused(self.commit_as_ben(feature))
