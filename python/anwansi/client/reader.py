"""Fetches proofs about one table, and accepts only those that answer the question."""

import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, Literal, Self
from urllib.parse import quote

from ..checker.audit import StateProof, Untold, audited
from ..checker.proofs import uint64
from ..checker.table import audited_table, checked_policy, proved_entry
from ..checker.values import Refused, Type, struct, types
from ..checker.values import data as data_of
from ..errors import AnwansiError
from ..signatures import signed_by
from .block_age import BlockAges
from .errors import ApiError, ClientError, TableError, wrong_answer
from .node import BEHIND_CODE, Node, Source, staleness
from .programs import Installed, fetch_installed

ORDER_WAIT_SECONDS = 10
# A receipt with the outcomes of its order, which saves a request.
RESULT_TYPES = "application/vnd.anwansi.order-result+cbor, application/vnd.ipld.dag-cbor"
RECEIPT_BYTES_MAX = types["table proof"].bytes_max
RESULT = Type(
    struct(receipt=data_of(RECEIPT_BYTES_MAX, 0), outcomes=data_of(2**18, 0)),
    RECEIPT_BYTES_MAX + 2**19,
)
CODE_OF_CHECK = {
    "network": "AUDIT_OTHER_NETWORK",
    "finality": "AUDIT_CERTIFICATE",
    "history": "AUDIT_HISTORY",
    "state": "AUDIT_STATE",
    "table": "AUDIT_TABLE",
    "row": "AUDIT_ROW",
    "policy": "AUDIT_POLICY",
}


@dataclass(frozen=True)
class Entry:
    """A proved entry of the ledger's state. `state` is the checker's view of `proof`."""

    value: Any
    state: Any
    proof: bytes
    # What the node has attached to a receipt.
    unverified_outcomes: bytes = b""

    @property
    def time_ms(self) -> int:
        return int(self.state.carried.final.timeMs)

    @property
    def block(self) -> tuple[int, int]:
        """Times and heights alone can go back when an epoch ends (Q29)."""
        return self.state.carried.final.epoch, self.state.carried.final.height


# Says why an entry is too old for a read, or returns None.
Lag = Callable[[Node, Entry], str | None]


