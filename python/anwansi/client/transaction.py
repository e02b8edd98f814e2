"""Builds and signs the transaction of an order, with the library's fuel, budget and price."""

import secrets
import threading
import time
import warnings
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any

from ..checker.orders import places_and_fee
from ..checker.proofs import message
from ..checker.values import encode
from ..errors import printable
from .batch import Batch
from .errors import TableError
from .keys import Signer
from .node import current_status, number_in
from .programs import entries_of, fetch_program
from .reader import Entry, Reader

SMALL = {"messages": 32, "size": 2_048}
LARGE = {"messages": 8_192, "size": 48_640}
SMALL_FUEL, LARGE_FUEL_MAX, MESSAGE_FUEL_MAX = 2**27, 2**33, 2**30
TRANSACTION_FUEL = 2**26
ROUND_COUNT_MAX = 8
LIFE_MS = 30_000
# Earlier rules are only verified.
OLDEST_LIVE_RULES = 7
# The numbers of the action `table`, and of its change `order`.
TABLE_ACTION, ORDER_CHANGE = 8, 6
SPACE_WARNING_SECONDS = 3_600
# For how long a basis is reused: after the last receipt, and after it was read.
IDLE_SECONDS, BASIS_SECONDS = 2, 60

# For each network, because a back end may make a client for each request.
_next_space_warning: dict[bytes, float] = {}
_space_lock = threading.Lock()


@dataclass(frozen=True)
class Basis:
    """What an order was signed on. Its receipt gives the chain time for the next order."""

    head: Entry
    status: dict[str, Any]
    tokens: int
    read_at: float
    time_ms: int
    reused_until: float = 0


@dataclass(frozen=True)
class Write:
    """What one call asks for. `programs` has the known entry points, and is shared by all calls.

    `bases` is set for the call of a definition, whose order has an id that no other call uses.
    """

    reader: Reader
    account: Signer
    batch: Batch
    entry: str | None
    fuel: int | None
    budget: int | None
    expected: int | None
    programs: dict[bytes, tuple[str, ...]]
    bases: deque[Basis] | None = None


def has_format_2(head: Any) -> bool:
    return hasattr(head, "createdMs")


