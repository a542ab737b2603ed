"""The binary contains the dashboard's files."""

import pathlib
import urllib.request

from real_hub import HubTests

PAGE = pathlib.Path(__file__).parents[2] / "Sources/MoaiFlowHub/Page"
TYPES = {".css": "text/css", ".html": "text/html", ".js": "text/javascript"}


class PageFileTests(HubTests):
    def test_every_file_is_served_byte_for_byte(self) -> None:
        files = list(PAGE.glob("[!.]*"))
        self.assertIn(PAGE / "index.html", files)
        for file in files:
            path = "" if file.name == "index.html" else f"page/{file.name}"
            with urllib.request.urlopen(f"http://127.0.0.1:{self.hub.port}/{path}", timeout=60) as response:
                self.assertEqual(response.read(), file.read_bytes(), file.name)
                self.assertEqual(response.headers.get_content_type(), TYPES[file.suffix], file.name)
