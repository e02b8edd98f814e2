"""The public interface: a client of one or more nodes, and the tables that it opens."""

import re
import secrets
import time
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path
from ssl import SSLContext
from typing import Any, Literal

from ..checker.proofs import are_dev_seats, tagged
from ..checker.values import Refused, types
from ..errors import AnwansiError
from ..trust import Trust
from .batch import Message, checked_key, encode_batch, is_text
from .bigints import Shape, to_stored
from .block_age import BlockAges
from .calls import Called, reply_of
from .declared import NAME, RowId, meant_key, meant_prefix
from .errors import ClientError, TableError, demand
from .events import Event, EventPage, read_events
from .ids import START_MARGIN_MS, IdWrite, now_ms
from .indexes import CollectionRow, IndexPage, checked_name, read_page, read_row
from .keys import Account, CheckedSigner, Signer, read_account, read_token
from .node import Node
from .node_list import ListedNode, NodeList
from .outcomes import Applied
from .programs import entries_of, fetch_program, is_definition, outline_of
from .ranges import read_range
from .reader import Entry, Reader, status_or_empty
from .transaction import MESSAGE_FUEL_MAX, Basis, Write
from .versions import no_definition, open_latest

ID_BYTES_MAX = 200
POLL_SECONDS = 0.25
# A follower would otherwise never notice a node that keeps serving one old version.
FOLLOW_AGE_MS_MAX = 300_000


@dataclass(frozen=True, kw_only=True)
class Read:
    """`proof` is a file for `verify`. It shows a version, which need not be the latest."""

    version: int
    block_time_ms: int
    stale_warning: str | None
    proof: bytes = field(repr=False, compare=False)


@dataclass(frozen=True)
class Row(Read):
    """`value` is None if there is no such row."""

    value: Any


class _GuardedRow(Row):
    """A row whose proof must not be passed on unnoticed."""

    def __getattribute__(self, name: str) -> Any:
        if name == "proof":
            text = "the proof also contains other rows of the table, in plain text"
            raise TableError("TABLE_OTHER_ROWS", f"{text}; accept that with `allow_other_rows`")
        return super().__getattribute__(name)


@dataclass(frozen=True)
class RowRange(Read):
    """Rows in key order. `has_more` says whether the limit has left out rows after the last."""

    rows: dict[str, Any]
    has_more: bool


class Client:
    """A client of the node at `url`. Any number of threads can share it and its tables.

    `trust` is the path of a trust file, or "dev" for a development network, whose public account
    is the default key. `timeout` limits each request, in seconds. `ssl_context` replaces
    Python's default settings for HTTPS. `signer` takes the place of `key_file`.
    `allow_http_token` lets a token travel to another computer without TLS, on a private network.

    `url` can be a list of nodes, each a URL or a dict with `url` and its own `token_file`. The
    client then moves on from a node that is down, behind or lying.

    A read fails if its block is over 20 s old. `max_age_ms` sets another limit, by your clock.
    """

    def __init__(
        self,
        url: str | Sequence[str | ListedNode],
        *,
        trust: Trust | str | PathLike[str],
        key_file: str | PathLike[str] | None = None,
        token_file: str | PathLike[str] | None = None,
        timeout: float = 30,
        ssl_context: SSLContext | None = None,
        signer: Signer | None = None,
        max_age_ms: float | None = None,
        allow_http_token: bool = False,
    ) -> None:
        _check_seconds(timeout)
        self._trust = trust if isinstance(trust, Trust) else Trust.load(trust)
        demand(signer is None or key_file is None, "give either a `signer` or a `key_file`")
        self._account: Signer | None = None if signer is None else CheckedSigner(signer)
        if key_file is not None:
            self._account = read_account(Path(key_file))
        nodes = []
        for listed in _listed_nodes(url, token_file):
            token = None if (path := listed.get("token_file")) is None else read_token(Path(path))
            nodes.append(Node(listed["url"], token, timeout, ssl_context, allow_http_token))
        self._node = nodes[0] if len(nodes) == 1 else NodeList(nodes, timeout)
        # With a trust file, the node is not asked: its failure would not say `may_be_applied`.
        self._network = self._trust.network or self._node.ask(_dev_network)
        self._is_dev = self._trust.network is None or are_dev_seats(self._trust.checkpoint["seats"])
        self._ages = BlockAges(max_age_ms)
        if self._account is None and self._is_dev:
            self._account = Account(tagged("dev", "account", 0))

    def table(self, name: str) -> "Table":
        """Opens a table by its address, by OWNER/NAME, or by its name if this account owns it."""
        name = name.lstrip("\ufeff").strip()
        if re.fullmatch("[0-9a-fA-F]{64}", name):
            return Table(self, bytes.fromhex(name))
        if owned := re.fullmatch("(?s)([0-9a-fA-F]{64})/(.+)", name):
            owner, name = bytes.fromhex(owned[1]), owned[2]
        else:
            owner = self._own_account().public_key
        return Table(self, tagged("table", self._network, owner, name))

    def _own_account(self) -> Signer:
        if self._account is None:
            raise ClientError("ACCOUNT_KEY_NEEDED", "this network needs a `key_file` or a `signer`")
        return self._account


