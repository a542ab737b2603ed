"""A reservation protects the files that its author meant."""

import itertools
import unicodedata

import pytest
from workspace import WorkspaceTest

pytestmark = pytest.mark.slow


class PatternTests(WorkspaceTest):
    def reservers(self, shop):
        """The ways to reserve a pattern for ann. Each returns a function that releases it."""
        session = self.claude(shop, "aaaaaaaa")

        def with_tool(pattern):
            token = session.call("reserve", files=[pattern])["handle"]
            return lambda: session.call("release", token=token)

        def with_command(pattern):
            token = self.moai(shop, "reserve", pattern, "--agent", "ann")
            return lambda: self.moai(shop, "release", token, "--agent", "ann")

        return with_tool, with_command

    def check(self, shop, cases):
        """Each case is a pattern, a file that it covers, and a file that it does not cover."""
        for reserve, (pattern, covered, free) in itertools.product(self.reservers(shop), cases):
            with self.subTest(reserve.__name__, pattern=pattern):
                release = reserve(pattern)
                try:
                    self.assertIn("is reserved by", self.edit_refusal(shop, "bbbbbbbb", covered))
                    second = self.attempt(shop, "moai-flow", "reserve", covered, "--agent", "ben", "--lease", "100ms")
                    self.assertEqual(second.status, 1, second.text)
                    self.moai(shop, "guard", free, "--agent", "ben")
                finally:
                    release()
                    self.claude_hook(shop, "bbbbbbbb", "SessionEnd")

    def test_usual_spellings(self):
        file = "src/api/user.ts"
        shop = self.set_up(self.repository(file, "src/api/order.ts", "docs/a.md"))
        patterns = ["src", "src/", "src/*", "src/api/*.ts", "src/**/*.ts", f"./{file}", str(shop / file)]
        patterns += ["src/**/*.{ts,tsx}", "src/api/{user,order}.ts", "src\\api\\user.ts"]
        self.check(shop, [(pattern, file, "docs/a.md") for pattern in patterns])

    def test_names_with_brackets(self):
        page, slug, rest = "app/[id]/page.tsx", "pages/[slug].vue", "pages/[...all].vue"
        shop = self.set_up(self.repository(page, slug, rest, "app/home/page.tsx"))
        cases = [(pattern, page, "app/home/page.tsx") for pattern in ("app/[id]", "app/[id]/**", "app/[id]/*.tsx")]
        self.check(shop, [*cases, (slug, slug, rest)])

    def test_gitignore_syntax(self):
        shop = self.set_up(self.repository("a/x", "b/x", "v1.txt", "vx.txt"))
        self.check(shop, [("v[[:digit:]].txt", "v1.txt", "vx.txt"), ("a/**/**", "a/x", "b/x"), ("a/x ", "a/x", "b/x")])

    def test_composed_and_decomposed_names_are_one_file(self):
        composed, decomposed = (unicodedata.normalize(form, "café.md") for form in ("NFC", "NFD"))
        shop = self.set_up(self.repository())
        self.check(shop, [(composed, decomposed, "cafe.md"), (decomposed, composed, "cafe.md")])

    @pytest.mark.essential
    def test_symbolic_links(self):
        button = "packages/ui/button.ts"
        shop = self.repository("AGENTS.md", button, "app/main.ts")
        (shop / "CLAUDE.md").symlink_to("AGENTS.md")
        (shop / "app/ui").symlink_to("../packages/ui")
        names = [("AGENTS.md", "CLAUDE.md"), ("CLAUDE.md", "AGENTS.md"), ("CLAUDE.md", "CLAUDE.md")]
        names += [("app/ui/button.ts", button), ("app/ui/button.ts", "app/ui/button.ts"), ("app/ui/*.ts", button)]
        self.check(self.set_up(shop), [(pattern, file, "app/main.ts") for pattern, file in names])

    @pytest.mark.essential
    def test_a_pattern_that_can_protect_nothing_is_refused(self):
        session = self.claude(self.set_up(self.repository()), "aaaaaaaa")
        for pattern in ("../outside.py", str(self.home / ".gitconfig"), "src/*.{ts,tsx"):
            with self.subTest(pattern):
                self.assertIn("error", session.attempt("reserve", files=[pattern]))
