"""Sends the order with one tag, and follows it until it has ended or is proved to have expired."""

import re
import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Literal

from ..checker.values import Type, encode, struct, types, uint
from ..errors import AnwansiError
from .errors import ApiError, TableError
from .node import code_in
from .reader import Entry
from .transaction import Transaction, Write

# A transaction can be ordered from this long before its deadline (Q7).
LIFE_MS_MAX = 60_000
RESEND_COUNT_MAX = 3
PAUSE_SECONDS = 0.5
LATE_CODE = "TRANSACTION_NOT_INCLUDED_IN_TIME"
# After these refusals, an order with the tag exists or has expired, and a proof will tell.
FOLLOWED_CODES = ("TABLE_TAG_USED", "TRANSACTION_REPLAYED", LATE_CODE)
KEPT_OUTCOMES = Type(struct(first=uint(2**48), next=uint(2**48), removedMs=uint(2**48)), 64)


@dataclass
class Order:
    """Its transactions are signed only if they can be ordered from `from_ms` until `until_ms`.

    They all have the same tag, so the ledger accepts at most one of them.
    """

    write: Write
    tag: int
    from_ms: int = 0
    until_ms: int = 0
    # The deadlines that this call has signed, and the ids that the node gave its bids.
    deadlines: list[int] = field(default_factory=list)
    bids: set[str] = field(default_factory=set)
    is_repeated: bool = True

    def deliver(self) -> Entry:
        try:
            return self._send()
        except AnwansiError:
            self.write.reader.node.move_on()
            # The order can exist despite a refusal: the node may lie, or another call has sent it.
            with suppress(AnwansiError):
                found = self._await_receipt()
                receipt = self.follow(0, 0) if found == "waiting" else found
                if isinstance(receipt, Entry):
                    return receipt
            raise

    def follow(self, earliest_ms: int, latest_ms: int) -> Entry | None:
        """None proves that no order with the tag was made between these chain times."""
        began = time.monotonic()
        while (fate := self._fate(earliest_ms, latest_ms)) == "open":
            if isinstance(found := self._await_receipt(), Entry):
                return found
            time.sleep(PAUSE_SECONDS)
            self.write.reader.node.move_on(began)
        return fate if isinstance(fate, Entry) else None

    def _send(self) -> Entry:
        """Follows the table to a new program, as long as no order has been accepted."""
        for number in range(RESEND_COUNT_MAX):
            transaction = None
            try:
                return self._bid(transaction := self._new_transaction(may_reuse=number == 0))
            except (ApiError, TableError) as error:
                # A refusal may be due to an outdated basis, so only one with a fresh basis counts.
                is_reused = transaction is not None and transaction.is_reused
                is_outdated = is_reused and error.code != "TABLE_WRITE_TIMEOUT"
                if error.code != "TABLE_OTHER_PROGRAM" and not is_outdated:
                    raise
        return self._bid(self._new_transaction())

    def _new_transaction(self, may_reuse: bool = False) -> Transaction:
        transaction = Transaction(self.write, self.tag, may_reuse)
        if transaction.latest_ms >= self.until_ms:
            reason = "the time in which this id is safe has passed, and its outcome was not found"
            raise TableError("TABLE_FATE_UNKNOWN", reason)
        if transaction.latest_ms - LIFE_MS_MAX < self.from_ms:
            reason = "chain time is more than a minute behind this computer's clock"
            raise TableError("NETWORK_TIME_BEHIND", f"{reason}, so an id would not be safe")
        self.deadlines.append(transaction.latest_ms)
        return transaction

    def _bid(self, transaction: Transaction) -> Entry:
        """Bids again while the node lacks the order, because a node can restart or evict a bid."""
        if (refusal := self._submit(transaction)) is not None:
            raise refusal
        began = time.monotonic()
        while not isinstance(found := self._await_receipt(), Entry):
            fate = self._fate(min(self.deadlines) - LIFE_MS_MAX, max(self.deadlines))
            if isinstance(fate, Entry):
                found = fate
                break
            if fate == "absent":
                raise refusal or TableError(LATE_CODE, "the order was not accepted in time")
            time.sleep(PAUSE_SECONDS)
            if found == "unknown":
                transaction.raise_price()
            # A node may have swallowed the transaction, even if it says that the order is waiting.
            if self.write.reader.node.move_on(began) or found == "unknown":
                refusal = self._submit(transaction) or refusal
                # After any other refusal, an earlier bid may still be ordered until it expires.
                if refusal and refusal.code == "TABLE_OTHER_PROGRAM":
                    raise refusal
        may_have_others = self.write.bases is None
        self.is_repeated = may_have_others and not any(map(self._is_ordered, self.bids))
        if found.value.record.outcome.kind == "done":
            transaction.keep_basis(found)
        return found

    def _submit(self, transaction: Transaction) -> AnwansiError | None:
        """Returns the node's refusal, which proves nothing."""
        try:
            view = self.write.reader.node.view(
                "/v1/transactions", transaction.signed(), lambda view: bool(view.get("reason"))
            )
        except ApiError as error:
            if error.status != 422:
                raise
            return None if error.code in FOLLOWED_CODES else error
        if re.fullmatch("[0-9a-f]{64}", name := str(view.get("id"))):
            self.bids.add(name)
        code = code_in(view.get("reason"))
        if code is None or code in FOLLOWED_CODES:
            return None
        return TableError(code, "the node reports that the transaction has failed")

    def _is_ordered(self, bid: str) -> bool:
        with suppress(AnwansiError):
            return self.write.reader.node.view(f"/v1/transactions/{bid}").get("state") == "ordered"
        return True

    def _await_receipt(self) -> Entry | Literal["waiting", "unknown"]:
        return self.write.reader.await_receipt(
            self.write.account.public_key, self.tag, with_outcomes=self.write.bases is not None
        )

    def _fate(self, earliest_ms: int, latest_ms: int) -> Entry | Literal["open", "absent"]:
        """An absent entry may have been removed, unless all removed outcomes are older (Z73)."""
        reader, writer = self.write.reader, self.write.account.public_key
        keys = reader.order_key(writer, self.tag), b"outcomes/" + reader.table + writer
        entries = reader.entries_after(latest_ms, *keys)
        if entries is None:
            return "open"
        order, kept = entries
        if order.value is not None:
            if types["order"].read(order.value).kind == "waiting":
                return "open"
            receipt = encode(["anwansi-table-proof", 2, order.proof, [2, []]])
            return reader.receipt(writer, self.tag, receipt)
        if kept.value is None or KEPT_OUTCOMES.read(kept.value).removedMs < earliest_ms:
            return "absent"
        raise TableError("TABLE_FATE_UNKNOWN", "the outcomes from that time are no longer kept")
