"""Goal: the rules for ids hold at times that a test network cannot reach quickly.

Method: replace the reader's proofs and the signing of transactions, and choose the chain's times.
"""

import re
import unittest
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock, patch

from anwansi.checker.orders import attempt_tag
from anwansi.checker.proofs import blob_cid
from anwansi.checker.values import encode
from anwansi.client import TableError
from anwansi.client.ids import ADVANCING_CODES, IdWrite, now_ms
from anwansi.client.order import Order
from anwansi.client.reader import Entry
from anwansi.client.transaction import OLDEST_LIVE_RULES


def write_at(time_ms: int, removed_ms: int = 0) -> Any:
    """A write whose order is proved to be absent."""
    write = Mock()
    write.batch.lines = write.reader.table = write.account.public_key = b""
    write.reader.node.view.return_value = {"final": {"timeMs": time_ms}}
    write.reader.await_receipt.return_value = "unknown"
    kept = Entry(encode([1, 70, removed_ms]), None, b"")
    write.reader.entries_after.return_value = [Entry(None, None, b""), kept]
    return write


def failed(code: str, time_ms: int) -> Entry:
    outcome = Mock(kind="failed", failure=Mock(code=code))
    record = Mock(timeMs=time_ms, outcome=outcome, batch=Mock(cid=blob_cid(b"")))
    return Entry(SimpleNamespace(record=record), None, b"")


def oldest_live_rules() -> int:
    versions = (Path(__file__).parents[2] / "protocol/versions.ts").read_text("utf-8")
    [version] = re.findall(r"oldestLiveRules = (\d+)", versions)
    return int(version)


class Ids(unittest.TestCase):
    def run_call(self, write: Any, *receipts: Entry) -> tuple[TableError, list[int]]:
        """Returns the error of a call on a private network, and the tags that it has sent."""
        time_ms = write.reader.node.view()["final"]["timeMs"]
        with (
            patch(
                "anwansi.client.order.Transaction", return_value=Mock(latest_ms=time_ms + 30_000)
            ),
            patch.object(Order, "_bid", autospec=True, side_effect=receipts) as bid,
            self.assertRaises(TableError) as raised,
        ):
            IdWrite(write, "id", self.first_ms).apply(is_dev=False)
        return raised.exception, [call.args[0].tag for call in bid.call_args_list]

    def setUp(self) -> None:
        self.first_ms = now_ms()

    def test_a_network_of_old_rules_gets_no_transaction(self) -> None:
        write = write_at(now_ms())
        write.bases = None
        write.reader.head.return_value.state.version = oldest_live_rules() - 1
        with self.assertRaises(TableError) as raised:
            IdWrite(write, "id", self.first_ms).apply(is_dev=False)
        self.assertEqual(raised.exception.code, "NETWORK_RULES_OUTDATED")
        self.assertEqual(OLDEST_LIVE_RULES, oldest_live_rules())
        paths = [call.args[0] for call in write.reader.node.view.call_args_list]
        self.assertNotIn("/v1/transactions", paths)

    def test_the_advancing_codes_are_those_of_the_specification(self) -> None:
        rules = (Path(__file__).parents[2] / "spec/protocol/orders.md").read_text("utf-8")
        [rule] = re.findall(r"- \*\*Z75\*\*.*", rules)
        self.assertEqual(set(re.findall("`([A-Z_]+)`", rule)), ADVANCING_CODES)

    def test_nothing_is_signed_while_chain_time_is_behind(self) -> None:
        error, tags = self.run_call(write_at(self.first_ms - 60_001))
        self.assertEqual(
            (error.code, error.may_be_applied, tags), ("NETWORK_TIME_BEHIND", True, [])
        )
        _, tags = self.run_call(write_at(self.first_ms - 60_000), failed("TABLE_STEP_THREW", 0))
        self.assertEqual(tags, [attempt_tag("id", 0)])

    def test_an_old_failure_proves_nothing_about_a_new_transaction(self) -> None:
        for age_ms, may_be_applied in ((569_999, False), (570_000, True)):
            receipt = failed("TABLE_STEP_THREW", self.first_ms - age_ms)
            error, _ = self.run_call(write_at(self.first_ms), receipt)
            self.assertEqual(error.may_be_applied, may_be_applied)

    def test_a_late_attempt_is_signed_only_if_no_outcome_since_its_start_was_removed(self) -> None:
        start_ms = self.first_ms - 3_600_000
        receipts = failed("TABLE_BUDGET", start_ms), failed("TABLE_STEP_THREW", self.first_ms)
        error, tags = self.run_call(write_at(self.first_ms, start_ms - 1), *receipts)
        self.assertEqual((error.code, tags[1:]), ("TABLE_STEP_THREW", [attempt_tag("id", 1)]))
        error, tags = self.run_call(write_at(self.first_ms, start_ms), *receipts)
        self.assertEqual((error.code, tags[1:]), ("TABLE_FATE_UNKNOWN", []))
