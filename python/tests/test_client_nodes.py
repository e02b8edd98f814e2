"""Goal: a list chooses its nodes by its rules, a signer is checked, and warnings are rare.

Method: replace the clock, and let each attempt answer from a script instead of a server.
"""

import unittest
import warnings
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock, patch

from anwansi.client import AnwansiError, ApiError, Client, ClientError
from anwansi.client.errors import wrong_answer
from anwansi.client.keys import Account, CheckedSigner
from anwansi.client.node import Node
from anwansi.client.node_list import NodeList
from anwansi.client.transaction import warn_about_space

URLS = [f"https://{name}.invalid" for name in "abc"]
DOWN, WRONG = ClientError("CLIENT_TIMEOUT", ""), wrong_answer("")
DENIED = ApiError("API_NOT_FOUND", "")


class Nodes(unittest.TestCase):
    def setUp(self) -> None:
        self.now = 1_000
        self.enterContext(patch("time.monotonic", lambda: self.now))
        self.enterContext(patch("time.sleep"))
        self.nodes = NodeList([Node(url, None, 30) for url in URLS], 30)

    def asked(self, *answers: Any) -> list[int]:
        """The nodes that one request reaches. Each answers with an error, or with its flaw."""
        asked = []

        def attempt(node: Node) -> int:
            asked.append(at := URLS.index(node.url))
            if isinstance(answers[at], Exception):
                raise answers[at]
            return answers[at]

        self.nodes.ask(attempt, float)
        return asked

    def test_a_liar_is_left_out_for_ten_minutes(self) -> None:
        self.assertEqual(self.asked(WRONG, DENIED, 0), [0, 1, 2])
        self.now += 599
        self.assertEqual(self.asked(1, 1, 1), [2, 1])
        self.now += 1
        self.assertEqual(self.asked(1, 1, 1), [2, 0, 1])

    def test_a_node_that_was_left_out_is_the_last_resort(self) -> None:
        self.asked(DOWN, 0, 0)
        self.assertEqual(self.asked(0, DOWN, DENIED), [1, 2, 0])

    def test_no_node_is_blamed_if_all_fail(self) -> None:
        self.assertRaisesRegex(AnwansiError, WRONG.code, self.asked, WRONG, WRONG, DOWN)
        self.assertRaisesRegex(AnwansiError, DOWN.code, self.asked, WRONG, DOWN, DOWN)
        self.assertEqual(self.asked(1, 1, 1), [0, 1, 2])

    def test_the_least_stale_node_becomes_preferred(self) -> None:
        self.asked(3, 1, 2)
        self.assertEqual(self.asked(0, 0, 0), [1])

    def test_waiting_writes_cause_one_move(self) -> None:
        self.assertFalse(self.nodes.move_on(self.now - 4))
        self.assertTrue(all(self.nodes.move_on(self.now - 5) for _ in range(2)))
        self.assertEqual(self.asked(0, 0, 0), [1])

    def test_invalid_options_are_refused(self) -> None:
        trust = Path(__file__).parents[2] / "test/fixtures/release-0.1/trust.json"
        valid = {"url": URLS, "trust": trust, "signer": Account(bytes(32))}
        Client(**valid)
        for change in (
            {"token_file": "shared"},
            {"url": []},
            {"url": [{"url": URLS[0], "token": "misnamed"}]},
            {"key_file": "second"},
            {"signer": SimpleNamespace(public_key="ab" * 16, sign=bytes)},
        ):
            self.assertRaisesRegex(AnwansiError, "USAGE", Client, **valid | change)

    def test_every_signature_is_checked(self) -> None:
        key = Account(bytes(32))
        sign = Mock(side_effect=[key.sign(b"a"), key.sign(b"b"), None, OSError()])
        signer = CheckedSigner(Mock(public_key=key.public_key, sign=sign))
        self.assertEqual(signer.sign(b"a"), key.sign(b"a"))
        for code in ("ACCOUNT_SIGNATURE_WRONG", "ACCOUNT_SIGNATURE_WRONG", "ACCOUNT_SIGNER_FAILED"):
            self.assertRaisesRegex(AnwansiError, code, signer.sign, b"a")

    def test_the_warning_about_space_comes_once_an_hour(self) -> None:
        with warnings.catch_warnings(record=True, action="always") as caught:
            warn_about_space(b"network", {})
            for seconds, text in ((0, None), (0, "first"), (3_599, "early"), (1, "\x1b")):
                self.now += seconds
                warn_about_space(b"network", {"tableSpace": {"warning": text}})
        self.assertEqual([str(one.message).split()[-1] for one in caught], ["first", r"\x1b"])