class Table:
    """One table. `address` is in hexadecimal.

    No read goes back behind an earlier read or write of the same client. `call`, `row`, `list`,
    `events` and `follow` need a table with a definition. Those reads also take `min_version`, and
    `max_age_ms`, which limits the age of the proving block by this computer's clock.
    """

    def __init__(self, client: Client, address: bytes) -> None:
        self.address = address.hex()
        self._client = client
        self._reader = Reader(
            client._node, client._trust.checkpoint, client._network, address, client._ages
        )
        self._programs: dict[bytes, tuple[str, ...]] = {}
        self._bases: deque[Basis] = deque(maxlen=1)
        self._has_definition = False
        self._inputs: dict[str, Shape] = {}

    def get(self, key: str, *, allow_other_rows: bool = False) -> Row:
        """The key of a definition's row is `COLLECTION:ID`, with the id as you know it.

        In table format 1, the `proof` has other rows, and using it needs `allow_other_rows`.
        """
        read = self._reader.row
        value, head, other_count = read(checked_key(key))
        if value is None and re.match(f"{NAME}:.", key, re.S):
            installed = self._reader.installed(head)
            if installed.is_definition:
                stored = meant_key(installed.outline, key, lambda one: read(one)[0] is not None)
                if stored != key:
                    value, head, other_count = read(checked_key(stored))
        kind = Row if other_count == 0 or allow_other_rows else _GuardedRow
        return kind(value, **self._read_fields(head))

    def range(
        self,
        prefix: str,
        *,
        start: str | None = None,
        after: str | None = None,
        limit: int | None = None,
    ) -> RowRange:
        """Reads the rows with a prefix, from the key `start` or after the key `after`."""
        if start is not None and after is not None:
            raise TableError("TABLE_RANGE", "a range starts either from a key or after a key")
        given = start if after is None else after
        is_named = re.match(rf"{NAME}(\.{NAME})?:.", prefix, re.S)

        def read(own: str) -> tuple[dict[str, Any], bool, Entry]:
            first = own if given is None else given
            return read_range(self._reader, own, first, after is not None, limit)

        # A cursor is a stored key, so it shows which form of the prefix the first page had.
        if is_named and given is not None and not given.startswith(prefix):
            prefix = self._meant_prefix(prefix, self._reader.head())
        rows, has_more, head = read(prefix)
        if is_named and given is None and not rows:
            stored = self._meant_prefix(prefix, head)
            rows, has_more, head = (rows, has_more, head) if stored == prefix else read(stored)
        return RowRange(rows, has_more, **self._read_fields(head))

    def apply(
        self,
        messages: Iterable[Message],
        *,
        id: str,
        first_sent_ms: int | None = None,
        entry: Literal["transact", "step"] | None = None,
        expected: int | None = None,
        fuel: int | None = None,
        budget: int | None = None,
        timeout: float = 120,
    ) -> Applied:
        """Applies the messages as one order, and returns their verified outcomes.

        All calls of this account with this `id` that begin within five minutes of the first apply
        the messages once. A later call is safe only if every call has the same `first_sent_ms`,
        the time before the first one. `timeout` limits the whole call, in seconds.
        """
        batch = encode_batch(messages)
        if not is_text(id, ID_BYTES_MAX):
            raise TableError("TABLE_MALFORMED", f"an id is a string of 1 to {ID_BYTES_MAX} bytes")
        if not batch.keys:
            raise TableError("TABLE_MALFORMED", "the batch has no messages")
        try:
            account = self._client._own_account()
            _check_seconds(timeout)
            _check_whole("first_sent_ms", first_sent_ms, 0, now_ms() + START_MARGIN_MS)
            _check_whole("expected", expected, 0, 2**48)
            _check_whole("fuel", fuel, 1, MESSAGE_FUEL_MAX)
            _check_whole("budget", budget, 0, 2**64 - 1)
            if entry not in (None, "transact", "step"):
                raise TableError("TABLE_MALFORMED", "the entry point must be transact or step")
        except AnwansiError as error:
            # An earlier call may have had a key and valid options.
            error.may_be_applied = True
            raise
        reader = self._reader.retrying(timeout)
        write = Write(reader, account, batch, entry, fuel, budget, expected, self._programs)
        return IdWrite(write, id, first_sent_ms).apply(is_dev=self._client._is_dev)

    def call(
        self,
        name: str,
        input: Any = ...,
        *,
        id: str | None = None,
        created_ms: int | None = None,
        fuel: int | None = None,
        timeout: float = 120,
    ) -> Called:
        """Runs a transaction, and returns its verified reply or raises a `RefusalError`.

        An omitted `input` gets its schema's default, whereas None is sent as null.
        To retry safely, choose `id` and `created_ms` once, and repeat both in every call.
        """
        try:
            demand((id is None) == (created_ms is None), "give both id and created_ms, or neither")
            _check_seconds(timeout)
            once = {} if id is None else {"id": id, "createdMs": created_ms}
            checked_name(name)
            self._check_definition(self._reader.retrying(timeout))
            given = {} if input is ... else {"input": to_stored(input, self._inputs.get(name))}
            line = Message(key=name, message={**given, **once})
            # Each attempt is a new order, or a retry would get an earlier refusal again.
            batch, reader = encode_batch([line]), self._reader.retrying(timeout)
            _check_whole("fuel", fuel, 1, MESSAGE_FUEL_MAX)
            terms = ("transact", fuel, None, None, self._programs, self._bases)
            write = Write(reader, self._client._own_account(), batch, *terms)
            order = IdWrite(write, secrets.token_hex(16), None)
            return reply_of(name, order.apply(is_dev=self._client._is_dev))
        except AnwansiError as error:
            # This attempt proves nothing about others with its id.
            error.may_be_applied |= id is not None
            raise

    def row(
        self, collection: str, id: RowId, *, max_age_ms: float | None = None, min_version: int = 0
    ) -> CollectionRow:
        return read_row(open_latest(self._reader, max_age_ms, min_version), collection, id)

    def list(
        self,
        collection: str,
        index: str,
        *,
        group: str | float | None = None,
        min: str | int | None = None,
        max: str | int | None = None,
        after: str | None = None,
        limit: int | None = None,
        max_age_ms: float | None = None,
        min_version: int = 0,
    ) -> IndexPage:
        """Reads one page of an index. Without `limit`, it fails if there are more than 500 rows."""
        opened = open_latest(self._reader, max_age_ms, min_version)
        return read_page(opened, collection, index, group, (min, max), after, limit)

    def events(
        self,
        stream: str,
        *,
        after: str | None = None,
        limit: int | None = None,
        max_age_ms: float | None = None,
        min_version: int = 0,
    ) -> EventPage:
        """Reads up to 500 events after a cursor, or from the oldest stored event."""
        return read_events(open_latest(self._reader, max_age_ms, min_version), stream, after, limit)

    def follow(
        self,
        stream: str,
        *,
        after: str | None = None,
        max_age_ms: float | None = FOLLOW_AGE_MS_MAX,
        min_version: int = 0,
    ) -> Iterator[Event]:
        """Yields each event after a cursor, and waits for more."""
        while True:
            page = self.events(stream, after=after, max_age_ms=max_age_ms, min_version=min_version)
            yield from page.events
            after = page.cursor
            time.sleep(0 if page.has_more else POLL_SECONDS)

    def _meant_prefix(self, prefix: str, head: Entry) -> str:
        installed = self._reader.installed(head)
        return meant_prefix(installed.outline, prefix) if installed.is_definition else prefix

    def _check_definition(self, reader: Reader) -> None:
        """A plain program could give a meaning of its own to the messages of a definition."""
        if self._has_definition:
            return
        head = reader.head()
        cid = head.value.program
        if cid is None or not is_definition(program := fetch_program(reader.node, cid)):
            raise no_definition(head)
        self._programs[cid] = entries_of(program)
        self._inputs = (outline_of(program) or {}).get("shapes", {}).get("inputs", {})
        self._has_definition = True

    def _read_fields(self, head: Entry) -> dict[str, Any]:
        ages, reason = self._reader.ages, None
        # By default, an old block has already failed the read.
        if ages.max_age_ms is not None:
            reason = ages.why_stale(head.time_ms, status_or_empty(self._reader.node))
        warning = reason and f"the data may be stale: the node serves {reason}"
        return {
            "version": head.value.version,
            "block_time_ms": head.time_ms,
            "stale_warning": warning,
            "proof": head.proof,
        }


