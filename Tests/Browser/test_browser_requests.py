"""Tests the requests that the TypeScript client sends from a page."""

import pytest
from browser_client import BrowserClientTestCase
from impostor import Impostor, answer
from real_hub import RealHub, eventually, free_ports

OPEN = "return me.state.copy('plan').then(() => 'opened', error => error.message);"


class PreflightTests(BrowserClientTestCase):
    @pytest.mark.slow
    def test_the_posts_to_one_route_share_a_preflight(self) -> None:
        cors = {
            "Access_Control_Allow_Origin": self.origin, "Access_Control_Allow_Headers": "*",
            "Access_Control_Max_Age": "600"}
        server = Impostor(lambda _method, _path: answer(200, {"task": {}}, **cors))
        self.addCleanup(server.close)
        self.load_client(server.url)
        self.evaluate("for (const n of [1, 2, 3]) await me.tasks.add(n).catch(() => {});")
        self.assertEqual([request.split()[0] for request in server.asked], ["OPTIONS", "POST", "POST", "POST"])


@pytest.mark.slow
class OtherOriginTests(BrowserClientTestCase):
    def setUp(self) -> None:
        super().setUp()
        self.start_hub("--allow-origin", self.origin)
        self.load_client(self.url, token=self.token("kim"))

    def test_the_error_of_a_copy_names_both_versions_if_the_hub_is_older(self) -> None:
        self.evaluate("""
            const real = fetch;
            window.fetch = async (url, options) => {
              const response = await real(url.replace("/copies/channel", "/copies/unknown"), options);
              if (!url.endsWith("/healthz")) return response;
              return Response.json({...await response.json(), version: "0.7.0"});
            };""")
        self.assertRegex(self.evaluate(OPEN), "the hub runs MoaiFlow 0.7.0, but this client is .*; upgrade the hub")

    def test_the_revision_of_an_own_write_is_a_base_after_an_own_read(self) -> None:
        self.swarm.join("ann").state.merge("plan", {"error": "old"})
        self.evaluate("""
            const {revision: base} = await me.state.edit("plan", [{op: "append", path: "/log", value: "a"}]);
            await me.state.read("plan");
            await me.state.merge("plan", {log: ["a"]}, {base});""")
        self.assertEqual(self.swarm.state.value("plan"), {"log": ["a"]})


@pytest.mark.slow
class BlockedRequestTests(BrowserClientTestCase):
    def test_the_error_names_the_content_security_policy(self) -> None:
        self.start_hub("--allow-origin", self.origin)
        self.load_client(self.url, token=self.token("kim"), patienceMs=2000)
        self.evaluate("""
            const policy = {httpEquiv: "Content-Security-Policy", content: "connect-src 'self'"};
            document.head.append(Object.assign(document.createElement("meta"), policy));""")
        self.assertIn(f"Content Security Policy blocks the hub; add {self.url} to connect-src", self.evaluate(OPEN))

    def test_the_error_names_the_limit_on_connections(self) -> None:
        hub = RealHub("--allow-origin", self.origin)
        self.addCleanup(hub.close)
        self.load_client(f"http://127.0.0.1:{hub.port}", patienceMs=1000)
        self.evaluate("for (let n = 0; n < 6; n++) me.tasks.claim({waitMs: 120_000}).catch(() => {});")
        eventually(lambda: hub.metric("moai_flow_waits") == 6)
        self.assertIn("tabs do not hold all six connections", self.evaluate(OPEN))
        self.evaluate("await hub.close();")

    def test_a_hub_that_is_down_is_not_reported_as_blocked(self) -> None:
        self.load_client(f"http://127.0.0.1:{free_ports(1)[0]}", patienceMs=500)
        self.assertIn("check that the hub is running", self.evaluate(OPEN))


@pytest.mark.slow
class PublicPageTests(BrowserClientTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        (cls.port,) = free_ports(1)
        # The browser treats the pages on this port as those of a public site.
        cls.browser_arguments = (
            "--no-proxy-server", "--host-resolver-rules=MAP app.test 127.0.0.1",
            f"--ip-address-space-overrides=127.0.0.1:{cls.port}=public")
        super().setUpClass()

    def test_the_error_names_local_network_access(self) -> None:
        origin = f"http://app.test:{self.port}"
        self.start_hub("--allow-origin", origin)
        self.load_client(self.url, page=f"{origin}/Examples/", token=self.token("kim"), patienceMs=3000)
        self.assertIn("Local Network Access", self.evaluate(OPEN))
