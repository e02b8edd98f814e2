"""Turns the receipt of an order into the verified outcome of each message."""

import json
from dataclasses import dataclass, field
from typing import Any

from ..checker.orders import outcome_root
from ..checker.proofs import blob_cid
from ..checker.values import Refused, Type, data, struct
from ..errors import AnwansiError
from .batch import Batch
from .errors import TableError, wrong_answer
from .reader import Entry, Reader

OUTCOME_BYTES_MAX = 4 * 2**20
REFUSAL_BYTES_MAX = 64 * 2**20
# The write has succeeded by then, so a node that lacks the outcomes must not delay it for long.
FETCH_SECONDS = 10
OUTCOMES = Type(struct(lines=data(48_640, 0), outcomes=data(OUTCOME_BYTES_MAX, 0)), 5 * 2**20)


@dataclass(frozen=True, slots=True)
class Outcome:
    """What became of one message. It took effect exactly if `refusal` is None.

    Only a transaction has a `reply`. `cause` is `refused`, or says how a transaction failed.
    """

    key: str
    reply: Any = None
    refusal: str | None = None
    cause: str | None = None


@dataclass(frozen=True)
class Applied:
    """An order that was applied, and has made `version`. `receipt` is a file for `verify`.

    `outcomes` is in the order of the messages. It is None if the node did not provide the verified
    outcomes; repeat the call to fetch them. Only `repeated` is the node's word.
    """

    version: int
    outcomes: list[Outcome] | None
    repeated: bool
    receipt: bytes = field(repr=False)


def result_of(reader: Reader, batch: Batch, receipt: Entry, repeated: bool) -> Applied:
    record = receipt.value.record
    try:
        outcomes = _fetch_outcomes(reader.retrying(FETCH_SECONDS), batch, receipt.value)
    except (AnwansiError, Refused):
        outcomes = None
    return Applied(record.version + 1, outcomes, repeated, receipt.proof)


def failure_of(receipt: Entry) -> TableError:
    failure = receipt.value.record.outcome.failure
    place = "" if failure.line is None else f" in line {failure.line}"
    error = TableError(failure.code, f"the order failed{place}: {failure.detail}")
    error.key, error.line, error.receipt = failure.key, failure.line, receipt.proof
    return error


def _fetch_outcomes(reader: Reader, batch: Batch, order: Any) -> list[Outcome]:
    record, root = order.record, getattr(order, "outcomes", None)
    path = f"orders/{record.writer.hex()}/{record.tag}"
    if root is not None:
        given = OUTCOMES.read(reader.fetch(f"{path}/outcomes", OUTCOMES.bytes_max))
        lines, ends = _lines(batch.lines), _lines(given.outcomes)
        if len(ends) != len(lines) or outcome_root(lines, ends) != root:
            raise wrong_answer("outcomes that do not match the receipt")
        return [
            Outcome(key, reply=said) if end == "done" else Outcome(key, refusal=said, cause=end)
            for key, (end, said) in zip(batch.keys, map(json.loads, ends), strict=True)
        ]
    outcomes = [Outcome(key) for key in batch.keys]
    if record.refusals is not None:
        refusals = reader.fetch(f"{path}/refusals", REFUSAL_BYTES_MAX)
        if blob_cid(refusals) != record.refusals:
            raise wrong_answer("refusals that do not match the receipt")
        for key, line, reason in map(json.loads, _lines(refusals)):
            outcomes[line - 1] = Outcome(key, refusal=reason, cause="refused")
    return outcomes


def _lines(content: bytes) -> list[bytes]:
    return content.split(b"\n")[:-1]