def _listed_nodes(url: object, token_file: str | PathLike[str] | None) -> list[ListedNode]:
    if isinstance(url, str):
        return [{"url": url, "token_file": token_file}]
    given = url if isinstance(url, Sequence) else []
    nodes: list[Any] = [node if isinstance(node, dict) else {"url": node} for node in given]
    demand(len(nodes) > 0, "expected a URL, or a list of at least one node")
    demand(token_file is None, "give each node of a list its own `token_file`")
    for node in nodes:
        is_valid = isinstance(node.get("url"), str) and node.keys() <= {"url", "token_file"}
        demand(is_valid, "a node is a URL, or a dict with `url` and `token_file`")
    return nodes


def _dev_network(node: Node) -> bytes:
    genesis = node.fetch("/v1/genesis", types["genesis"].bytes_max)
    with suppress(Refused):
        if are_dev_seats([seat.wire for seat in types["genesis"].read(genesis).seats]):
            return bytes(tagged("genesis", 1, genesis))
    raise TableError("AUDIT_OTHER_NETWORK", f"{node.url} is not in a development network")


def _check_seconds(timeout: float) -> None:
    if not (isinstance(timeout, int | float) and 0 < timeout <= 86_400):
        raise TableError("TABLE_MALFORMED", "a timeout is a number of seconds, up to one day")


def _check_whole(name: str, value: int | None, least: int, most: int) -> None:
    if value is not None and not (type(value) is int and least <= value <= most):
        raise TableError("TABLE_MALFORMED", f"{name} must be an integer from {least} to {most}")
