"""What `make power` does beside its virtual machine."""

import http.server
import sys
import threading
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[2] / "Tools/power"))

from await_servers import await_servers
from machine import shared


class Monitor(http.server.BaseHTTPRequestHandler):
    """A server that is ready when it is asked the third time."""

    asked = 0

    def do_GET(self) -> None:
        Monitor.asked += 1
        self.send_response(200 if Monitor.asked > 2 else 503)
        self.end_headers()
        self.wfile.write(b"no leader")

    def log_message(self, *_: object) -> None:
        pass


class PowerTests(unittest.TestCase):
    def test_servers_are_waited_for_until_they_are_ready(self) -> None:
        """and one that is not in time is named, with the reason"""
        with http.server.HTTPServer(("127.0.0.1", 0), Monitor) as monitor:
            threading.Thread(target=monitor.serve_forever, args=(0.01,), daemon=True).start()
            port = monitor.server_port
            with self.assertRaisesRegex(SystemExit, f"port {port} is not ready after 0 s: no leader"):
                await_servers([port], 0)
            await_servers([port], 60)
            self.assertEqual(Monitor.asked, 3)
            monitor.shutdown()
        with self.assertRaisesRegex(SystemExit, f"port {port} is not ready after 0 s: .*refused"):
            await_servers([port], 0)

    @unittest.skipUnless(sys.platform == "linux", "make power needs Linux")
    def test_what_the_virtual_machine_does_not_see_is_named(self) -> None:
        """as a clone in a folder that it has for itself"""
        self.assertEqual(shared("/usr/share/../bin/none"), Path("/usr/bin/none"))
        for path in ("/tmp/clone/program", "/mnt/disk/clone/program"):
            with self.assertRaisesRegex(SystemExit, f"does not see {path}"):
                shared(path)


if __name__ == "__main__":
    unittest.main()
