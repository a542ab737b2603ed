r"""The clients' own tests, released ones too, against hubs whose swarms are on servers of NATS.

    Tools/pytest Tests/Cluster/test_cluster_clients.py
"""

import os
import pathlib
import tempfile
import unittest

import pytest
from nats_servers import PROGRAM, Servers
from nested_tests import run_nested

pytestmark = pytest.mark.slow

HERE = pathlib.Path(__file__).resolve().parent
RELEASED = sorted(HERE.parent.glob("Released/*/test_moaiflow.py"))
NOW = [HERE.parents[1] / f"clients/python/test_{name}.py" for name in ("moaiflow", "mail_and_votes", "tasks")]
# More than there are tests in one file.
ACCOUNTS = "".join(
    f"A{number} {{ jetstream: enabled, users: [ {{ user: hub{number}, password: secret }} ] }}\n"
    for number in range(150))


@unittest.skipUnless(PROGRAM, "SKIPPED: there is no nats-server")
class Clients(unittest.TestCase):
    def test_clients_notice_no_difference(self) -> None:
        """That of today, and each that was released, unchanged"""
        for file in [*RELEASED, *NOW]:
            with self.subTest(str(file)), tempfile.TemporaryDirectory() as folder:
                servers = Servers(accounts=f"accounts {{\n{ACCOUNTS}}}")
                self.addCleanup(servers.close)
                taken = pathlib.Path(folder, "accounts")
                taken.write_text("0")
                program = os.path.abspath(os.environ["MOAI_FLOW"])
                run_nested(
                    "-m", "unittest", "-v", file.stem, folder=file.parent, MOAI_FLOW=str(HERE / "hub_on_nats.py"),
                    REAL=program, ENGINE=servers.url, ACCOUNTS=str(taken))
                self.assertGreater(int(taken.read_text()), 0, "no hub was started")


if __name__ == "__main__":
    unittest.main()