class Transaction:
    """The bids of a transaction share a nonce and a deadline, so at most one is paid."""

    def __init__(self, write: Write, tag: int, may_reuse: bool = False) -> None:
        self.write, reader = write, write.reader
        began = time.monotonic()
        known = _recent_basis(write) if may_reuse else None
        self.is_reused = known is not None
        head = known.head if known else reader.head()
        _check_live_rules(head.state.version)
        _check_accepted(write, head.value)
        genesis = head.state.genesis
        unit = max(1, getattr(genesis, "leastFee", 0)) if genesis.contracts == "fees" else 0
        fuel, *large = _fuel_fields(write, head)
        budget, tokens = _budget(write, head, unit, large[0] if large else None, known)
        fields = [tag, write.batch.lines, fuel, ROUND_COUNT_MAX, head.value.program, write.expected]
        self.actions = [[TABLE_ACTION, [[ORDER_CHANGE, [reader.table, *fields, budget, *large]]]]]
        status = known.status if known else current_status(reader.node)
        self._basis = known or Basis(
            head, status, tokens, began, number_in(status, "final", "timeMs")
        )
        warn_about_space(reader.network, status)
        self._signatures: dict[int, bytes] = {}
        self.nonce = secrets.randbits(64)
        self.latest_ms = self._basis.time_ms + LIFE_MS
        # A transaction pays for each started 500 of its weight (F21). The limit is the library's.
        self.parts = -(-(330 + len(write.batch.lines) // 16) // 500)
        self.limit = 1_024 * self.parts * unit
        self.price = min(self.parts * number_in(status, "transactionPrice"), self.limit)
        self.price_max = min(8 * self.price, self.limit)

    def keep_basis(self, receipt: Entry) -> None:
        """Lets a call that follows this successful one sign without reading anything."""
        if self.write.bases is not None and "catchUp" not in self._basis.status:
            until = min(time.monotonic() + IDLE_SECONDS, self._basis.read_at + BASIS_SECONDS)
            kept = replace(self._basis, time_ms=receipt.time_ms, reused_until=until)
            self.write.bases.append(kept)

    def raise_price(self) -> None:
        quoted = self.parts * number_in(_account_view(self.write), "entryPrice")
        replacement = self.price + self.price // 8 + 1
        if quoted > self.price and replacement <= self.limit:
            self.price = min(max(quoted, replacement), self.limit)

    def signed(self) -> bytes:
        network, account = self.write.reader.network, self.write.account
        terms = [self.nonce, self.latest_ms, self.price, self.actions]
        transaction = [network, account.public_key, *terms, max(self.price, self.price_max)]
        if self.price not in self._signatures:
            content = message("transaction", network, encode(transaction))
            self._signatures[self.price] = account.sign(content)
        return bytes(encode([transaction, self._signatures[self.price]]))


def _recent_basis(write: Write) -> Basis | None:
    """Takes the basis away, so that it is used again only after another success."""
    with suppress(IndexError):
        if write.bases and (basis := write.bases.pop()).reused_until > time.monotonic():
            return basis
    return None


def warn_about_space(network: bytes, status: dict[str, Any]) -> None:
    match status:
        case {"tableSpace": {"warning": str(warning)}}:
            with _space_lock:
                if time.monotonic() < _next_space_warning.get(network, 0):
                    return
                _next_space_warning[network] = time.monotonic() + SPACE_WARNING_SECONDS
            warnings.warn(f"the node reports: {printable(warning[:600])}", stacklevel=2)


def _account_view(write: Write, needed: int = 0) -> dict[str, Any]:
    path = f"/v1/accounts/{write.account.public_key.hex()}"
    return write.reader.node.view(path, flaw_of=lambda view: number_in(view, "tokens") < needed)


def _check_live_rules(rules: int) -> None:
    if rules < OLDEST_LIVE_RULES:
        needed = f"new work needs rules {OLDEST_LIVE_RULES} or later"
        reason = f"the network still has rules {rules}, but {needed}"
        raise TableError(
            "NETWORK_RULES_OUTDATED", f"{reason}; upgrade its validators to this release"
        )


def _check_accepted(write: Write, head: Any) -> None:
    account = write.account.public_key
    owners = head.control.owners if hasattr(head, "control") else [head.owner]
    if head.writers is not None and account not in (*owners, *head.writers):
        raise TableError("TABLE_NOT_WRITER", f"{account.hex()} may not write to {head.name!r}")
    if head.program is None:
        raise TableError("TABLE_NO_PROGRAM", f"the table {head.name!r} has no program")
    if write.expected is not None and write.expected < head.version:
        raise TableError("TABLE_VERSION", f"the table is at version {head.version}")


def _entry_for(write: Write, head: Any) -> str:
    if not has_format_2(head):
        if write.entry == "transact":
            raise TableError("TABLE_NEEDS_FORMAT_2", "transactions need a table of format 2")
        return "step"
    if head.program not in write.programs:
        write.programs[head.program] = entries_of(fetch_program(write.reader.node, head.program))
    entries = write.programs[head.program]
    entry = write.entry or entries[0]
    if entry not in entries:
        code = "TABLE_NO_STEP" if entry == "step" else "TABLE_NO_TRANSACT"
        raise TableError(code, f"the program of {head.name!r} does not export {entry}")
    return entry


def _fuel_fields(write: Write, head: Entry) -> list[int]:
    """The order's `fuel`, followed by `fuelMax` if it is large, and by `entry` for transactions.

    They are the library's, because running out of fuel is the outcome of an id (Z75).
    """
    count, fuel = len(write.batch.keys), write.fuel
    if _entry_for(write, head.value) == "transact":
        fuel = fuel or TRANSACTION_FUEL
        return [fuel, min(2**28 + count * (fuel + 2**26), LARGE_FUEL_MAX), 0]
    if count == 1 and fuel is None and write.batch.fits(**SMALL):
        return [fuel or SMALL_FUEL]
    declared = SMALL_FUEL + count * max(SMALL_FUEL, 2 * (fuel or 0))
    return [fuel or MESSAGE_FUEL_MAX, min(declared, LARGE_FUEL_MAX)]


def _budget(
    write: Write, head: Entry, unit: int, fuel_max: int | None, known: Basis | None
) -> tuple[int, int]:
    """Enough for all that the order may use (Z65), but at most half of the spare tokens.

    Also returns the account's tokens.
    """
    size = len(write.batch.lines)

    def charge(fuel: int, growth: int) -> int:
        millions = -(-(fuel + 1_024 * head.value.pages) // 10**6)
        # A lane needs at most one seat more than consensus tolerates as faulty.
        return int(unit * (-(-head.state.n // 3) * millions + -(-growth // 1_024)))

    least = charge(2**23, 0)
    ample = charge(fuel_max or SMALL_FUEL, 2**20 + (32 * size if fuel_max else 0))
    if write.budget is not None:
        least = ample = write.budget
    needed = least + places_and_fee(size, fuel_max is not None, unit)[1] + 256 * unit
    tokens = known.tokens if known else 0
    if tokens < needed or known is None:
        tokens = number_in(_account_view(write, needed), "tokens")
    if tokens < needed:
        raise TableError("TRANSACTION_TOKENS", f"the account has {tokens} tokens, needs {needed}")
    return min(ample, least + (tokens - needed) // 2), tokens
