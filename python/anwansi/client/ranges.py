"""Proves ranges and rows from the head of a table and the node's witnesses."""

import json
from bisect import bisect_right
from collections.abc import Sequence
from typing import Any

from ..checker.trie import (
    BITS_MAX,
    begins,
    blob_of,
    bytes_of,
    key_of,
    matched,
    path_of,
    proved_range,
    summary_of,
    value_in,
)
from ..checker.values import Refused, encode
from .batch import checked_key
from .errors import TableError, wrong_answer
from .node import Node
from .reader import Entry, Reader

ROW_COUNT_MAX = 16_384
WITNESS_BYTES_MAX = 8 * 2**20
# An answer ends after about 1 MiB, so an honest node needs far fewer.
ANSWER_COUNT_MAX = 32
ANSWER_BYTES_MAX = 2 * 2**20


def read_range(
    reader: Reader,
    prefix: str,
    start: str,
    is_after: bool,
    limit: int | None,
    head: Entry | None = None,
) -> tuple[dict[str, Any], bool, Entry]:
    """The rows, whether more follow, and the head with the range's proof (Z142, Z143)."""
    checked_key(prefix)
    checked_key(start)
    if limit is not None and not (type(limit) is int and 1 <= limit <= ROW_COUNT_MAX):
        raise TableError("TABLE_RANGE", f"the limit of a range is from 1 to {ROW_COUNT_MAX}")
    head = head or reader.head(reader.current())
    separator = getattr(head.value, "separator", None)
    if separator is None:
        raise TableError("TABLE_NO_SEPARATOR", "a range needs a table with a separator")
    if separator not in prefix or not start.startswith(prefix):
        reason = f"the prefix must contain {separator!r}, and the starting key must begin with it"
        raise TableError("TABLE_RANGE", reason)
    return reader.node.ask(
        lambda node: _range_from(node, reader, head, prefix, start, is_after, limit)
    )


def _range_from(
    node: Node,
    reader: Reader,
    head: Entry,
    prefix: str,
    start: str,
    is_after: bool,
    limit: int | None,
) -> tuple[dict[str, Any], bool, Entry]:
    root, separator = head.value.root, head.value.separator
    pieces: list[Any] = []
    keys: list[str] = []
    for _ in range(ANSWER_COUNT_MAX):
        rest = (keys[-1], True) if keys else (start, is_after)
        query = _query(separator, prefix, *rest, count=(limit or ROW_COUNT_MAX) - len(keys))
        answer = reader.fetch(
            node, f"versions/{head.value.version}/witness", ANSWER_BYTES_MAX, query
        )
        try:
            _, stubs, rows = matched(root, answer)
        except (Refused, UnicodeError):
            break
        pieces = _finest([*pieces, *stubs, *rows])
        keys += [key_of(row.line) for row in rows]
        summaries = b"".join(summary_of(piece) for piece in pieces if piece.line is None)
        lines = blob_of(piece.line for piece in pieces if piece.line is not None)
        witness = encode([separator.encode(), summaries, lines])
        if len(witness) > WITNESS_BYTES_MAX:
            raise _too_large(prefix)
        try:
            values, has_more = proved_range(root, witness, prefix, start, is_after, limit)
        except Refused:
            if limit is None and len(keys) == ROW_COUNT_MAX:
                raise _too_large(prefix) from None
            if not rows or len(keys) >= (limit or ROW_COUNT_MAX):
                break
            continue
        about = [4, [[prefix.encode(), start.encode(), is_after, limit], witness]]
        proof = encode(["anwansi-table-proof", 6, head.proof, about])
        found = {key: json.loads(value) for key, value in values}
        return found, has_more, Entry(head.value, head.state, proof)
    raise wrong_answer("a witness that does not show the requested rows")


def read_rows(reader: Reader, head: Entry, keys: Sequence[str]) -> list[Any]:
    """The value of each key at one version, or None if it is absent (Z114)."""
    return reader.node.ask(lambda node: _rows_from(node, reader, head, keys))


def _rows_from(node: Node, reader: Reader, head: Entry, keys: Sequence[str]) -> list[Any]:
    missing = {key: path_of(checked_key(key), head.value.separator) for key in keys}
    found: dict[str, Any] = {}
    wrong = wrong_answer("a witness that does not show the requested rows")
    while missing:
        paths = map(bytes_of, missing.values())
        query = encode([[path, path[:-1] + b"\1", [0, 0, 0], 1] for path in paths])
        answer = reader.fetch(
            node, f"versions/{head.value.version}/witness", ANSWER_BYTES_MAX, query
        )
        try:
            _, stubs, rows = matched(head.value.root, answer)
            found |= {key_of(row.line): json.loads(value_in(row.line)) for row in rows}
        except (Refused, UnicodeError):
            raise wrong from None
        hidden = {key: path for key, path in missing.items() if _is_hidden(path, stubs)}
        if len(hidden) == len(missing):
            raise wrong
        missing = hidden
    return [found.get(key) for key in keys]


def _is_hidden(path: str, stubs: list[Any]) -> bool:
    """Stubs are sorted and do not overlap, so only the last one before a path can contain it."""
    at = bisect_right(stubs, path.ljust(BITS_MAX, "0"), key=lambda stub: stub.prefix)
    return at > 0 and bool(begins(stubs[at - 1].prefix, path))


def _query(separator: str, prefix: str, start: str, is_after: bool, *, count: int) -> bytes:
    """Asks for single rows. A path ends with a zero byte, which the prefix's rows do not share."""
    first = bytes_of(path_of(start, separator))[:-1] + bytes([is_after])
    *shared, last, _ = bytes_of(path_of(prefix, separator))
    return bytes(encode([[first, bytes([*shared, last + 1]), [0, 0, 0], count]]))


def _finest(pieces: list[Any]) -> list[Any]:
    """Merges witnesses of one root, by dropping each piece that another one repeats or opens."""
    pieces = sorted(pieces, key=lambda piece: (piece.prefix, piece.line is not None))
    following = [piece.prefix for piece in pieces[1:]]
    return [
        piece
        for at, piece in enumerate(pieces)
        if at == len(following) or not following[at].startswith(piece.prefix)
    ]


def _too_large(prefix: str) -> TableError:
    reason = f"the rows with the prefix {prefix!r} exceed one proof; read them with a smaller limit"
    return TableError("TABLE_RANGE_TOO_LARGE", reason)
