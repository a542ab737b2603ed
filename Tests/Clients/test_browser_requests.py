"""Tests the requests that the TypeScript client sends from a page."""

from browser_client import BrowserClientTestCase
from impostor import Impostor, answer


class PreflightTests(BrowserClientTestCase):
    def test_the_posts_to_one_route_share_a_preflight(self) -> None:
        cors = {
            "Access_Control_Allow_Origin": self.origin, "Access_Control_Allow_Headers": "*",
            "Access_Control_Max_Age": "600"}
        server = Impostor(lambda _method, _path: answer(200, {"task": {}}, **cors))
        self.addCleanup(server.close)
        self.load_client(server.url)
        self.evaluate("for (const n of [1, 2, 3]) await me.tasks.add(n).catch(() => {});")
        self.assertEqual([request.split()[0] for request in server.asked], ["OPTIONS", "POST", "POST", "POST"])
