"""The address of a client that is given none. These tests send no request, so they cannot reach a developer's hub."""

import os
import unittest
from unittest import mock

from moaiflow import Hub


def addresses(variable: str, *arguments: str) -> list[str]:
    with mock.patch.dict(os.environ, MOAI_FLOW_HUB=variable):
        return [endpoint.url for endpoint in Hub(*arguments)._endpoints]


class DefaultAddressTests(unittest.TestCase):
    def test_the_variable_names_one_hub_or_several(self) -> None:
        self.assertEqual(addresses("http://a:1\n"), ["http://a:1"])
        self.assertEqual(addresses("http://a:1, http://b:2"), ["http://a:1", "http://b:2"])

    def test_an_argument_takes_precedence(self) -> None:
        self.assertEqual(addresses("invalid", "http://b:2"), ["http://b:2"])

    def test_an_empty_variable_is_ignored(self) -> None:
        self.assertEqual(addresses(""), ["http://127.0.0.1:8420"])

    def test_an_error_names_the_variable_and_hides_a_password(self) -> None:
        with self.assertRaisesRegex(ValueError, "MOAI_FLOW_HUB is invalid: 'http://…@a'"):
            addresses("http://ann:secret@a")


if __name__ == "__main__":
    unittest.main()
