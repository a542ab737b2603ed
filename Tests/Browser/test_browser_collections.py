"""Tests collections in tabs that share a stream and a store."""

import pytest
from browser_client import BrowserClientTestCase
from real_hub import eventually
from token_issuer import Issuer

CONNECT = """
    const real = fetch;
    window.streams = [];
    window.fetch = (url, options) => {
      if (url.includes("/copies/events")) streams.push(options.signal);
      return real(url, options);
    };
    window.me = new hub.constructor(values[0], {token: () => values[1], onWarning: () => {}}).swarm().join("kim");
    window.openList = () => me.state.collection("tickets/", {fields: ["n"], store: "list"});
    window.list = await openList();"""
OPEN_COPY = "window.copy = await me.state.copy(values[0], 'document', {initial: {n: 0}});"
EDIT = "copy.edit(draft => draft.value.n++); await copy.flush();"
NUMBERS = "return [...list.rows.values()].map(row => row.n);"
COUNT_LOGS = """
    const resultOf = request => new Promise(resolve => request.onsuccess = () => resolve(request.result));
    const database = await resultOf(indexedDB.open("moaiflow-copy:list"));
    return resultOf(database.transaction("logs").objectStore("logs").count()).finally(() => database.close());"""


@pytest.mark.slow
class CollectionTests(BrowserClientTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.browser.execute_cdp_cmd("Storage.clearDataForOrigin", {"origin": self.origin, "storageTypes": "all"})
        self.start_hub("--allow-origin", self.origin)
        self.issuer = Issuer(self.hub).register()
        self.signed = 0

    def load(self) -> None:
        """Each page has its own token."""
        self.signed += 1
        token = self.issuer.sign(swarm="default", sub="kim", exp=self.issuer.now() + 600, jti=str(self.signed))
        self.load_client(self.url)
        self.evaluate(CONNECT, self.url, token)

    def open_tab(self) -> str:
        tab = self.open_window("tab")
        self.load()
        return tab

    def evaluate_in(self, tab: str, body: str, *values: object) -> object:
        self.browser.switch_to.window(tab)
        return self.evaluate(body, *values)

    def count_streams(self, tabs: list[str]) -> int:
        return sum(self.evaluate_in(tab, "return streams.some(each => !each.aborted);") is True for tab in tabs)

    def wait_for_numbers(self, tabs: list[str], numbers: list[int]) -> None:
        eventually(lambda: all(self.evaluate_in(tab, NUMBERS) == numbers for tab in tabs))

    def test_twenty_tabs_show_a_stored_collection_and_keep_saving_when_the_host_leaves(self) -> None:
        tabs = []
        for number in range(20):
            tabs.append(self.open_tab())
            self.evaluate(OPEN_COPY, f"tickets/{number:02}")
        for tab in tabs:
            self.evaluate_in(tab, EDIT)
        self.wait_for_numbers(tabs, [1] * 20)
        eventually(lambda: self.count_streams(tabs) == 1)

        host, *guests = sorted(tabs, key=lambda tab: -self.count_streams([tab]))
        self.browser.switch_to.window(host)
        self.browser.get("about:blank")
        for tab in guests:
            self.evaluate_in(tab, EDIT)
        self.wait_for_numbers(guests, [1 if tab == host else 2 for tab in tabs])
        eventually(lambda: self.count_streams(guests) == 1)

    def test_tabs_open_a_store_offline_and_clear_it_once_only_one_has_it(self) -> None:
        self.swarm.join("ann").state.merge("tickets/1", {"n": 7})
        first = self.open_tab()
        self.evaluate("await list.close();")
        self.hub.kill()
        self.assertEqual(self.evaluate(f"""
            openList().then(each => each.close());
            list = await openList();
            {NUMBERS}"""), [7])
        second = self.open_tab()
        self.assertEqual(self.evaluate(NUMBERS), [7])
        self.assertEqual(self.evaluate("return me.state.copy('a', 'map', {store: 'list'}).catch(error => error.code);"),
                         "other_copy")
        self.assertEqual(self.evaluate("return me.state.sendStored();"), [])
        clear = "return (await me.state.clearStores()).map(report => report.outcome);"
        self.assertEqual(self.evaluate_in(second, clear), ["in_use"])
        self.assertEqual(self.evaluate_in(first, clear), ["removed"])
        self.assertEqual(self.evaluate("return indexedDB.databases();"), [])

    def test_a_store_does_not_keep_the_rows_of_each_closed_tab(self) -> None:
        tabs = [self.open_tab() for _ in range(3)]
        eventually(lambda: self.evaluate(COUNT_LOGS) == 3)
        for tab in tabs:
            self.evaluate_in(tab, "await list.close();")
        self.load()
        eventually(lambda: self.evaluate(COUNT_LOGS) == 1)

    def test_tabs_share_the_limit_and_a_page_that_leaves_frees_its_part(self) -> None:
        open_many = """
            const opened = Array.from({length: values[0]}, () => me.state.collection("tickets/"));
            return (await Promise.allSettled(opened)).flatMap(each => each.reason?.code ?? []);"""
        host = self.open_tab()
        self.open_tab()
        self.assertEqual(self.evaluate(open_many, 99), ["invalid"])
        self.browser.get("about:blank")
        eventually(lambda: self.evaluate_in(host, "return streams.length;") == 2)
        self.assertEqual(self.evaluate(open_many, 99), [])
