"""Tests tabs that have their own signed tokens."""

import time

import pytest
from browser_client import BrowserClientTestCase
from real_hub import eventually
from token_issuer import Issuer

# With a list of tokens, the client gets a function that returns them in turn, and then repeats the last.
OPEN = """
    const [url, tokens, agent] = values;
    const real = fetch;
    window.streams = [];
    window.fetch = (url, options) => {
      if (url.includes("/copies/events")) streams.push(options.signal);
      return real(url, options);
    };
    window.tokens = tokens;
    const next = () => window.tokens.length > 1 ? window.tokens.shift() : window.tokens[0];
    const client = new hub.constructor(url, {token: Array.isArray(tokens) ? next : tokens, onWarning: () => {}});
    window.me = client.swarm().join(agent);
    window.copy = await me.state.copy("board");
    window.seen = [];
    copy.subscribe(() => copy.status.error || seen.push(...copy.value.log));
    window.statuses = [];
    copy.onStatus(status => statuses.push(status));"""
APPEND = "copy.edit(draft => draft.value.log.push(values[0])); await copy.flush(); return [...copy.value.log];"
# As in a background tab, whose timers are late.
WITHOUT_LONG_TIMERS = """
    const {setTimeout: real} = window;
    window.setTimeout = (callback, ms) => real(callback, ms > 2000 ? 600_000 : ms);"""
SHORT_SECONDS = 10


@pytest.mark.slow
class LoginTabTests(BrowserClientTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.start_hub("--allow-origin", self.origin)
        self.swarm.join("ann").state.merge("board", {"log": []})
        self.issuer = Issuer(self.hub).register()
        self.tabs: list[str] = []
        self.signed = 0

    def sign(self, seconds: int = 600, agent: str = "kim") -> str:
        self.signed += 1
        return self.issuer.sign(swarm="default", sub=agent, exp=self.issuer.now() + seconds, jti=str(self.signed))

    def open_tab(self, tokens: str | list[str], agent: str = "kim", prelude: str = "") -> str:
        self.tabs.append(self.open_window("tab"))
        self.load_client(self.url)
        self.evaluate(f"{{{prelude}}}{OPEN}", self.url, tokens, agent)
        return self.tabs[-1]

    def evaluate_in(self, tab: str, body: str, *values: object) -> object:
        self.browser.switch_to.window(tab)
        return self.evaluate(body, *values)

    def count_streams(self) -> int:
        return sum(self.evaluate_in(tab, "return streams.filter(each => !each.aborted).length;") for tab in self.tabs)

    def wait_for_short_tokens_to_expire(self) -> None:
        """The tokens must have been signed before this call."""
        time.sleep(SHORT_SECONDS)

    def test_twenty_tabs_of_one_login_share_a_stream_and_save(self) -> None:
        for _ in range(20):
            self.open_tab([self.sign()])
        for number, tab in enumerate(self.tabs):
            self.assertEqual(self.evaluate_in(tab, APPEND, number), list(range(number + 1)))
        eventually(lambda: self.count_streams() == 1)
        self.hub.kill()
        self.hub.start()
        for tab in self.tabs:
            self.evaluate_in(tab, APPEND, "again")
        self.assertEqual(self.swarm.state.value("board")["log"], [*range(20), *["again"] * 20])
        eventually(lambda: self.count_streams() == 1)

    def test_another_login_has_its_own_stream_and_a_wrong_signature_gets_none(self) -> None:
        self.open_tab(self.sign())
        self.open_tab(self.sign(agent="lee"), "lee")
        self.assertEqual(self.count_streams(), 2)
        untrusted = Issuer(self.hub).sign(swarm="default")
        status = self.evaluate("""
            const {state} = new hub.constructor(values[0], {token: values[1]}).swarm();
            return state.watch("board").catch(error => error.status);""", self.url, untrusted)
        self.assertEqual(status, 401)

    @pytest.mark.real_time
    def test_a_tab_receives_nothing_while_its_token_is_expired(self) -> None:
        host = self.open_tab(self.sign())
        guest = self.open_tab([self.sign(SHORT_SECONDS)])
        eventually(lambda: self.evaluate("return copy.status.error?.status;") == 401)
        self.assertEqual(self.evaluate_in(host, APPEND, "secret"), ["secret"])
        self.assertEqual(self.evaluate_in(guest, "return [seen, copy.status.connected];"), [[], False])
        self.evaluate("tokens = [values[0]];", self.sign())
        self.assertEqual(self.evaluate(APPEND, "back"), ["secret", "back"])

    @pytest.mark.real_time
    def test_a_tab_with_a_fixed_token_continues_when_the_token_of_the_host_expires(self) -> None:
        host = self.open_tab(self.sign(SHORT_SECONDS))
        guest = self.open_tab(self.sign())
        eventually(lambda: self.evaluate_in(host, "return copy.status.error?.status;") == 401)
        self.assertEqual(self.evaluate_in(guest, APPEND, 1), [1])

    @pytest.mark.real_time
    def test_a_tab_with_late_timers_drops_the_first_event_after_its_expiry(self) -> None:
        host = self.open_tab(self.sign())
        guest = self.open_tab(self.sign(SHORT_SECONDS), prelude=WITHOUT_LONG_TIMERS)
        eventually(lambda: self.count_streams() == 1)
        self.wait_for_short_tokens_to_expire()
        self.evaluate_in(host, APPEND, "secret")
        eventually(lambda: self.evaluate_in(guest, "return copy.status.error?.status;") == 401)
        self.assertEqual(self.evaluate("return seen;"), [])

    @pytest.mark.real_time
    def test_a_tab_renews_its_token_without_leaving_the_stream(self) -> None:
        self.open_tab(self.sign())
        guest = self.open_tab([self.sign(SHORT_SECONDS), "refused", self.sign()])
        eventually(lambda: self.count_streams() == 1)
        self.evaluate_in(guest, "await copy.flush(); statuses = [];")
        self.wait_for_short_tokens_to_expire()
        self.assertEqual(self.evaluate(APPEND, 1), [1])
        self.assertTrue(self.evaluate("return statuses.every(status => status.connected && !status.error);"))

    def test_a_tab_leaves_when_its_token_is_refused(self) -> None:
        host = self.open_tab(self.sign())
        guest = self.open_tab([self.sign(), "refused"])
        eventually(lambda: self.count_streams() == 1)
        self.evaluate_in(guest, """
            const real = fetch;
            window.fetch = (url, options) => real(url, {...options, headers: {authorization: "Bearer refused"}});
            await me.state.get("board").catch(() => {});""")
        self.evaluate_in(host, APPEND, "secret")
        eventually(lambda: self.evaluate_in(guest, "return copy.status.error?.status;") == 401)
        self.assertEqual(self.evaluate("return seen;"), [])
