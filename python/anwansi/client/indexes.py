"""Reads the rows and indexes of a collection, after docs/reference/definition-format.md."""

import heapq
import re
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice, takewhile
from typing import Any

from ..checker.rows import canonical
from .batch import KEY_BYTES_MAX, is_text
from .declared import (
    RowId,
    check_collection,
    declared_value,
    escaped,
    former_names,
    id_parts,
    row_key,
    sort_text,
)
from .errors import RefusalError, demand
from .versions import OpenedVersion, ReadPoint

PAGE_ROWS_MAX = 500
SLICE_COUNT = 256
SHARD_NAMES = "0123456789abcdef"
# How a position writes a number.
NUMBER = "-?[0-9]{16}|(?:--|:)[0-9]{19,}"


@dataclass(frozen=True)
class CollectionRow(ReadPoint):
    """`value` is None if there is no such row."""

    value: Any


@dataclass(frozen=True)
class IndexPage(ReadPoint):
    """`rows` maps ids to values, in the order of the index. `next` is None on the last page."""

    rows: dict[str, Any]
    next: str | None


def read_row(opened: OpenedVersion, collection: str, id: RowId) -> CollectionRow:
    check_collection(opened.outline(), checked_name(collection))
    key = row_key(opened.outline(), collection, id)
    [value] = opened.values(key) if is_text(key, KEY_BYTES_MAX) else [None]
    if value is None:
        _check_moved(opened, collection)
    value = declared_value(opened.outline(), collection, value)
    return CollectionRow(opened.version, opened.time_ms, value)


def _check_moved(opened: OpenedVersion, collection: str) -> None:
    for former in former_names(opened.outline(), collection):
        if opened.values(f"_indexes:{former}") != [None]:
            reason = f"the deployment that moves the rows of {former} has not finished"
            raise RefusalError.of(f"a read of {collection}", "index-incomplete", reason)


