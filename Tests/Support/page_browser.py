"""The base class of the dashboard tests, which drive a real browser against a real hub."""

import json
import shutil
import unittest
import urllib.request
from typing import Any

from real_hub import RealHub, eventually

try:
    from selenium import webdriver
    from selenium.common.exceptions import TimeoutException
    from selenium.webdriver.common.action_chains import ActionChains
    from selenium.webdriver.common.by import By
    from selenium.webdriver.common.keys import Keys
    from selenium.webdriver.support.ui import WebDriverWait
except ImportError:
    webdriver = ActionChains = By = Keys = None

BROWSER, DRIVER = shutil.which("chromium"), shutil.which("chromedriver")

# Titles and single-line fields do not accept control characters.
HOSTILE_LINE = "<img src=x onerror=hacked=1><script>hacked=1</script>\u202e\"'`javascript:hacked=1"
HOSTILE = HOSTILE_LINE + "\x1b[31m"

# Lets the next POST reach the hub, and drops its response.
LOSE_ANSWER = """
    const real = fetch;
    window.fetch = async (path, options) => {
      const answer = await real(path, options);
      if (options.method !== "POST") return answer;
      window.fetch = real;
      throw new TypeError("the answer is lost");
    };"""


@unittest.skipUnless(webdriver and BROWSER and DRIVER, "SKIPPED: there is no chromium with its chromedriver")
class PageTestCase(unittest.TestCase):
    browser_arguments: tuple[str, ...] = ()

    @classmethod
    def setUpClass(cls) -> None:
        options = webdriver.ChromeOptions()
        options.binary_location = BROWSER
        for argument in ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]:
            options.add_argument(argument)
        # Loading the address bar's popups would take two thirds of the browser's start.
        options.add_argument("--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup")
        for argument in cls.browser_arguments:
            options.add_argument(argument)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        cls.browser = webdriver.Chrome(options=options, service=webdriver.ChromeService(DRIVER))
        cls.addClassCleanup(cls.browser.quit)

    def setUp(self) -> None:
        self.hub = RealHub()
        self.addCleanup(self.hub.close)
        self.url = f"http://127.0.0.1:{self.hub.port}/"
        self.swarm = self.hub.client.swarm()
        self.addCleanup(self.swarm.hub.close)
        self.ann, self.ben = self.swarm.join("ann"), self.swarm.join("ben")
        for agent in [self.ann, self.ben]:
            agent.register()
        # The previous test's tab is still polling its hub, which has stopped.
        self.browser.get("about:blank")
        self.browser.get_log("browser")

    def post(self, path: str, body: dict[str, Any]) -> Any:
        """Calls a route of the default swarm directly."""
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.hub.port}/v1/swarms/default{path}", json.dumps(body).encode(),
            {"Content-Type": "application/json"})
        with urllib.request.urlopen(request) as response:
            return json.load(response)

    def open(self, view: str = "overview", name: str | None = "kim") -> None:
        """Loads the dashboard from scratch."""
        self.browser.get("about:blank")
        source = f"localStorage.setItem('moai-name', {json.dumps(name)})" if name else ""
        script = self.browser.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": source})
        self.browser.get(f"{self.url}#/{view}")
        self.browser.execute_cdp_cmd("Page.removeScriptToEvaluateOnNewDocument", script)

    def go(self, view: str) -> None:
        """Switches views without a reload."""
        self.browser.execute_script("location.hash = arguments[0]", f"#/{view}")

    def texts(self, selector: str) -> list[str]:
        """The text of each matching element, with whitespace collapsed."""
        script = "return [...document.querySelectorAll(arguments[0])].map((one) => one.innerText ?? one.textContent)"
        return [" ".join(text.split()) for text in self.browser.execute_script(script, selector)]

    @property
    def text(self) -> str:
        return self.browser.execute_script("return document.body.innerText")

    def sees(self, words: str, seconds: float = 15) -> None:
        try:
            WebDriverWait(self.browser, seconds, poll_frequency=0.02).until(lambda _: words in self.text)
        except TimeoutException:
            self.fail(f"{words!r} is not in {self.text!r}")

    def press(self, words: str) -> None:
        path = (
            f"//*[self::button or self::summary][not(@disabled)][normalize-space()={words!r}] | "
            f"//a[contains(normalize-space(), {words!r})]"
        )

        def click(browser: object) -> bool:
            # Finds and clicks in one script, because a redraw may replace the element.
            return self.browser.execute_script(
                "const found = document.evaluate(arguments[0], document, null, 9).singleNodeValue;"
                "if (!found) return false; found.focus(); found.click?.() ??"
                " (found instanceof SVGElement && found.dispatchEvent(new MouseEvent('click', {bubbles: true})));"
                "return true;",
                path,
            )

        WebDriverWait(self.browser, 15, poll_frequency=0.05).until(click, f"there is no {words!r} to press")

    def click(self, selector: str) -> None:
        """Finds and clicks a control in one script, because a redraw may replace it."""
        script = "const found = document.querySelector(arguments[0]); found?.focus(); found?.click(); return !!found;"
        wait = WebDriverWait(self.browser, 15, poll_frequency=0.05)
        wait.until(lambda browser: browser.execute_script(script, selector), f"there is no {selector}")

    def field(self, selector: str) -> object:
        """Focuses a field, which keeps a redraw from replacing it. Use `click` for a button or a checkbox."""
        script = "const field = document.querySelector(arguments[0]); field?.focus(); return field;"
        wait = WebDriverWait(self.browser, 15, poll_frequency=0.05)
        return wait.until(lambda browser: browser.execute_script(script, selector), f"there is no {selector}")

    def enter(self, selector: str, text: str) -> Any:
        """Replaces the value of a field or a select. Unlike typing, it works for any character."""
        field = self.field(selector)
        self.browser.execute_script("""
            const [field, text] = arguments;
            field.value = text;
            for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, {bubbles: true}));""",
            field, text)
        return field

    def dialogCloses(self) -> None:
        eventually(lambda: not self.texts("dialog"), 15)

    def assertNoInjection(self) -> None:
        """Checks that hostile text has stayed text."""
        self.assertIsNone(self.browser.execute_script("return window.hacked ?? null"))
        self.assertEqual(self.texts("body :is(img, script, iframe, b, i, [onerror], [onload])"), [])
        self.assertEqual(self.texts("a:not([href^='#'], [href^='http://'], [href^='https://'])"), [])
        self.assertNotIn("\u202e", self.text + self.browser.title)

    def types(self, *keys: str) -> None:
        """Into whatever has the focus."""
        ActionChains(self.browser).send_keys(*keys).perform()

    def nothingWentWrong(self, *expected: str) -> None:
        errors = [line["message"] for line in self.browser.get_log("browser") if line["level"] == "SEVERE"]
        self.assertEqual([error for error in errors if not any(words in error for words in expected)], [])
