"""What a verified file proves. Compare it with what you asked for: any table can have any name."""

import json
from dataclasses import dataclass
from typing import Any

from .checker.audit import StateProof
from .checker.proofs import tagged
from .checker.signed import SignedOutcome
from .checker.statement import Statement
from .checker.table import GROUP_WRITER, RowsProof

SCHEDULE_WRITER = tagged("machine", "schedule")


@dataclass(frozen=True)
class TableIdentity:
    address: bytes
    owner: bytes
    name: str


@dataclass(frozen=True)
class ProvedRow:
    key: str
    text: str | None
    """The value as canonical JSON, or None if the table has no such row."""

    @property
    def value(self) -> Any:
        return None if self.text is None else json.loads(self.text)


@dataclass(frozen=True)
class ProvedRows:
    """Rows of one version, from a row proof or a statement. They may have changed since."""

    table: TableIdentity
    version: int
    rows: tuple[ProvedRow, ...]
    from_ms: int | None
    until_ms: int | None
    """The version was current at each of these two chain times that is known, and between them."""


@dataclass(frozen=True)
class ProvedRange:
    """The rows with a prefix, from the key `start` on, or after it if `is_after`."""

    table: TableIdentity
    version: int
    rows: tuple[ProvedRow, ...]
    prefix: str
    start: str
    is_after: bool
    limit: int | None
    has_more: bool

    @property
    def is_complete(self) -> bool:
        """Whether these are all the rows with the prefix."""
        return self.start == self.prefix and not self.is_after and not self.has_more


@dataclass(frozen=True)
class ProvedFailure:
    code: str
    detail: str
    key: str | None
    line: int | None


@dataclass(frozen=True)
class ProvedTransition:
    """The end of an order or a transition. If `failure` is set, it had no effect."""

    table: TableIdentity
    is_order: bool
    number: int
    version: int
    """The version that it started from."""
    writer: bytes | None
    """None for a group, whose orders each have their own writer."""
    tag: int
    batch: bytes | None
    """The content id of its messages."""
    program: bytes | None
    messages: int
    refused: int
    refusals: bytes | None
    """The content id of the list of refused messages."""
    outcomes: bytes | None
    """The root of the outcomes, for an order of transactions that did not fail."""
    failure: ProvedFailure | None


@dataclass(frozen=True)
class ProvedOutcome:
    """One transaction of an order. If `cause` is set, it had no effect, and `refusal` says why."""

    order: ProvedTransition
    line: int
    key: str
    message: Any
    reply: Any
    cause: str | None
    refusal: str | None
    request: SignedOutcome | None = None
    """Set for a signed request, which can be refused although `cause` is None."""

    @property
    def scanned(self) -> dict[str, Any] | None:
        """The scan that this call finishes. None if its message only has the same field."""
        if self.order.writer != SCHEDULE_WRITER or not isinstance(self.message, dict):
            return None
        return None if "scheduled" in self.message else self.message.get("scanned")


@dataclass(frozen=True)
class ProvedEntry:
    """An entry of the network's state. `value` is None if the key holds nothing."""

    key: bytes
    value: bytes | None


Proved = ProvedRows | ProvedRange | ProvedTransition | ProvedOutcome | ProvedEntry


def proved_by(proof: Any) -> Proved:
    """The content of a proof that has passed all of the checker's checks."""
    if isinstance(proof, StateProof):
        return ProvedEntry(proof.carried.key, proof.carried.value)
    if isinstance(proof, Statement):
        claim = proof.claim
        table = _table(proof.id, claim)
        return ProvedRows(table, claim.version, _rows(proof), claim.fromMs, claim.untilMs)
    table = _table(proof.state.id, proof.entry)
    if isinstance(proof, RowsProof):
        return ProvedRows(table, proof.carried.tableVersion, _rows(proof), *proof.current)
    match proof.about.kind:
        case "row" | "trieRow":
            time_ms = proof.state.carried.final.timeMs
            return ProvedRows(table, proof.entry.version, _rows(proof), time_ms, time_ms)
        case "range":
            return _range(table, proof)
        case "outcome":
            return _outcome(table, proof)
        case _:
            return _transition(table, proof)


def _table(network: bytes, entry: Any) -> TableIdentity:
    return TableIdentity(tagged("table", network, entry.owner, entry.name), entry.owner, entry.name)


def _rows(proof: Any) -> tuple[ProvedRow, ...]:
    return tuple(ProvedRow(key, text) for key, text in proof.rows)


def _range(table: TableIdentity, proof: Any) -> ProvedRange:
    asked = proof.about.range
    return ProvedRange(
        table=table,
        version=proof.entry.version,
        rows=_rows(proof),
        prefix=asked.prefix,
        start=asked.from_,
        is_after=asked.isAfter,
        limit=asked.limit,
        has_more=proof.has_more,
    )


def _transition(table: TableIdentity, proof: Any) -> ProvedTransition:
    record = proof.entry
    failure = getattr(record.outcome, "failure", None)
    return ProvedTransition(
        table=table,
        is_order=proof.kind == "order",
        number=record.number,
        version=record.version,
        writer=None if record.writer == GROUP_WRITER else record.writer,
        tag=record.tag,
        batch=record.batch and record.batch.cid,
        program=record.program,
        messages=record.messages,
        refused=record.refused,
        refusals=record.refusals,
        outcomes=getattr(proof.value, "outcomes", None),
        failure=failure and ProvedFailure(failure.code, failure.detail, failure.key, failure.line),
    )


def _outcome(table: TableIdentity, proof: Any) -> ProvedOutcome:
    key, message, outcome = proof.message
    end, said = json.loads(outcome)
    is_done = end == "done"
    return ProvedOutcome(
        order=_transition(table, proof),
        line=proof.about.line,
        key=key,
        message=json.loads(message),
        reply=said if is_done else None,
        cause=None if is_done else end,
        refusal=None if is_done else said,
        request=proof.request,
    )
