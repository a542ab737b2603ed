"""Checks the lists of the dashboard's files."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).parents[2]


class PageFileTests(unittest.TestCase):
    def test_every_file_is_embedded_and_served(self) -> None:
        files = {path.name for path in (ROOT / "Sources/MoaiFlowHub/Page").glob("[!.]*")}
        names = r'"([\w-]+\.(?:js|css|html))"'
        embedded = re.findall(names, (ROOT / "Package.swift").read_text())
        served = re.findall(names + ":", (ROOT / "Sources/MoaiFlowHub/Routes/PageRoutes.swift").read_text())
        self.assertEqual(set(embedded), files)
        self.assertEqual(set(served), files - {"index.html"})
