"""Tests the dashboard's Markdown renderer."""

import pytest
from page_browser import HOSTILE, PageTestCase

# Returns the HTML of each source. A link is shortened to its address if it has the attributes that make it safe.
RENDER = """
    const [sources, done] = arguments;
    import("/page/markdown.js").then(({markdown}) => done(sources.map((source) => {
      const safe = / title="[^"]*" target="_blank" rel="noopener noreferrer"/g;
      return markdown(source).innerHTML.replace(safe, "").replace(/<\\/?span>| (class|aria-label)="[^"]*"/g, "");
    })));"""

EXAMPLES = {
    "# One\r\n## Two": "<h3>One</h3><h4>Two</h4>",
    "#12 is done": "<p>#12 is done</p>",
    "a\nb\n\nc": "<p>a\nb</p><p>c</p>",
    "*a* _b_ **c** ***d*** ~~e~~":
        "<p><em>a</em> <em>b</em> <strong>c</strong> <strong><em>d</em></strong> <s>e</s></p>",
    "**a *b***": "<p><strong>a <em>b</em></strong></p>",
    "snake_case_name, src/*.ts, **/*.js, 2 * 3 * 4": "<p>snake_case_name, src/*.ts, **/*.js, 2 * 3 * 4</p>",
    "\\*a\\* *b": "<p>*a* *b</p>",
    "`*a*` ``b`c`` `d": "<p><code>*a*</code> <code>b`c</code> `d</p>",
    "```js\n# a\n<b>\n```\nb": "<pre># a\n&lt;b&gt;</pre><p>b</p>",
    "- a\n  - b\n- c": "<ul><li><p>a</p><ul><li><p>b</p></li></ul></li><li><p>c</p></li></ul>",
    "3. a\n4. b": '<ol start="3"><li><p>a</p></li><li><p>b</p></li></ol>',
    "- [x] a": '<ul><li><input type="checkbox" disabled="" checked=""><p>a</p></li></ul>',
    "> a\n> > b\n---": "<blockquote><p>a</p><blockquote><p>b</p></blockquote></blockquote><hr>",
    "[*a*](https://a.test/b_(c))": '<p><a href="https://a.test/b_(c)"><em>a</em></a></p>',
    "(see http://a.test/b).": '<p>(see <a href="http://a.test/b">http://a.test/b</a>).</p>',
    "<https://a.test/>": '<p><a href="https://a.test/">https://a.test/</a></p>',
    "[https://a.test](https://b.test)": '<p><a href="https://b.test/">https://a.test</a></p>',
    "![a](https://a.test/b.png)": '<p><a href="https://a.test/b.png">a</a></p>',
    "*list[0]*": "<p><em>list[0]</em></p>",
    "[a](javascript:hacked=1) [b](data:text/html,x) [c](//a.test) [d](#/hub)":
        "<p>[a](javascript:hacked=1) [b](data:text/html,x) [c](//a.test) [d](#/hub)</p>",
    '[a](https://a.test/"onfocus="hacked=1)': '<p><a href="https://a.test/%22onfocus=%22hacked=1">a</a></p>',
    "<img src=x> &amp; \u202e": "<p>&lt;img src=x&gt; &amp;amp; ⟦U+202E⟧</p>",
}

# Repeating these makes a naive parser backtrack, rescan or nest without limit.
PATHOLOGICAL = [
    "[", "[a](", "[a](http://a(", '[a](http://a "', "![[]", "*a ", "**a *", "_", "*a* ", "`a``b```", "> ", "- ", "1. ",
    "- a\n ", "<http://", "http://a)", "http://.", " ", "\t", "\n", "```\n", "\\", "[*a]", "~~a ", "[http://a](http://a)",
]


class MarkdownTests(PageTestCase):
    @pytest.mark.essential
    def test_syntax(self) -> None:
        self.open()
        rendered = self.browser.execute_async_script(RENDER, list(EXAMPLES))
        for (source, expected), actual in zip(EXAMPLES.items(), rendered, strict=True):
            with self.subTest(source):
                self.assertEqual(actual, expected)

    @pytest.mark.real_time
    @pytest.mark.slow
    def test_pathological_input_is_fast_and_shallow(self) -> None:
        self.open()
        results = self.browser.execute_async_script("""
            const [patterns, done] = arguments;
            const depth = (node) => 1 + [...node.children].reduce((most, child) => Math.max(most, depth(child)), 0);
            import("/page/markdown.js").then(({markdown}) => done(patterns.map((pattern) => {
              const start = performance.now();
              const node = markdown(pattern.repeat(45_000 / pattern.length) + "a" + " a*".repeat(100_000));
              return [performance.now() - start, depth(node)];
            })));""", PATHOLOGICAL)
        for pattern, (milliseconds, depth) in zip(PATHOLOGICAL, results, strict=True):
            with self.subTest(pattern):
                # A busy machine can need 2 s. Quadratic work on 345,000 characters would need minutes.
                self.assertLess(milliseconds, 15_000)
                self.assertLess(depth, 50)

    def test_hostile_text_stays_text_in_every_construct(self) -> None:
        templates = [
            "# {}", "- [ ] {}", "> {}", "**{}**", "```\n{}\n```", "[{}](https://a.test)", "[a]({})", "![{}](x)"]
        source = "\n\n".join(template.format(HOSTILE) for template in templates)
        task = self.ann.add_task(source, title="hostile")["id"]
        self.ann.complete(self.ann.take(task).token, source)
        self.open(f"tasks/{task}")
        self.sees("Result")
        self.assertEqual(self.text.count("<script>hacked=1</script>"), 2 * len(templates))
        self.assertNoInjection()
        self.nothingWentWrong()
