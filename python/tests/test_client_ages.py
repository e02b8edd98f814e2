"""A client judges the age of a block as the JavaScript client does."""

import unittest
from unittest.mock import Mock, patch

from anwansi.client.block_age import BlockAges
from anwansi.client.errors import ClientError
from anwansi.client.node import Node
from anwansi.client.reader import Reader

SYNCED = {"sync": "synced"}


class BlockAgeTest(unittest.TestCase):
    def setUp(self) -> None:
        self.wall, self.awake = 1_000.0, 0.0
        self.enterContext(patch("time.time", lambda: self.wall))
        self.enterContext(patch("time.monotonic", lambda: self.awake))
        self.enterContext(patch("time.sleep", self.wait))
        self.ages = BlockAges()

    def wait(self, seconds: float) -> None:
        self.wall += seconds
        self.awake += seconds

    def why(self, seconds: int) -> str | None:
        self.ages.note(1_000 * seconds)
        return self.ages.why_stale(1_000 * seconds, SYNCED)

    def test_a_first_block_may_be_90_seconds_behind_the_clock(self) -> None:
        self.assertIn("that clock is ahead", self.why(909) or "")
        self.assertIsNone(self.why(940))
        self.assertIsNotNone(self.ages.why_stale(940_000, SYNCED, 30_000))
        self.assertIn("not current", self.ages.why_stale(940_000, {"sync": "syncing"}) or "")

    def test_a_chain_that_is_catching_up_is_named_instead_of_the_clock(self) -> None:
        status = SYNCED | {"catchUp": {"behindMs": 1_000_000}}
        self.assertIn("catching up", self.ages.why_stale(0, status) or "")

    def test_the_chain_must_keep_pace_with_a_clock_that_is_behind(self) -> None:
        self.assertIsNone(self.why(1_060))
        self.wait(25)
        self.assertIsNotNone(self.why(1_062))
        self.assertIsNone(self.why(1_085))

    def test_a_jump_of_the_clock_ages_only_the_known_block(self) -> None:
        self.assertIsNone(self.why(1_000))
        self.wall += 60
        self.assertIsNotNone(self.why(1_000))
        self.assertIsNone(self.why(1_002))

    def test_a_read_fails_for_an_old_block_unless_its_limit_allows_it(self) -> None:
        reader = Reader(Node("http://127.0.0.1:1", None, 30), None, b"", b"")
        old = Mock(block=(0, 1), time_ms=0)
        self.enterContext(patch.object(Reader, "_entry_from", return_value=old))
        self.enterContext(patch.object(Node, "view", return_value=SYNCED))
        self.assertRaisesRegex(ClientError, "NODE_BEHIND", reader.entry, b"", reader.current())
        self.assertIs(reader.entry(b"", reader.current(2_000_000)), old)
