"""Goal: a list chooses its nodes by its rules, a signer is checked, and warnings are rare.

Method: replace the clock, and let each attempt answer from a script instead of a server.
"""

import unittest
import warnings
from copy import copy
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock, patch

from anwansi.client import AnwansiError, ApiError, Client, ClientError
from anwansi.client.errors import wrong_answer
from anwansi.client.keys import Account, CheckedSigner
from anwansi.client.node import Node
from anwansi.client.node_list import NodeList
from anwansi.client.reader import Reader
from anwansi.client.transaction import warn_about_space

URLS = [f"https://{name}.invalid" for name in "abc"]
DOWN, WRONG = ClientError("CLIENT_TIMEOUT", ""), wrong_answer("")
DENIED = ApiError("API_NOT_FOUND", "")


class Nodes(unittest.TestCase):
    def setUp(self) -> None:
        self.now: float = 1_000
        self.enterContext(patch("time.monotonic", lambda: self.now))
        self.enterContext(patch("time.sleep", self.sleep))
        self.nodes = NodeList([Node(url, None, 30) for url in URLS], 30)

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def asked(self, *answers: Any) -> list[int]:
        """The nodes that one request reaches. Each answers with an error, or with its flaw."""
        asked = []

        def attempt(node: Node) -> int:
            asked.append(at := URLS.index(node.url))
            if isinstance(answers[at], Exception):
                raise copy(answers[at])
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

    def test_the_error_has_the_reason_of_each_node(self) -> None:
        rejected = ApiError("API_UNAUTHORIZED", "bad token")
        with self.assertRaises(ClientError) as caught:
            self.asked(DOWN, rejected, DOWN)
        self.assertEqual(caught.exception.message, f"; {URLS[1]} failed with {rejected}")

    def test_a_pause_holds_back_only_its_own_node(self) -> None:
        asked, began = [], self.now

        def attempt(node: Node) -> None:
            asked.append(node.url)
            if node.url != URLS[1] or self.now < began + 2:
                error = ClientError("CLIENT_PROXY_BUSY", "")
                error.retry_after_seconds = 3_600 if node.url == URLS[0] else 0
                raise error

        self.nodes.retrying(60).ask(attempt)
        self.assertEqual((self.now - began, asked.count(URLS[0])), (2, 1))

    def test_a_node_that_hangs_costs_one_timeout(self) -> None:
        behind = ClientError("CLIENT_NODE_BEHIND", "")
        attempt = Mock(side_effect=[copy(DOWN), behind, behind, behind, None])
        self.nodes.ask(attempt)
        self.assertEqual([call.args[0].url for call in attempt.call_args_list], URLS + URLS[1:])

    def test_one_node_must_reach_the_block_of_an_earlier_write(self) -> None:
        node = Node(URLS[0], None, 30)
        node.retrying(1).latest_block((1, 7))
        old, new = (Mock(block=block, time_ms=0) for block in ((0, 9), (1, 7)))
        reader = Reader(node, None, b"", b"")
        with patch.object(Reader, "_entry_from", side_effect=[old, old, new]):
            self.assertIs(reader.entry(b"key"), new)
        with patch.object(Reader, "_entry_from", return_value=old):
            self.assertRaisesRegex(ClientError, "CLIENT_NODE_BEHIND", reader.entry, b"key")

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
