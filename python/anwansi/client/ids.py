"""Applies a write at most once for each id, by the rules that all clients share (Z74 to Z76).

The ledger refuses a second order with the same tag, and remembers a tag for ten minutes after its
order has ended. A failure uses up a tag, so an id has numbered attempts. Each has a start, before
which it cannot have ended, and is signed only in the ten minutes after that time.
"""

import time
import warnings

from ..checker.orders import attempt_tag
from ..checker.proofs import blob_cid
from ..checker.values import types
from ..errors import AnwansiError
from .errors import TableError
from .node import current_status, number_in
from .order import RESEND_COUNT_MAX, Order
from .outcomes import Applied, failure_of, result_of
from .reader import Entry
from .transaction import LARGE, SMALL, Write, has_format_2

KEPT_MS = 600_000
# Chain time can lag, so an order can end this long before the clock time of its call.
START_MARGIN_MS = 90_000
# How much earlier the first call may have been, if the caller does not say.
ID_WINDOW_MS = 300_000
# A node could claim that other calls sent our failed attempts, so that we keep paying for new ones.
ATTEMPT_COUNT_MAX = 256

RESENT_CODES = {"TABLE_JOB_FAILED", "TABLE_NOT_STORED", "TABLE_OTHER_PROGRAM"}
ADVANCING_CODES = RESENT_CODES | {
    "TABLE_DAMAGED",
    "TABLE_NO_PROGRAM",
    "TABLE_NOT_WRITER",
    "TABLE_DELETED",
    "TABLE_BUDGET",
    "TABLE_TOO_LARGE",
    "TABLES_FULL",
}


def now_ms() -> int:
    return time.time_ns() // 10**6


def _warn_about_expiry(tokens: int) -> None:
    """A later attempt may succeed, and would hide that this one has cost far more than usual."""
    if tokens > 0:
        text = f"an order expired without effect, and paid {tokens} tokens for its declared fuel"
        warnings.warn(f"{text}; see `anwansi explain JOB_OUT_OF_TIME`", stacklevel=2)


class IdWrite:
    """One call. Its errors are in doubt until a proof shows that the id has no effect."""

    def __init__(self, write: Write, write_id: str, first_sent_ms: int | None) -> None:
        self.write, self.id, self.first_sent_ms = write, write_id, first_sent_ms
        self.began_ms = now_ms()
        self.is_in_doubt = True

    def apply(self, *, is_dev: bool) -> Applied:
        try:
            self._check_size()
            return self._walk_attempts(is_dev)
        except AnwansiError as error:
            error.may_be_applied = self.is_in_doubt
            raise

    def _walk_attempts(self, is_dev: bool) -> Applied:
        told_ms = self.first_sent_ms
        start_ms = (self.began_ms - ID_WINDOW_MS if told_ms is None else told_ms) - START_MARGIN_MS
        # A development network is often resumed after days, and takes long to catch up.
        from_ms = 0 if is_dev else (self.began_ms if told_ms is None else told_ms) - START_MARGIN_MS
        order = Order(self.write, attempt_tag(self.id, 0), from_ms, start_ms + KEPT_MS)
        receipt = order.deliver()
        own_count = 0
        for number in range(1, ATTEMPT_COUNT_MAX + 1):
            record = receipt.value.record
            # Otherwise the ledger may forget the tag in time to accept what this call has signed.
            blocks_own_transactions = max(order.deadlines, default=0) < record.timeMs + KEPT_MS
            if not self._names_batch(receipt):
                self.is_in_doubt = not blocks_own_transactions
                raise TableError("TABLE_ID_REUSED", f"the id {self.id!r} had other messages")
            if record.outcome.kind == "done":
                return result_of(self.write.reader, self.write.batch, receipt, order.is_repeated)
            code = record.outcome.failure.code
            if code not in ADVANCING_CODES:
                self.is_in_doubt = not blocks_own_transactions
                break
            if code == "TABLE_JOB_FAILED" and not order.is_repeated:
                _warn_about_expiry(receipt.value.cost.work)
            own_count += not order.is_repeated
            may_resend = code in RESENT_CODES and own_count <= RESEND_COUNT_MAX
            if not (order.is_repeated or may_resend) or number == ATTEMPT_COUNT_MAX:
                break
            order, receipt = self._later_attempt(number, record.timeMs)
        raise failure_of(receipt)

    def _later_attempt(self, number: int, start_ms: int) -> tuple[Order, Entry]:
        order = Order(self.write, attempt_tag(self.id, number))
        time_ms = number_in(current_status(self.write.reader.node), "final", "timeMs")
        if time_ms - start_ms > ID_WINDOW_MS:
            # A proof that the attempt was not made until some time moves its start to that time.
            if (receipt := order.follow(start_ms, time_ms - 1)) is not None:
                return order, receipt
            start_ms = time_ms - 1
        order.until_ms = start_ms + KEPT_MS
        return order, order.deliver()

    def _names_batch(self, receipt: Entry) -> bool:
        return bool(receipt.value.record.batch.cid == blob_cid(self.write.batch.lines))

    def _check_size(self) -> None:
        batch = self.write.batch
        if batch.fits(**SMALL):
            return
        fits_large = batch.fits(**LARGE)
        if fits_large and has_format_2(self.write.reader.head().value):
            return
        self.is_in_doubt = fits_large and not self._is_unsent()
        limits = SMALL if fits_large else LARGE
        reason = "a batch for this table can have at most {messages} messages and {size} bytes"
        raise TableError("TABLE_NOT_SMALL", reason.format(**limits))

    def _is_unsent(self) -> bool:
        """A node can serve an old head, so the order's absence and the format are proved anew."""
        reader, window_ms = self.write.reader, self.began_ms - ID_WINDOW_MS
        first_ms = window_ms if self.first_sent_ms is None else min(self.first_sent_ms, window_ms)
        order = Order(self.write, attempt_tag(self.id, 0))
        if (earlier := order.follow(first_ms - START_MARGIN_MS, self.began_ms)) is not None:
            return not self._names_batch(earlier)
        entries = reader.entries_after(self.began_ms, b"table/" + reader.table)
        value = entries and entries[0].value
        return bool(value) and not has_format_2(types["table"].read(value))