@dataclass(frozen=True)
class Reader:
    node: Source
    trust: Any
    network: bytes
    table: bytes
    ages: BlockAges = field(default_factory=BlockAges)
    # Each program that the table has had, by its content id.
    programs: dict[bytes, Installed] = field(default_factory=dict)

    def retrying(self, seconds: float) -> Self:
        return replace(self, node=self.node.retrying(seconds))

    def fetch(self, node: Node, path: str, bytes_max: int, body: bytes | None = None) -> bytes:
        try:
            return node.fetch(f"/v1/tables/{self.table.hex()}/{path}", bytes_max, body)
        except ApiError as error:
            if error.code == "API_TABLE_UNKNOWN":
                raise self._unknown() from error
            raise

    def current(self, max_age_ms: float | None = None) -> Lag:
        """Rejects an old block, for a read that claims to be current."""
        limit_ms = self.ages.max_age_ms if max_age_ms is None else max_age_ms
        return lambda node, entry: self.ages.why_stale(
            entry.time_ms, status_or_empty(node) if limit_ms is None else {}, limit_ms
        )

    def head(self, lag_of: Lag | None = None) -> Entry:
        entry = self.entry(b"table/" + self.table, lag_of)
        head = entry.value and proved_entry(entry.state, "table")[1]
        if head is None or head.isDeleted:
            raise self._unknown()
        try:
            checked_policy(head, entry.state.version, self.trust)
        except Untold:
            raise TableError("AUDIT_POLICY", "the table is weaker than your policy") from None
        return replace(entry, value=head)

    def installed(self, head: Entry) -> Installed:
        cid = head.value.program
        if cid is None or getattr(head.value, "separator", None) != "/":
            return Installed()
        if cid not in self.programs:
            self.programs[cid] = fetch_installed(self.node, self.table, cid)
        return self.programs[cid]

    def row(self, key: str) -> tuple[Any, Entry, int]:
        """The row's value or None, the head with its proof, and how many other rows that has."""
        path = f"row?proof=true&key={quote(key, safe='')}"

        def attempt(node: Node) -> Entry:
            data = self.fetch(node, path, types["table proof"].bytes_max)
            proof = self._table_proof(data, b"table/" + self.table)
            if proof.about.kind not in ("row", "trieRow") or proof.about.key != key:
                raise wrong_answer("a proof of another row")
            return Entry(proof, proof.state, data)

        found = self._latest(attempt, self.current())
        [(_, value)] = found.value.rows
        about = found.value.about
        other_count = about.page.rows - (value is not None) if about.kind == "row" else 0
        return json.loads(value or "null"), replace(found, value=found.value.entry), other_count

    def entry(self, key: bytes, lag_of: Lag | None = None) -> Entry:
        return self._latest(lambda node: self._entry_from(node, key), lag_of)

    def _entry_from(self, node: Node, key: bytes) -> Entry:
        data = node.fetch(f"/v1/state/{key.hex()}?proof=true", types["state proof"].bytes_max)
        state = _verified(audited, data, self.trust)
        if not isinstance(state, StateProof):
            raise wrong_answer("a file that is not a state proof")
        self._check_subject(state, key)
        return Entry(state.carried.value, state, data)

    def entries_after(self, time_ms: int, *keys: bytes) -> list[Entry] | None:
        """Proves entries in order, after a chain time. None if a proof is too old."""

        def entry(key: bytes) -> Entry:
            # It does not wait for a newer proof, because the write may get its receipt meanwhile.
            return self.node.ask(lambda node: self._entry_from(node, key), _staleness_of)

        entries = [entry(b"epoch")]
        epoch = entries[0].value
        # Blocks past the end of an epoch get votes too, but the chain continues earlier (Q29).
        if entries[0].time_ms <= time_ms or epoch and types["epoch"].read(epoch).closed is not None:
            return None
        for key in keys:
            entries.append(entry(key))
            before, after = (one.state.carried.final for one in entries[-2:])
            if after.epoch < before.epoch or after.height < before.height:
                return None
        return entries[1:]

    def order_key(self, writer: bytes, tag: int) -> bytes:
        return b"order/" + self.table + writer + bytes(uint64(tag))

    def await_receipt(
        self, writer: bytes, tag: int, with_outcomes: bool = False
    ) -> Entry | Literal["waiting", "unknown"]:
        """Waits a while for an order to end. The two strings are only the node's claims."""
        return self.node.ask(lambda node: self._receipt_from(node, writer, tag, with_outcomes))

    def _receipt_from(
        self, node: Node, writer: bytes, tag: int, with_outcomes: bool
    ) -> Entry | Literal["waiting", "unknown"]:
        wait_ms = int(1_000 * min(ORDER_WAIT_SECONDS, node.timeout / 2))
        path = f"/v1/tables/{self.table.hex()}/orders/{writer.hex()}/{tag}?waitMs={wait_ms}"
        try:
            body = node.fetch(path, RESULT.bytes_max, accept=RESULT_TYPES if with_outcomes else "")
        except ApiError as error:
            if error.status == 404:
                return "unknown"
            raise
        # A receipt begins with a string, so it is never read as a result.
        with suppress(Refused):
            result = RESULT.read(body)
            receipt = self.receipt(writer, tag, result.receipt)
            return replace(receipt, unverified_outcomes=result.outcomes)
        return self.receipt(writer, tag, body) if body else "waiting"

    def receipt(self, writer: bytes, tag: int, data: bytes) -> Entry:
        proof = self._table_proof(data, self.order_key(writer, tag))
        if proof.about.kind != "order":
            raise wrong_answer("a proof that is not the receipt of an order")
        receipt = Entry(proof.value, proof.state, data)
        self.node.latest_block(receipt.block)
        self.ages.note(receipt.time_ms)
        return receipt

    def _latest(self, prove: Callable[[Node], Entry], lag_of: Lag | None = None) -> Entry:
        """Accepts no earlier block than before, so that a client reads its own writes."""
        # Concurrent calls keep advancing it, and this one need not include those.
        needed = self.node.latest_block()

        def attempt(node: Node) -> Entry:
            if (entry := prove(node)).block < needed:
                raise ClientError(BEHIND_CODE, f"{node.url} lacks a block that was verified before")
            self.ages.note(entry.time_ms)
            if lag_of is not None and (lag := lag_of(node, entry)) is not None:
                raise ClientError(BEHIND_CODE, f"{node.url} serves {lag}")
            return entry

        entry = self.node.ask(attempt, _staleness_of)
        self.node.latest_block(entry.block)
        return entry

    def _table_proof(self, data: bytes, key: bytes) -> Any:
        proof = _verified(audited_table, data, self.trust)
        if not hasattr(proof, "about"):
            raise wrong_answer("a proof of another kind")
        self._check_subject(proof.state, key)
        return proof

    def _check_subject(self, state: Any, key: bytes) -> None:
        if state.id != self.network:
            raise wrong_answer("a proof of another network")
        if state.carried.key != key:
            raise wrong_answer("a proof of another table, order or entry")

    def _unknown(self) -> TableError:
        reason = f"the node lacks the table {self.table.hex()}, or is in another network"
        return TableError("TABLE_UNKNOWN", reason)


def status_or_empty(node: Source) -> dict[str, Any]:
    try:
        return node.view("/v1/status")
    except AnwansiError:
        return {}


def _staleness_of(entry: Entry) -> float:
    return staleness(entry.time_ms)


def _verified(audit: Callable[..., Any], data: bytes, trust: Any) -> Any:
    try:
        proof, findings, verdict = audit(data, trust, signed_by)
    except Exception as error:
        # Anyone can sign nonsense in a network of their own, which the checker may not expect.
        raise wrong_answer("a proof that cannot be checked") from error
    if verdict == "VERIFIED":
        return proof
    check, _, reason = next(finding for finding in findings if finding[1] != "ok")
    code = CODE_OF_CHECK.get(check, "TABLE_ANSWER_WRONG")
    raise TableError(code, f"the node's proof is not accepted: {reason}")