def read_page(
    opened: OpenedVersion,
    collection: str,
    index: str,
    group: str | float | None,
    bounds: tuple[str | int | None, str | int | None],
    after: str | None,
    limit: int | None,
) -> IndexPage:
    count = checked_limit(limit)
    demand(after is None or isinstance(after, str), "`after` must be the `next` of a page")
    check_collection(opened.outline(), checked_name(collection), index)
    has_parts = id_parts(opened.outline(), collection) is not None
    demand(not has_parts, f"the ids of {collection} have parts, so read its entries with `range`")
    _check_moved(opened, collection)
    [state] = opened.values(f"_indexes:{collection}")
    if state is None:
        return IndexPage(opened.version, opened.time_ms, {}, None)
    advice = f"check the name {index}, or reindex {collection}"
    incomplete = RefusalError.of(f"a list of {collection}", "index-incomplete", advice)
    if state.get(index, {}).get("built") != SLICE_COUNT:
        raise incomplete
    kind = state[index]["by"]
    demand(group is not None or "group" not in kind, f"the index {index} needs a group")
    demand(group is None or "group" in kind, f"the index {index} has no groups")
    demand(bounds == (None, None) or "sort" in kind, f"the index {index} has no sort value")

    lowest, highest = (None if bound is None else sort_text(bound) for bound in bounds)
    groups = list(SHARD_NAMES) if group is None else [_group_text(group)]
    # Entries are spread evenly, so most shards need one request.
    share = min(count + 1, 2 * count // len(groups) + 2)
    prefixes = [f"{collection}.{index}:{one}/" for one in groups]
    given = [bound for bound in bounds if bound is not None]
    if given and not _fit_index(opened, collection, prefixes, given):
        reason = f"`min` and `max` must have the type by which {index} sorts"
        raise RefusalError.of(f"a list of {collection}", "invalid-input", reason)
    mark = _mark_of(opened.reader.table, prefixes[0])
    if after:
        after = _position_in(opened, after, mark, is_sorted="sort" in kind)
        if after is None:
            reason = f"`after` must be the `next` of a page of {index}, with the same group"
            raise RefusalError.of(f"a list of {collection}", "invalid-input", reason)
    start = max(lowest or "", after or "")
    # Python compares strings by code points, which is the order of UTF-8.
    merged = heapq.merge(*(_entries(opened, one, start, start == after, share) for one in prefixes))
    # A space follows the sort value, and "!" is the next character.
    within = takewhile(lambda entry: highest is None or entry[0] < f"{highest}!", merged)
    page = list(islice(within, count))
    cursor = page[-1][0] if next(within, None) else None
    too_long = f"the list of {index} has more than {count} rows: give it a limit, and follow `next`"
    demand(cursor is None or limit is not None, too_long)

    if cursor is not None and not opened.has_short_cursors():
        cursor += mark

    ids = [id for _, id in page]
    values = opened.values(*(f"{collection}:{escaped(id)}" for id in ids))
    # An owner's edit has deleted a row without its entries.
    if None in values:
        raise incomplete
    values = [declared_value(opened.outline(), collection, value) for value in values]
    return IndexPage(opened.version, opened.time_ms, dict(zip(ids, values, strict=True)), cursor)


def checked_name(name: str) -> str:
    is_valid = isinstance(name, str) and re.fullmatch("[A-Za-z][A-Za-z0-9]{0,31}", name)
    demand(bool(is_valid), f"expected a name of up to 32 letters and digits, but found {name!r}")
    return name


def checked_limit(limit: int | None) -> int:
    is_valid = limit is None or (type(limit) is int and 1 <= limit <= PAGE_ROWS_MAX)
    demand(is_valid, f"the limit of a page must be from 1 to {PAGE_ROWS_MAX}")
    return limit or PAGE_ROWS_MAX


def _fit_index(
    opened: OpenedVersion, collection: str, prefixes: list[str], bounds: list[str | int]
) -> bool:
    """Whether the bounds have the type of the index's first entry, if it has one."""
    entries = (entry for one in prefixes for entry in _entries(opened, one, "", False, 1))
    position, id = next(entries, (None, ""))
    if position is None:
        return True
    number = re.match(f"({NUMBER}) ", position)
    if number is None:
        return all(isinstance(bound, str) for bound in bounds)
    if all(re.fullmatch(NUMBER, sort_text(bound)) for bound in bounds):
        return True
    # Only its row can tell a string of 16 digits from a number.
    [row] = opened.values(f"{collection}:{escaped(id)}")
    return number[1] in id or f'"{number[1]}' in str(canonical(row)).replace('{"$bigint":"', "")


def _mark_of(table: bytes, prefix: str) -> str:
    """The end of a cursor, which names its list: FNV-1a over UTF-16 code units and two zeros."""
    text = f"{table.hex()[:8]}{prefix}\0\0".encode("utf-16-le", "surrogatepass")
    digest = 0x811C9DC5
    for (unit,) in struct.iter_unpack("<H", text):
        digest = (digest ^ unit) * 0x01000193 % 2**32
    return f" !{digest:08x}"


def _position_in(opened: OpenedVersion, cursor: str, mark: str, *, is_sorted: bool) -> str | None:
    """None if the cursor clearly belongs to another list."""
    if cursor.endswith(mark):
        return cursor.removesuffix(mark)
    # With short cursors, an id may end like a mark.
    if re.search(r" ![0-9a-f]{8}\Z", cursor) and not opened.has_short_cursors():
        return None
    # In a sorted index, a position is a sort value, a space and an id.
    return None if is_sorted and " " not in cursor else cursor


def _entries(
    opened: OpenedVersion, prefix: str, start: str, is_after: bool, limit: int
) -> Iterator[tuple[str, str]]:
    """The positions and ids in one partition, which are fetched as they are needed."""
    has_more = is_text(prefix, KEY_BYTES_MAX)
    while has_more:
        rows, has_more = opened.range(prefix, prefix + start, is_after, limit)
        for key, id in rows.items():
            start, is_after = key.removeprefix(prefix), True
            yield start, str(id)


def _group_text(group: str | float) -> str:
    if isinstance(group, str):
        return escaped(group)
    is_valid = type(group) in (bool, int) or (type(group) is float and abs(group) < 2**53)
    expected = "a string, a boolean, an int, or a float that is below 2^53 in magnitude and not NaN"
    demand(is_valid, f"the group of an index must be {expected}")
    return str(canonical(group))
