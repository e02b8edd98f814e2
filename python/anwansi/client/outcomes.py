"""Turns the receipt of an order into the verified outcome of each message."""

import json
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from ..checker.orders import outcome_root
from ..checker.proofs import blob_cid
from ..checker.signed import SignedOutcome, signed_outcome
from ..checker.values import Refused, Type, data, struct
from ..errors import AnwansiError
from .batch import Batch
from .errors import TableError, wrong_answer
from .node import Node
from .reader import Entry, Reader

OUTCOME_BYTES_MAX = 4 * 2**20
REFUSAL_BYTES_MAX = 64 * 2**20
# The write has succeeded by then, so a node that lacks the outcomes must not delay it for long.
FETCH_SECONDS = 10
OUTCOMES = Type(struct(lines=data(48_640, 0), outcomes=data(OUTCOME_BYTES_MAX, 0)), 5 * 2**20)


@dataclass(frozen=True, slots=True)
class Outcome:
    """What became of one message. It had no effect if `refusal` is set.

    Only a transaction has a `reply`. `cause` is `refused`, or says how a transaction failed.
    A signed request can be refused although `refusal` is None, so check its `request` too.
    """

    key: str
    reply: Any = None
    refusal: str | None = None
    cause: str | None = None
    request: SignedOutcome | None = None


@dataclass(frozen=True)
class Applied:
    """An order that was applied, and has made `version`. `receipt` is a file for `verify`.

    `outcomes` is in the order of the messages. It is None if the node did not provide the verified
    outcomes. A repeat fetches them, but only while its id protects it. It is also None if a
    compiled program has refused one of several messages for a key without saying which. Only
    `repeated` is the node's word.
    """

    version: int
    outcomes: list[Outcome] | None
    repeated: bool
    receipt: bytes = field(repr=False)


def result_of(reader: Reader, batch: Batch, receipt: Entry, repeated: bool) -> Applied:
    record = receipt.value.record
    source = reader.node.retrying(FETCH_SECONDS)
    try:
        outcomes = source.ask(lambda node: _fetch_outcomes(node, reader, batch, receipt))
    except AnwansiError:
        outcomes = None
    return Applied(record.version + 1, outcomes, repeated, receipt.proof)


def failure_of(receipt: Entry) -> TableError:
    failure = receipt.value.record.outcome.failure
    place = "" if failure.line is None else f" in line {failure.line}"
    error = TableError(failure.code, f"the order failed{place}: {failure.detail}")
    error.key, error.line, error.receipt = failure.key, failure.line, receipt.proof
    return error


def _fetch_outcomes(node: Node, reader: Reader, batch: Batch, end: Entry) -> list[Outcome] | None:
    record, root = end.value.record, getattr(end.value, "outcomes", None)
    path = f"orders/{record.writer.hex()}/{record.tag}"
    if root is not None:
        with suppress(TableError):
            return _proved_outcomes(end.unverified_outcomes, batch, root)
        body = reader.fetch(node, f"{path}/outcomes", OUTCOMES.bytes_max)
        return _proved_outcomes(body, batch, root)
    refusals = b""
    if record.refusals is not None:
        refusals = reader.fetch(node, f"{path}/refusals", REFUSAL_BYTES_MAX)
        if blob_cid(refusals) != record.refusals:
            raise wrong_answer("refusals that do not match the receipt")
    return step_outcomes(batch.keys, refusals)


def _proved_outcomes(body: bytes, batch: Batch, root: bytes) -> list[Outcome]:
    try:
        given = OUTCOMES.read(body)
    except Refused:
        raise wrong_answer("outcomes that cannot be read") from None
    lines, ends = _lines(batch.lines), _lines(given.outcomes)
    if len(ends) != len(lines) or outcome_root(lines, ends) != root:
        raise wrong_answer("outcomes that do not match the receipt")
    return list(map(_transaction_outcome, batch.keys, lines, ends))


def _transaction_outcome(key: str, line: bytes, outcome: bytes) -> Outcome:
    end, said = json.loads(outcome)
    if end != "done":
        return Outcome(key, refusal=said, cause=end)
    return Outcome(key, reply=said, request=signed_outcome(line.decode(), said))


def step_outcomes(keys: list[str], refusals: bytes) -> list[Outcome] | None:
    """Z16: the host fills in the key of a refusal, but the program can name any line, or none."""
    lines_by_key: dict[str, list[int]] = {}
    for line, key in enumerate(keys, 1):
        lines_by_key.setdefault(key, []).append(line)
    outcomes = [Outcome(key) for key in keys]
    for key, named, reason in map(json.loads, _lines(refusals)):
        lines = lines_by_key.get(key, [])
        line = lines[0] if len(lines) == 1 else named
        if line not in lines or outcomes[line - 1].refusal is not None:
            return None
        outcomes[line - 1] = Outcome(key, refusal=reason, cause="refused")
    return outcomes


def _lines(content: bytes) -> list[bytes]:
    return content.split(b"\n")[:-1]
